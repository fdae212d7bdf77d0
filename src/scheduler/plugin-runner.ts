// Runs framework plugins and extenders on the nodes that passed the kernel's filters.

import type * as core from "../api/gen/core/v1.ts";
import { errorMessage } from "../platform/errors.ts";
import type { Cache } from "./cache.ts";
import type { PluginResults } from "./cycle.ts";
import type { Rejection } from "./diagnosis.ts";
import type { Extender } from "./extenders/extender.ts";
import type { Attempt, NodeState } from "./framework/plugin.ts";
import type { FrameworkPlugin } from "./framework/profile.ts";
import type { NodeInfo } from "./node-info.ts";
import type { PodInfo } from "./pod-info.ts";

const MIN_FEASIBLE_NODES_TO_FIND = 100;
const MIN_FEASIBLE_NODES_PERCENTAGE = 5;

/** Applies percentageOfNodesToScore. With 0, the percentage shrinks as the cluster grows. */
export function numFeasibleNodesToFind(nodes: number, percentage: number): number {
  const percent =
    percentage || Math.max(MIN_FEASIBLE_NODES_PERCENTAGE, 50 - Math.floor(nodes / 125));
  return nodes < MIN_FEASIBLE_NODES_TO_FIND
    ? nodes
    : Math.max(MIN_FEASIBLE_NODES_TO_FIND, Math.floor((nodes * percent) / 100));
}

/** The results of the framework plugins and extenders for one pod. */
export interface PluginEvaluation {
  results: PluginResults;
  rejected: ReadonlyMap<NodeInfo, Rejection>;
}

export function toNodeState(nodeInfo: NodeInfo): NodeState {
  return {
    node: nodeInfo.node!,
    get pods() {
      return Array.from(nodeInfo.pods.values(), (p) => p.pod);
    },
  };
}

export const newAttempt = ({ pod }: PodInfo): Attempt => ({ pod, state: new Map() });

/** Calls a plugin, and prefixes its errors with "running WHAT", as upstream does. */
export function runPlugin<T>(what: string, call: () => T): T {
  const fail = (cause: unknown): never => {
    throw new Error(`running ${what}: ${errorMessage(cause)}`, {
      cause,
    });
  };
  try {
    const result = call();
    return result instanceof Promise ? (result.catch(fail) as T) : result;
  } catch (error) {
    return fail(error);
  }
}

/** Returns the first filter plugin's rejection of the node. */
export function runFilterPlugins(
  { profile }: PodInfo,
  attempt: Attempt,
  nodeInfo: NodeInfo,
): Rejection | undefined {
  if (profile.plugins.filter.length === 0) return undefined;
  const state = toNodeState(nodeInfo);
  for (const { name, plugin } of profile.plugins.filter) {
    const status = runPlugin(`${JSON.stringify(name)} filter plugin`, () =>
      plugin.filter!(attempt, state),
    );
    if (status === undefined) continue;
    const { reason, resolvable = false } = typeof status === "string" ? { reason: status } : status;
    return { plugin: name, reasons: [reason], resolvable };
  }
  return undefined;
}

/** Like `runFilterPlugins`, but runs `beforeFilter` first. */
export function prepareAndFilter(
  info: PodInfo,
  attempt: Attempt,
  nodeInfo: NodeInfo,
): Rejection | undefined | Promise<Rejection | undefined> {
  const waits = info.profile.plugins.filter.flatMap(
    ({ name, plugin }) =>
      runPlugin(`${JSON.stringify(name)} filter plugin`, () =>
        plugin.beforeFilter?.(attempt, toNodeState(nodeInfo)),
      ) ?? [],
  );
  return waits.length > 0
    ? Promise.all(waits).then(() => runFilterPlugins(info, attempt, nodeInfo))
    : runFilterPlugins(info, attempt, nodeInfo);
}

/** Returns each node's normalized score, from 0 to 100. */
export function runScorePlugin(
  { name, plugin }: FrameworkPlugin,
  attempt: Attempt,
  passed: readonly NodeInfo[],
): number[] {
  const raw = passed.map((nodeInfo) => plugin.score!(attempt, toNodeState(nodeInfo)));
  const scores = plugin.normalize?.(attempt, raw) ?? raw;
  return passed.map((_, i) => {
    const score = scores[i];
    if (score === undefined || !(score >= 0 && score <= 100))
      throw new Error(
        `plugin ${JSON.stringify(name)} returns an invalid score ${score}, it should in the range of [0, 100] after normalizing`,
      );
    return Math.trunc(score);
  });
}

export class PluginRunner {
  readonly #cache: Cache;
  readonly #extenders: readonly Extender[];
  /**
   * Rotates the start of the search, so that all nodes get a chance when only some are evaluated.
   */
  #nextStartNodeIndex = 0;

  constructor(cache: Cache, extenders: readonly Extender[]) {
    this.#cache = cache;
    this.#extenders = extenders;
  }

  /** Whether any framework plugin or extender runs for the pod. */
  appliesTo({ profile, pod }: PodInfo): boolean {
    return !profile.kernelOnly || this.extendersFor(pod).length > 0;
  }

  extendersFor(pod: core.Pod): readonly Extender[] {
    return this.#extenders.length === 0
      ? this.#extenders
      : this.#extenders.filter((e) => e.isInterested(pod));
  }

  /**
   * `feasible` has passed the kernel's filters. Throws if a plugin, or an extender that is not
   * ignorable, fails. The search begins at the `nominated` node, so that it is never left out.
   */
  async evaluate(
    info: PodInfo,
    attempt: Attempt,
    feasible: readonly NodeInfo[],
    nominated?: NodeInfo,
  ): Promise<PluginEvaluation> {
    const { profile, pod } = info;
    const rejected = new Map<NodeInfo, Rejection>();
    const nodesToFind = numFeasibleNodesToFind(this.#cache.size, profile.percentageOfNodesToScore);
    let passed: NodeInfo[] = [];
    const first = nominated ? feasible.indexOf(nominated) : -1;
    const from = first >= 0 ? first : this.#nextStartNodeIndex % Math.max(1, feasible.length);
    let evaluated = 0;
    for (; evaluated < feasible.length && passed.length < nodesToFind; evaluated++) {
      const nodeInfo = feasible[(from + evaluated) % feasible.length]!;
      const pending = prepareAndFilter(info, attempt, nodeInfo);
      const rejection = pending instanceof Promise ? await pending : pending;
      if (rejection) rejected.set(nodeInfo, rejection);
      else passed.push(nodeInfo);
    }
    this.#nextStartNodeIndex = from + evaluated;
    const extenders = this.extendersFor(pod);
    for (const extender of extenders)
      if (passed.length > 0) passed = await this.#filter(extender, pod, passed, rejected);
    const rows = this.#cache.columns.rows;
    const results: PluginResults = { feasible: new Uint8Array(rows), scores: new Int32Array(rows) };
    for (const nodeInfo of passed) results.feasible[nodeInfo.row] = 1;
    if (passed.length > 0) {
      for (const { name, plugin } of profile.plugins.preScore)
        runPlugin(`PreScore plugin ${JSON.stringify(name)}`, () =>
          plugin.preScore!(attempt, passed.map(toNodeState)),
        );
      for (const entry of profile.plugins.score)
        for (const [i, score] of runPlugin("Score plugins", () =>
          runScorePlugin(entry, attempt, passed),
        ).entries())
          results.scores[passed[i]!.row]! += score * entry.weight;
      await Promise.all(
        extenders.map((extender) => this.#prioritize(extender, pod, passed, results.scores)),
      );
    }
    return { results, rejected };
  }

  async #filter(
    extender: Extender,
    pod: core.Pod,
    nodes: NodeInfo[],
    rejected: Map<NodeInfo, Rejection>,
  ): Promise<NodeInfo[]> {
    try {
      const result = await extender.filter(
        pod,
        nodes.map((nodeInfo) => nodeInfo.node!),
      );
      for (const nodeInfo of nodes) {
        if (result.feasible.has(nodeInfo.name)) continue;
        const { reason, resolvable } = result.failed.get(nodeInfo.name) ?? {
          reason: `node(s) were rejected by ${extender.name}`,
          resolvable: true,
        };
        rejected.set(nodeInfo, { plugin: extender.name, reasons: [reason], resolvable });
      }
      return nodes.filter((nodeInfo) => result.feasible.has(nodeInfo.name));
    } catch (error) {
      if (extender.ignorable) return nodes;
      throw error;
    }
  }

  /** An extender that fails here is ignored. */
  async #prioritize(
    extender: Extender,
    pod: core.Pod,
    passed: readonly NodeInfo[],
    sums: Int32Array,
  ): Promise<void> {
    const scores = await extender
      .prioritize(
        pod,
        passed.map((nodeInfo) => nodeInfo.node!),
      )
      .catch(() => undefined);
    if (scores)
      for (const nodeInfo of passed) sums[nodeInfo.row]! += scores.get(nodeInfo.name) ?? 0;
  }
}
