import { expect, test } from "bun:test";
import { HealthResults } from "../../platform/health-results.ts";
import { health } from "./health.ts";

test("health check metrics count by endpoint, and keep the last result", async () => {
  let problem: string | undefined;
  const checks = new Map([["etcd", () => problem]]);
  const results = new HealthResults();
  expect(results.text()).toContain("\nprocess_start_time_seconds ");
  const ask = async (path: string) =>
    (await health(path, new URLSearchParams(), { live: checks, ready: checks }, results))?.status;
  expect([await ask("/livez"), await ask("/readyz/etcd")]).toEqual([200, 200]);
  problem = "away";
  expect(await ask("/livez")).toBe(500);
  expect(results.text().match(/^kubernetes.*/gm)).toEqual([
    'kubernetes_healthcheck{name="etcd",type="livez"} 0',
    'kubernetes_healthcheck{name="etcd",type="readyz"} 1',
    'kubernetes_healthchecks_total{name="etcd",type="livez",status="success"} 1',
    'kubernetes_healthchecks_total{name="etcd",type="readyz",status="success"} 1',
    'kubernetes_healthchecks_total{name="etcd",type="livez",status="error"} 1',
  ]);
});
