import { expect, test } from "bun:test";
import { Cache } from "./cache.ts";
import { spreadMatcher } from "./spread-constraints.ts";
import { node, pod } from "./testing.ts";

const labelsOf = (app: number) => ({ team: "all", app: `app-${app}` });

function place(cache: Cache, name: string, app: number, namespace = "default"): void {
  cache.setPod({
    ...pod(name, { spec: { nodeName: `n${app}` } }),
    metadata: { name, namespace, labels: labelsOf(app) },
  });
}

test("a selector is evaluated only on its own pods, however many other applications there are", () => {
  const cache = new Cache();
  const apps = Array.from({ length: 200 }, (_, app) => app);
  for (const app of apps) {
    cache.setNode(node(`n${app}`));
    place(cache, `first-${app}`, app);
  }
  let evaluations = 0;
  const counts = apps.map((app) => {
    const kind = spreadMatcher("default", { matchLabels: labelsOf(app) });
    return cache.counts.countMatching({
      ...kind,
      matches: (one) => ++evaluations > 0 && kind.matches(one),
    });
  });
  for (const app of apps) place(cache, `second-${app}`, app);
  expect(counts.map((count) => count.total)).toEqual(apps.map(() => 2));
  expect(evaluations).toBe(2 * apps.length);
});

test("counts follow relabeled, removed and re-added pods, and exclude other namespaces", () => {
  const cache = new Cache();
  const one = cache.counts.countMatching(spreadMatcher("default", { matchLabels: labelsOf(1) }));
  const either = cache.counts.countMatching(
    spreadMatcher("default", {
      matchExpressions: [{ key: "app", operator: "In", values: ["app-1", "app-2"] }],
    }),
  );
  const totals = () => [one.total, either.total];
  place(cache, "a", 1);
  place(cache, "a", 1, "other");
  expect(totals()).toEqual([1, 1]);
  place(cache, "a", 2);
  expect(totals()).toEqual([0, 1]);
  cache.removePod("default/a");
  cache.removePod("other/a");
  expect(totals()).toEqual([0, 0]);
  place(cache, "b", 1);
  expect(totals()).toEqual([1, 1]);
});

test("a selector reads no other pods, at a label's first use and after the selectors are dropped", () => {
  const cache = new Cache();
  let reads = 0;
  cache.setPod({
    ...pod("other", { spec: { nodeName: "other" } }),
    metadata: {
      name: "other",
      namespace: "default",
      get labels() {
        reads++;
        return { app: "other" };
      },
    },
  });
  reads = 0;
  for (let app = 0; app < 2100; app++) {
    place(cache, `first-${app}`, app);
    cache.counts.trim();
    const count = cache.counts.countMatching(
      spreadMatcher("default", { matchLabels: labelsOf(app) }),
    );
    place(cache, `second-${app}`, app);
    expect(count.total).toBe(2);
  }
  expect(reads).toBe(0);
});
