// Evictions and tokens.

import { decodeJwt } from "jose";
import { type Caller, containers, named, outcome, type Scenarios } from "./scenario.ts";

const labels = { app: "a" };
const budgets = (api: Caller): string =>
  `/apis/policy/v1/namespaces/${api.name}/poddisruptionbudgets`;

async function createRunningPod(api: Caller, name: string, ready: "True" | "False"): Promise<void> {
  await api.must(
    "POST",
    `${api.core}/pods`,
    named(name, { spec: { nodeName: "n", containers } }, labels),
  );
  const status = { phase: "Running", conditions: [{ type: "Ready", status: ready }] };
  await api.must("PATCH", `${api.core}/pods/${name}/status`, { status });
}

async function createBudget(api: Caller, name: string, status: object): Promise<void> {
  const spec = { selector: { matchLabels: labels }, minAvailable: 1 };
  await api.must("POST", budgets(api), named(name, { spec }));
  await api.must("PATCH", `${budgets(api)}/${name}/status`, { status });
}

const evict = async (api: Caller, name: string, deleteOptions?: object): Promise<string> =>
  outcome(
    await api.send("POST", `${api.core}/pods/${name}/eviction`, named(name, { deleteOptions })),
  );

const allowing = (disruptionsAllowed: number): object => ({
  observedGeneration: 1,
  disruptionsAllowed,
  currentHealthy: 1 + disruptionsAllowed,
  desiredHealthy: 1,
});

const withoutTimes = (value: unknown): unknown =>
  JSON.parse(JSON.stringify(value).replace(/\d{4}-\d\d-\d\dT[\d:]+Z/g, "TIME"));

export const podScenarios: Scenarios = {
  async "evictions within and beyond a budget"(api) {
    await createBudget(api, "b", allowing(1));
    for (const name of ["a", "b"]) await createRunningPod(api, name, "True");
    await createRunningPod(api, "unready", "False");
    const seen: unknown[] = [
      await evict(api, "a", { dryRun: ["All"] }),
      await evict(api, "a", { gracePeriodSeconds: 5 }),
      await evict(api, "a"),
      (await evict(api, "b")).slice(0, 3),
      await evict(api, "unready"),
    ];
    const pod = await api.must("GET", `${api.core}/pods/a`);
    const budget = await api.must("GET", `${budgets(api)}/b`);
    seen.push(pod.metadata.deletionGracePeriodSeconds, pod.status.conditions, budget.status);
    return withoutTimes(seen);
  },

  async "evictions with a stale, an overfull and a second budget"(api) {
    await createRunningPod(api, "a", "True");
    await createBudget(api, "b", {});
    const seen = [await evict(api, "a")];
    const pending = Array.from({ length: 2001 }, (_, i) => [`p${i}`, "2020-01-01T00:00:00Z"]);
    const status = { ...allowing(1), disruptedPods: Object.fromEntries(pending) };
    await api.must("PATCH", `${budgets(api)}/b/status`, { status });
    seen.push(await evict(api, "a"));
    await createBudget(api, "second", allowing(1));
    return [...seen, await evict(api, "a")];
  },

  async "token requests"(api) {
    await api.must("POST", `${api.core}/serviceaccounts`, named("a"));
    const spec = { serviceAccountName: "a", nodeName: "unregistered", containers };
    await api.must("POST", `${api.core}/pods`, named("p", { spec }));
    const request = (spec: object) =>
      api.send("POST", `${api.core}/serviceaccounts/a/token`, { spec });
    const bound = (ref: object) => ({ boundObjectRef: { apiVersion: "v1", name: "p", ...ref } });
    const seen: unknown[] = [];
    for (const spec of [
      { expirationSeconds: 599 },
      { expirationSeconds: 0 },
      { expirationSeconds: 2 ** 32 + 1 },
      bound({ kind: "ConfigMap" }),
      bound({ kind: "Pod", apiVersion: "apps/v1" }),
      bound({ kind: "Pod", apiVersion: "" }),
      bound({ kind: "Pod", name: "" }),
      bound({ kind: "Pod", uid: "other" }),
      bound({ kind: "Secret" }),
      bound({ kind: "Node" }),
    ])
      seen.push(outcome(await request(spec)));
    const { token } = (await request(bound({ kind: "Pod" }))).body.status;
    seen.push((decodeJwt(token)["kubernetes.io"] as { node?: object }).node);
    const reviews = "/apis/authentication.k8s.io/v1/tokenreviews";
    const { status } = await api.must("POST", reviews, { spec: { token } });
    return [...seen, status.authenticated, Object.keys(status.user.extra).sort()];
  },
};
