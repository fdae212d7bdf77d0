// Places the pending members of a group one after the other, in the cache only, until it is clear
// whether enough of them fit.
import type { Cache } from "./cache.ts";
import { MAX_BATCH } from "./columns.ts";
import type { Cycle } from "./cycle.ts";
import type { NodeInfo } from "./node-info.ts";
import type { Nominator } from "./nominator.ts";
import type { PodInfo } from "./pod-info.ts";
import type { PluginRun, SchedulingAlgorithm, SchedulingFailure } from "./schedule-one.ts";
import type { Volumes } from "./volumes.ts";

export const GROUP_UNSCHEDULABLE = "pod group is unschedulable";

export interface Member {
  readonly info: PodInfo;
  /** The node for which it has preempted. */
  readonly nominatedNode: string | undefined;
  /** Set for a pod with framework plugins or extenders, once they have run. */
  run?: PluginRun;
}

export interface TrialContext {
  cache: Cache;
  cycle: Cycle;
  algorithm: SchedulingAlgorithm;
  /** It must have no nomination of a member: those would count twice. */
  nominator: Nominator;
  volumes: Volumes;
}

export interface Quorum {
  minCount: number;
  /** The members that have a node already. */
  scheduled: number;
}

export class Trial implements Disposable {
  /** In the order of their placement. */
  readonly placed = new Map<Member, NodeInfo>();
  readonly failed = new Map<Member, SchedulingFailure>();
  readonly #context: TrialContext;
  readonly #members: readonly Member[];
  readonly #quorum: Quorum;
  /** Keeps the volumes that placed members will bind from the next ones. */
  readonly #volumes: Disposable[] = [];
  #isKept = false;

  constructor(context: TrialContext, members: readonly Member[], quorum: Quorum) {
    this.#context = context;
    this.#members = members;
    this.#quorum = quorum;
  }

  get #tried(): number {
    return this.placed.size + this.failed.size;
  }

  get #isHopeless(): boolean {
    const { minCount, scheduled } = this.#quorum;
    return scheduled + this.#members.length - this.failed.size < minCount;
  }

  /** The member whose turn it is. Undefined when the trial has ended. */
  get next(): Member | undefined {
    return this.#isHopeless ? undefined : this.#members[this.#tried];
  }

  /** Upstream's reason why the group stays pending. Undefined if the placed members may be bound. */
  get refusal(): string | undefined {
    if (!this.#isHopeless) return this.placed.size > 0 ? undefined : GROUP_UNSCHEDULABLE;
    const { minCount, scheduled } = this.#quorum;
    const counts = `${scheduled + this.placed.size} scheduled, ${this.#members.length - this.#tried} remaining`;
    const reason = `minCount (${minCount}) cannot be satisfied: ${counts}`;
    return this.#tried === 0 ? `${GROUP_UNSCHEDULABLE}, ${reason}` : reason;
  }

  /** Tries the next member, with those after it that the kernel can place in the same call. */
  advance(): void {
    const batch = this.#nextBatch();
    if (batch.length > 1) this.#placeBatch(batch);
    else this.#placeOne(this.next!);
  }

  /** Records that a plugin has rejected the next member. */
  reject(plugin: string, message: string): void {
    const failure = {
      message,
      unschedulablePlugins: new Set([plugin]),
      nodeCount: 0,
      preemptionCandidates: [],
    };
    this.failed.set(this.next!, failure);
  }

  /** Leaves the placed members assumed, for their bindings. */
  keep(): void {
    this.#isKept = true;
    for (const volume of this.#volumes.splice(0).reverse()) volume[Symbol.dispose]();
  }

  [Symbol.dispose](): void {
    if (this.#isKept) return;
    this.keep();
    for (const [member, node] of [...this.placed].reverse()) this.#release(member, node);
  }

  #nextBatch(): Member[] {
    const { cycle, nominator } = this.#context;
    // After a failure, more are likely, and each would waste the rest of its batch.
    if (this.failed.size > 0 || nominator.size > 0) return [];
    const batch: Member[] = [];
    let batchKey: string | undefined;
    for (const member of this.#members.slice(this.#tried, this.#tried + MAX_BATCH)) {
      if (member.nominatedNode || this.#context.algorithm.needsPlugins(member.info)) break;
      const key = cycle.batchKey(member.info, batchKey);
      if (key === undefined || (batch.length > 0 && key !== batchKey)) break;
      batch.push(member);
      batchKey = key;
    }
    return batch;
  }

  #placeBatch(batch: readonly Member[]): void {
    const { cache, cycle } = this.#context;
    const nodes = cycle.run(
      batch.map(({ info }) => info),
      true,
    );
    const firstFailure = nodes.indexOf(undefined);
    for (const [i, member] of batch.entries()) {
      const node = nodes[i];
      if (!node) continue;
      cache.assumePod(member.info, node.name, true);
      // The failure's diagnosis must not see the members that come after it.
      if (firstFailure >= 0 && i > firstFailure) cache.forgetPod(member.info.key);
      else this.placed.set(member, node);
    }
    if (firstFailure >= 0) this.#placeOne(batch[firstFailure]!);
  }

  #placeOne(member: Member): void {
    const { algorithm, cache, nominator, volumes } = this.#context;
    const { info, nominatedNode, run } = member;
    if (nominatedNode) nominator.add(info, nominatedNode);
    const outcome = algorithm.schedulePod(info, run, { mayPreempt: false });
    nominator.remove(info.key);
    if (!("row" in outcome)) return void this.failed.set(member, outcome);
    cache.assumePod(info, outcome.name);
    for (const { name, plugin } of run ? info.profile.plugins.reserve : []) {
      const cause = plugin.reserve!(run!.attempt, outcome.name);
      if (cause === undefined) continue;
      this.#release(member, outcome);
      return this.reject(name, cause);
    }
    const podVolumes = info.hasPvcs
      ? volumes.podVolumes(info.pod, info.profile.enabledPlugins.filter)
      : undefined;
    if (podVolumes)
      this.#volumes.push(volumes.assume(podVolumes.bindings(outcome.node!), outcome.name));
    this.placed.set(member, outcome);
  }

  #release({ info, run }: Member, node: NodeInfo): void {
    this.#context.cache.forgetPod(info.key);
    for (const { plugin } of run ? info.profile.plugins.reserve : [])
      plugin.unreserve?.(run!.attempt, node.name);
  }
}
