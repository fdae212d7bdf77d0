// Measures a cluster as its clients see it.
import type * as core from "../../src/api/gen/core/v1.ts";
import { isReady } from "../../src/api/rules/conditions.ts";
import { InformerFactory } from "../../src/client/informer.ts";
import { configMaps, pods, resource } from "../../src/client/resources.ts";
import type { ApiTransport } from "../../src/client/transport.ts";
import { namespaceOf, TIMED_LABEL } from "./workload.ts";

export const PROBED_CONFIG_MAP = "probe";

/** Milliseconds. `ping` needs nothing but the server's thread. */
export type Latencies = Record<"ping" | "read" | "write" | "list", number[]>;

/** Sends requests at fixed times during `work`, so that a stall counts for all that it delays. */
export async function probeDuring(
  api: ApiTransport,
  work: () => Promise<unknown>,
): Promise<Latencies & { failures: number }> {
  const result: Latencies & { failures: number } = {
    ping: [],
    read: [],
    write: [],
    list: [],
    failures: 0,
  };
  const requests: Promise<unknown>[] = [];
  const every = (interval: number, times: number[], request: () => Promise<unknown>) =>
    setInterval(() => {
      const start = performance.now();
      const sent = request().catch(() => result.failures++);
      requests.push(sent.then(() => times.push(performance.now() - start)));
    }, interval);
  const maps = resource(api, configMaps, "default");
  const timers = [
    every(50, result.ping, () => api.raw("/version")),
    every(200, result.read, () => maps.get(PROBED_CONFIG_MAP)),
    every(200, result.write, () =>
      maps.patch(PROBED_CONFIG_MAP, "merge", { data: { time: String(Date.now()) } }),
    ),
    every(10_000, result.list, () =>
      api.list({ ...pods, namespace: namespaceOf(0) }, { limit: 500 }),
    ),
  ];
  try {
    await work();
  } finally {
    timers.forEach(clearInterval);
  }
  await Promise.all(requests);
  return result;
}

/** Returns the seconds from the creation of each timed pod until a watch shows it Ready. */
export async function timePodStarts(
  api: ApiTransport,
  work: () => Promise<unknown>,
): Promise<number[]> {
  const informers = new InformerFactory(api);
  const timed = informers.for(pods, { labelSelector: TIMED_LABEL });
  const createdAt = new Map<string | undefined, number>();
  const seconds: number[] = [];
  const update = (_: core.Pod, pod: core.Pod): void => {
    const start = createdAt.get(pod.metadata.uid);
    if (start === undefined || !isReady(pod)) return;
    seconds.push((Date.now() - start) / 1000);
    createdAt.delete(pod.metadata.uid);
  };
  const add = (pod: core.Pod): void => {
    // The timestamp has whole seconds, and the event may be late.
    const latest = Date.parse(pod.metadata.creationTimestamp!) + 1000;
    if (!isReady(pod)) createdAt.set(pod.metadata.uid, Math.min(Date.now(), latest));
  };
  timed.on({ add, update });
  informers.start();
  await timed.synced;
  await work().finally(() => informers.stop());
  return seconds;
}
