import { describe, expect, test } from "bun:test";
import { parseResourceMetrics } from "./exposition.ts";
import { addScrape, type MetricsPoint, podUsages, type ScrapeHistory, usageOf } from "./history.ts";

const SECOND = 1000;
const AT = 1_700_000_000_000;
const point = (age: number, cpu: number, more: Partial<MetricsPoint> = {}): MetricsPoint => ({
  start: AT,
  time: AT + age * SECOND,
  cpu,
  memory: 7,
  ...more,
});
const after = (...looks: Record<string, MetricsPoint>[]): ScrapeHistory =>
  looks.reduce<ScrapeHistory>(
    (known, points) => addScrape(known, new Map(Object.entries(points))),
    new Map(),
  );
const cpuOf = (history: ScrapeHistory, pod = "ns/p", container = "c") =>
  podUsages(history).get(pod)?.get(container)?.cpu;

describe("usage", () => {
  test("is the CPU rate between the last two samples", () => {
    const history = after({ "ns/p/c": point(1000, 5) }, { "ns/p/c": point(1015, 8) });
    expect(podUsages(history).get("ns/p")!.get("c")).toEqual({
      time: AT + 1015 * SECOND,
      window: 15 * SECOND,
      cpu: 0.2,
      memory: 7,
    });
  });

  test("of a new container is reported once it is ten seconds old, measured from its start", () => {
    expect(cpuOf(after({ "ns/p/c": point(9, 9) }))).toBeUndefined();
    expect(cpuOf(after({ "ns/p/c": point(10, 5) }))).toBe(0.5);
    expect(cpuOf(after({ "ns/p/c": point(3600, 5) }))).toBeUndefined();
  });

  test("does not count back over a restart", () => {
    const restarted = point(1015, 1, { start: AT + 1000 * SECOND });
    expect(cpuOf(after({ "ns/p/c": point(1000, 500) }, { "ns/p/c": restarted }))).toBeCloseTo(
      1 / 15,
    );
  });

  test("is unchanged while the runtime repeats a sample", () => {
    const [first, next] = [{ "ns/p/c": point(1000, 5) }, { "ns/p/c": point(1010, 6) }];
    expect(cpuOf(after(first, next, next))).toBe(0.1);
  });

  test("of a pod is reported when all of its containers have one", () => {
    const old = { "ns/p/c": point(1000, 5), "ns/q/c": point(1000, 5) };
    const later = {
      "ns/p/c": point(1010, 6),
      "ns/q/c": point(1010, 6),
      "ns/p/late": point(1010, 1, { start: AT + 1005 * SECOND }),
    };
    expect([...podUsages(after(old, later)).keys()]).toEqual(["ns/q"]);
  });

  test("of a node needs two samples", () => {
    const node = (age: number, cpu: number) => ({ "": point(age, cpu, { start: undefined }) });
    expect(usageOf(after(node(0, 100)).get("")!)).toBeUndefined();
    expect(usageOf(after(node(0, 100), node(10, 120)).get("")!)?.cpu).toBe(2);
  });
});

test("a kubelet's samples are read with their own times, or that of the answer", () => {
  const text = `# HELP container_cpu_usage_seconds_total Cumulative cpu time
# TYPE container_cpu_usage_seconds_total counter
container_cpu_usage_seconds_total{container="c",namespace="ns",pod="p"} 4.75 1700000000123
container_cpu_usage_seconds_total{container="half",namespace="ns",pod="p"} 1
container_memory_working_set_bytes{container="c",namespace="ns",pod="p"} 1.234e+06 1700000000999
container_start_time_seconds{container="c",namespace="ns",pod="p"} 1.69999e+09
node_cpu_usage_seconds_total 357.35
node_memory_working_set_bytes 1.616273408e+09
pod_cpu_usage_seconds_total{namespace="ns",pod="p"} 4.8 1700000000123
scrape_error 0
`;
  expect(Object.fromEntries(parseResourceMetrics(text, 5))).toEqual({
    "": { time: 5, cpu: 357.35, memory: 1_616_273_408 },
    "ns/p/c": { time: 1_700_000_000_123, cpu: 4.75, memory: 1_234_000, start: 1_699_990_000_000 },
  });
});
