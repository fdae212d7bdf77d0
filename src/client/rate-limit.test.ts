import { expect, test } from "bun:test";
import { SimulatedClock } from "../platform/time/clock.ts";
import { nextTurn } from "../platform/time/timers.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { rateLimited } from "./rate-limit.ts";
import { configMaps, leases } from "./resources.ts";

function limitedApi(kubeApiQps: number) {
  const clock = new SimulatedClock();
  const inner = new MemoryApi(clock);
  const stop = new AbortController();
  const api = rateLimited(inner, { kubeApiQps, kubeApiBurst: 3 }, clock, stop.signal);
  return { clock, inner, stop, api };
}

test.each([0, -1])("--kube-api-qps=%d means no limit", (qps) => {
  const { api, inner } = limitedApi(qps);
  expect(api).toBe(inner);
});

test("--kube-api-qps lets a burst pass, then keeps its rate, but delays no Lease", async () => {
  const { api, clock, stop } = limitedApi(2);
  let answered = 0;
  const lists = Array.from({ length: 10 }, () => api.list(configMaps).then(() => answered++));
  await api.list(leases);
  await nextTurn();
  expect(answered).toBe(3);
  clock.advance(1000);
  await nextTurn();
  expect(answered).toBe(5);
  stop.abort();
  const results = await Promise.allSettled(lists);
  expect(results.filter(({ status }) => status === "rejected")).toHaveLength(5);
});
