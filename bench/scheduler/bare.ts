// A workload on the scheduler's queue, cache and cycle alone.

import type * as coreV1 from "../../src/api/gen/core/v1.ts";
import { SELECTOR_INDEX, selectorIndexOf } from "../../src/client/service-index.ts";
import { Store } from "../../src/client/store.ts";
import { Cache } from "../../src/scheduler/cache.ts";
import { Columns, MAX_BATCH } from "../../src/scheduler/columns.ts";
import { Cycle } from "../../src/scheduler/cycle.ts";
import { diagnose } from "../../src/scheduler/diagnosis.ts";
import { type PodInfo, podInfo } from "../../src/scheduler/pod-info.ts";
import { findCandidates, pickOneNodeForPreemption } from "../../src/scheduler/preemption.ts";
import { SchedulingQueue } from "../../src/scheduler/queue.ts";
import { defaultProfile } from "../../src/scheduler/testing.ts";
import { Topology } from "../../src/scheduler/topology.ts";
import { singleVictimsOf } from "../../src/scheduler/victims.ts";
import { gatedPod, nodeOf, otherPod, pauseOf, podOf, serviceOf } from "./objects.ts";
import type { Workload } from "./workloads.ts";

export interface Measured {
  /** Pods a second. */
  rate: number;
  /** Each attempt's milliseconds, sorted. The pods of a batch share its time equally. */
  times: Float64Array;
}

export class Bare {
  readonly #cache: Cache;
  readonly #queue = new SchedulingQueue({ maxUnschedulableDuration: 300_000 });
  readonly #topology: Topology;
  readonly #cycle: Cycle;
  readonly #workload: Workload;
  readonly #maxPods: number;
  readonly #random: () => number;
  #created = 0;
  #others = 0;

  /** @param max caps the initial pods and the measured pods, but not the nodes */
  constructor(workload: Workload, max: number, columns = new Columns()) {
    this.#cache = new Cache(columns);
    this.#workload = workload;
    this.#maxPods = max;
    const services = new Store<coreV1.Service>();
    services.addIndex(SELECTOR_INDEX, selectorIndexOf);
    if (workload.service) services.set(serviceOf(workload));
    const defaultSelectorListers = {
      services,
      replicationControllers: new Store<never>(),
      replicaSets: new Store<never>(),
      statefulSets: new Store<never>(),
    };
    let seed = 1;
    this.#random = () => {
      seed = (Math.imul(seed, 1664525) + 1013904223) >>> 0;
      return seed / 2 ** 32;
    };
    const namespaces = { labelsOf: () => ({ team: "devops" }), generation: 0 };
    this.#topology = new Topology(this.#cache, { defaultSelectorListers, namespaces });
    this.#cycle = new Cycle(this.#cache, this.#random, undefined, this.#topology);
    for (let i = 0; i < workload.nodes; i++) this.#cache.setNode(nodeOf(workload, i));
    if (workload.meanwhile !== "gated") return;
    for (let i = 0; i < Math.min(10_000, max); i++) this.#enqueue(gatedPod(i));
  }

  #enqueue(pod: coreV1.Pod): void {
    this.#queue.add(podInfo(pod, this.#cache.columns, defaultProfile), performance.now());
  }

  /** Clones each pod, as if it had been decoded from the API server. */
  #pods(count: number, first: number): coreV1.Pod[] {
    return Array.from({ length: count }, (_, i) =>
      structuredClone(podOf(this.#workload, first + i, `pod-${this.#created++}`)),
    );
  }

  /** Pops the next batch, and separately the first pod that does not fit into it. */
  #next(capacity: number): PodInfo[][] {
    const batch: PodInfo[] = [];
    let group: string | undefined;
    while (batch.length < capacity) {
      const queued = this.#queue.pop(performance.now());
      if (!queued) break;
      const key = this.#cycle.batchKey(queued.info, group);
      if (batch.length > 0 && (key === undefined || key !== group)) return [batch, [queued.info]];
      batch.push(queued.info);
      if (key === undefined) break;
      group = key;
    }
    return [batch];
  }

  #place(pods: readonly coreV1.Pod[], times?: Float64Array): void {
    for (const pod of pods) this.#enqueue(pod);
    let since = performance.now();
    for (let next = 0; next < pods.length;) {
      const startedAt = performance.now();
      if (times && startedAt - since > pauseOf(this.#workload)) {
        since = startedAt;
        this.#disturb();
      }
      const batches = this.#next(Math.min(MAX_BATCH, pods.length - next));
      for (const batch of batches) this.#decide(batch);
      const done = batches.flat().length;
      times?.fill((performance.now() - startedAt) / done, next, next + done);
      next += done;
    }
  }

  #decide(batch: readonly PodInfo[]): void {
    const found = this.#cycle.run(batch, true);
    batch.forEach((info, i) => {
      if (!found[i]) throw new Error(`${this.#workload.name}: ${info.key} fits nowhere`);
      this.#cache.assumePod(info, found[i].name, true);
      this.#queue.done(info.key);
    });
  }

  /** Simulates background activity: an unschedulable or preempting pod, and node churn. */
  #disturb(): void {
    const { meanwhile } = this.#workload;
    const name = `other-${this.#others++}`;
    if (meanwhile === "churn") {
      const extra = nodeOf(this.#workload, this.#workload.nodes + this.#others);
      this.#cache.setNode(extra);
      this.#queue.onClusterEvent(
        { resource: "node", change: "added", node: extra },
        performance.now(),
      );
      this.#cache.removeNode(extra.metadata.name!);
    }
    if (meanwhile === undefined || meanwhile === "gated") return;
    const info = podInfo(otherPod(name, meanwhile), this.#cache.columns, defaultProfile);
    const [at] = this.#cycle.run([info], false);
    if (at) return this.#cache.assumePod(info, at.name);
    const { preemptionCandidates } = diagnose(info, this.#cache, {
      topology: this.#topology.rules(info),
    });
    const victims = findCandidates(
      info,
      preemptionCandidates,
      this.#cache,
      { budgets: [], victimsOf: singleVictimsOf },
      () => undefined,
      this.#random,
    );
    if (typeof victims === "string") return;
    const { nodeInfo: where, victims: gone } = pickOneNodeForPreemption(victims);
    for (const victim of gone) this.#cache.removePod(victim.key);
    this.#cache.assumePod(info, where.name);
  }

  run(): Measured {
    const { before, measured } = this.#workload;
    const initial = Math.min(before, this.#maxPods);
    this.#place(this.#pods(initial, 0));
    const pods = this.#pods(Math.min(measured, this.#maxPods), before);
    const times = new Float64Array(pods.length);
    const startedAt = performance.now();
    this.#place(pods, times);
    return { rate: (1000 * pods.length) / (performance.now() - startedAt), times: times.sort() };
  }
}
