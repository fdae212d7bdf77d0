import { expect, test } from "bun:test";
import { healthEndpoints } from "./health-endpoints.ts";
import { MetricSet, metricFamily } from "./metrics.ts";

test("label values are escaped, and timestamps are whole milliseconds", () => {
  const text = metricFamily("a_total", "Help.", "counter", [
    [{ name: 'say "\\"\n' }, 1, 1000.4],
    [{}, 2],
  ]);
  expect(text).toBe(
    '# HELP a_total Help.\n# TYPE a_total counter\na_total{name="say \\"\\\\\\"\\n"} 1 1000\na_total 2\n',
  );
});

test("buckets are cumulative and include their bound, and a metric without samples is left out", () => {
  const set = new MetricSet();
  set.counter("unused_total", "Help.");
  const histogram = set.histogram("h", "Help.", [1, 2]);
  histogram.observe(1, { a: "b" });
  histogram.series({ a: "b" }).observe(3, 2);
  histogram.add({ a: "b" }, { counts: [0, 1, 0], sum: 1.5 });
  expect(set.text().split("\n")).toEqual([
    "# HELP h Help.",
    "# TYPE h histogram",
    'h_bucket{a="b",le="1"} 1',
    'h_bucket{a="b",le="2"} 2',
    'h_bucket{a="b",le="+Inf"} 4',
    'h_sum{a="b"} 8.5',
    'h_count{a="b"} 4',
    "",
  ]);
});

test("/metrics/slis has the current health of a component that nothing probes", async () => {
  let problem: string | undefined;
  const handle = healthEndpoints({ notReady: () => problem, metrics: () => "" });
  expect(await handle("/metrics/slis").text()).toContain(
    'kubernetes_healthcheck{name="ready",type="healthz"} 1\n',
  );
  problem = "syncing";
  expect([handle("/readyz").status, handle("/livez").status]).toEqual([500, 200]);
  expect(await handle("/metrics/slis").text()).toContain(
    'kubernetes_healthchecks_total{name="ready",type="healthz",status="error"} 1\n',
  );
});
