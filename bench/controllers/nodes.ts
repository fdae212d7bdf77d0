// Simulated nodes: pods are bound round-robin, run immediately, and are removed when deleted.
import type * as core from "../../src/api/gen/core/v1.ts";
import { isConflict, isNotFound } from "../../src/api/status.ts";
import { InformerFactory } from "../../src/client/informer.ts";
import { nodes, pods } from "../../src/client/resources.ts";
import type { ApiTransport } from "../../src/client/transport.ts";
import { until } from "../../src/testing/until.ts";

const CONCURRENCY = 64;

export class SimulatedNodes implements AsyncDisposable {
  readonly #api: ApiTransport;
  readonly #informers: InformerFactory;
  readonly #names: string[];
  readonly #queue = new Map<string, core.Pod>();
  #busy = 0;
  #next = 0;

  private constructor(api: ApiTransport, names: string[]) {
    this.#api = api;
    this.#names = names;
    this.#informers = new InformerFactory(api);
  }

  static async start(api: ApiTransport, count: number): Promise<SimulatedNodes> {
    const names = Array.from({ length: count }, (_, i) => `node-${i}`);
    const allocatable = { cpu: "64", memory: "256Gi", pods: "2000" };
    const ready = {
      type: "Ready",
      status: "True",
      lastHeartbeatTime: "2026-01-01T00:00:00Z",
      lastTransitionTime: "2026-01-01T00:00:00Z",
    };
    for (const name of names) {
      const created = await api.create<object>(nodes, { metadata: { name }, spec: {} });
      const status = { allocatable, capacity: allocatable, conditions: [ready] };
      await api.update({ ...nodes, name, subresource: "status" }, { ...created, status });
    }
    const simulated = new SimulatedNodes(api, names);
    const enqueue = (pod: core.Pod) => simulated.#enqueue(pod);
    simulated.#informers.for<core.Pod>(pods).on({ add: enqueue, update: (_, pod) => enqueue(pod) });
    simulated.#informers.start();
    await simulated.#informers.synced();
    return simulated;
  }

  #enqueue(pod: core.Pod): void {
    if (pod.metadata.deletionTimestamp === undefined && pod.status?.podIP) return;
    this.#queue.set(pod.metadata.uid!, pod);
    while (this.#busy < CONCURRENCY && this.#queue.size > 0) void this.#work();
  }

  async #work(): Promise<void> {
    this.#busy++;
    for (let [first] = this.#queue; first; [first] = this.#queue) {
      this.#queue.delete(first[0]);
      await this.#syncPod(first[1]).catch((error: unknown) => {
        if (!isNotFound(error) && !isConflict(error)) throw error;
      });
    }
    this.#busy--;
  }

  async #syncPod({ metadata, spec }: core.Pod): Promise<void> {
    const at = { ...pods, namespace: metadata.namespace, name: metadata.name! };
    if (metadata.deletionTimestamp)
      return void (await this.#api.delete(at, { gracePeriodSeconds: 0 }));
    const n = this.#next++;
    const name = this.#names[n % this.#names.length];
    if (!spec.nodeName)
      await this.#api.create(
        { ...at, subresource: "binding" },
        { metadata: { name: metadata.name }, target: { kind: "Node", name } },
      );
    const podIP = `10.${(n >> 16) & 255}.${(n >> 8) & 255}.${n & 255}`;
    const lastTransitionTime = `${new Date().toISOString().slice(0, -5)}Z`;
    const conditions = [{ type: "Ready", status: "True", lastTransitionTime }];
    const status = { phase: "Running", podIP, podIPs: [{ ip: podIP }], conditions };
    await this.#api.patch({ ...at, subresource: "status" }, "merge", { status });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#informers.stop();
    // The API server stops next, and would refuse the writes that are left.
    this.#queue.clear();
    await until("the simulated nodes' last writes", () => this.#busy === 0);
  }
}
