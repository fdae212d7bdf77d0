// Finds a node for a single pod, or diagnoses the failure and finds candidates for preemption.
import type * as policyV1 from "../api/gen/policy/v1.ts";
import type { Lister } from "../client/store.ts";
import { PluginRejectedError } from "./binder.ts";
import type { Cache } from "./cache.ts";
import type { Cycle, PluginResults } from "./cycle.ts";
import { diagnoseResize, withKubeletNodeView } from "./deferred-resize.ts";
import { DYNAMIC_RESOURCES_PLUGIN } from "./devices/profile.ts";
import { type Diagnosis, diagnose, type Rejection } from "./diagnosis.ts";
import { reviseCandidates } from "./extender-preemption.ts";
import type { Attempt } from "./framework/plugin.ts";
import { PREEMPTION } from "./hints.ts";
import type { NodeInfo } from "./node-info.ts";
import type { Nominator } from "./nominator.ts";
import {
  type PluginEvaluation,
  type PluginRunner,
  runFilterPlugins,
  runPlugin,
} from "./plugin-runner.ts";
import type { PodInfo } from "./pod-info.ts";
import {
  type Candidate,
  findCandidates,
  hasPotentialVictims,
  ineligibleToPreempt,
  type OtherFilters,
  type Preemptions,
} from "./preemption.ts";
import { type Topology, topologyRejection } from "./topology.ts";
import type { VictimsOf } from "./victims.ts";
import type { Volumes } from "./volumes.ts";

/** The state and results of a pod's framework plugins and extenders. */
export interface PluginRun {
  attempt: Attempt;
  evaluation: PluginEvaluation;
}

/** A diagnosis, with the result of PostFilter. */
export interface SchedulingFailure extends Diagnosis {
  candidatesWithVictims?: Candidate[];
  postFilterMessage?: string;
  /** Whether the pod keeps its nominated node. */
  keepsNomination?: boolean;
  preemptionInProgress?: boolean;
  /** Whether DefaultPreemption ran, with or without a result. */
  triedPreemption?: boolean;
  /** The node for which the pod's group has preempted. */
  groupNode?: string | undefined;
}

export interface CycleOptions {
  /** False for a member of a group, which preempts as a whole. */
  mayPreempt?: boolean;
}

export interface AlgorithmOptions {
  cache: Cache;
  cycle: Cycle;
  topology: Topology;
  volumes: Volumes;
  pluginRunner: PluginRunner;
  nominator: Nominator;
  preemptions: Preemptions;
  budgets: Lister<policyV1.PodDisruptionBudget>;
  victimsOf: VictimsOf;
  random: () => number;
}

export class SchedulingAlgorithm {
  readonly #options: AlgorithmOptions;

  constructor(options: AlgorithmOptions) {
    this.#options = options;
  }

  needsPlugins(info: PodInfo): boolean {
    return this.#options.pluginRunner.appliesTo(info);
  }

  /**
   * Runs the framework plugins and extenders. Throws `PluginRejectedError` if a PreFilter plugin
   * rejects the pod.
   */
  async runPlugins(
    info: PodInfo,
    attempt: Attempt,
    { mayPreempt = true }: CycleOptions = {},
  ): Promise<PluginEvaluation> {
    const { cache, cycle, pluginRunner } = this.#options;
    for (const { name, plugin } of info.profile.plugins.preFilter) {
      const reason = await runPlugin(`PreFilter plugin ${JSON.stringify(name)}`, () =>
        plugin.preFilter!(attempt),
      );
      if (reason === undefined) continue;
      const nowhere = { nodeCount: cache.size, preemptionCandidates: [] };
      const preemptionMessage =
        mayPreempt && this.#preempt(info, nowhere, () => undefined).postFilterMessage;
      throw new PluginRejectedError(
        name,
        `0/${cache.size} nodes are available: ${reason}.${preemptionMessage ? ` ${withDraMessage(info, preemptionMessage)}` : ""}`,
      );
    }
    this.findNode(info);
    return pluginRunner.evaluate(info, attempt, cycle.feasible(), this.#nominatedNode(info));
  }

  /** Asks the filter plugins about every node as it is now, without yielding. */
  filterAgain(info: PodInfo, { attempt }: PluginRun): PluginRun {
    const { cache } = this.#options;
    const feasible = new Uint8Array(cache.columns.rows);
    const rejected = new Map<NodeInfo, Rejection>();
    for (const nodeInfo of cache.nodes()) {
      const rejection = nodeInfo.node && runFilterPlugins(info, attempt, nodeInfo);
      if (rejection) rejected.set(nodeInfo, rejection);
      else feasible[nodeInfo.row] = 1;
    }
    const results = { feasible, scores: new Int32Array(cache.columns.rows) };
    return { attempt, evaluation: { results, rejected } };
  }

  /**
   * Finds a node for the pod. Nominated pods of equal or higher priority count as running on their
   * nodes.
   */
  findNode(info: PodInfo): NodeInfo | undefined {
    const { nominator, cache } = this.#options;
    return nominator.withNominatedPods(info, cache, () => this.#selectNode(info));
  }

  /** The nominated node goes before the best one, or else its victims were preempted in vain. */
  #selectNode(info: PodInfo, pluginResults?: PluginResults): NodeInfo | undefined {
    const { cycle, cache } = this.#options;
    const [best] = cycle.run([info], false, pluginResults);
    const nominated = best && this.#nominatedNode(info);
    return nominated?.node && cache.columns.verdict(nominated.row) === 0 ? nominated : best;
  }

  #nominatedNode({ key }: PodInfo): NodeInfo | undefined {
    const name = this.#options.nominator.nodeOf(key);
    return name === undefined ? undefined : this.#options.cache.node(name);
  }

  /** Lets the extenders that support preemption revise the candidates in `outcome`. */
  async callExtenders(info: PodInfo, outcome: SchedulingFailure): Promise<void> {
    if (!outcome.candidatesWithVictims) return;
    const { pluginRunner, cache } = this.#options;
    const extenders = pluginRunner.extendersFor(info.pod);
    const revised = await reviseCandidates(
      info.pod,
      outcome.candidatesWithVictims,
      extenders,
      cache,
    );
    outcome.candidatesWithVictims = revised;
    if (revised.length > 0) return;
    const reason = "preemption: no candidate node for preemption";
    const before = outcome.postFilterMessage;
    outcome.postFilterMessage = before ? `${before}, ${reason}` : withDraMessage(info, reason);
    outcome.keepsNomination = true;
  }

  #filtersOf(info: PodInfo) {
    const { topology, volumes } = this.#options;
    const { pod, profile, hasPvcs } = info;
    return {
      topology: topology.rules(info),
      volumes: hasPvcs ? volumes.podVolumes(pod, profile.enabledPlugins.filter) : undefined,
      limits: hasPvcs ? volumes.volumeLimitFilter(pod, profile) : undefined,
    };
  }

  /** The pod's filters that follow the pods which preemption adds to the cache and removes. */
  otherFilters(
    info: PodInfo,
    run: PluginRun | undefined,
    { topology, volumes, limits } = this.#filtersOf(info),
  ): OtherFilters {
    return (node) =>
      limits?.(node) ??
      volumes?.rejection(node.node!) ??
      topologyRejection(topology, node)?.reason ??
      (run && runFilterPlugins(info, run.attempt, node)?.reasons.join(", "));
  }

  /** Returns the best node, or why there is none. */
  schedulePod(
    info: PodInfo,
    run?: PluginRun,
    { mayPreempt = true }: CycleOptions = {},
  ): NodeInfo | SchedulingFailure {
    return this.#options.nominator.withNominatedPods(info, this.#options.cache, () => {
      const nodeInfo = this.#selectNode(info, run?.evaluation.results);
      if (nodeInfo) return nodeInfo;
      const filters = this.#filtersOf(info);
      const pluginRejections = run?.evaluation.rejected;
      const diagnosis = diagnose(info, this.#options.cache, { ...filters, pluginRejections });
      if (!mayPreempt) return diagnosis;
      // After a PreFilter failure, upstream's DynamicResources has no cycle state, and fails
      // PostFilter with this error.
      if (diagnosis.failedPreFilter && hasDraPostFilter(info))
        return { ...diagnosis, postFilterMessage: "not found", keepsNomination: true };
      const otherFilters = this.otherFilters(info, run, filters);
      const outcome = { ...diagnosis, ...this.#preempt(info, diagnosis, otherFilters) };
      if (hasPotentialVictims(info, diagnosis.preemptionCandidates))
        outcome.unschedulablePlugins = new Set([...diagnosis.unschedulablePlugins, PREEMPTION]);
      // DynamicResources does not run for a pod without ResourceClaims, so add the message that
      // upstream's plugin would return.
      if (
        outcome.postFilterMessage &&
        !info.profile.plugins.postFilter.some(({ name }) => name === DYNAMIC_RESOURCES_PLUGIN)
      )
        outcome.postFilterMessage = withDraMessage(info, outcome.postFilterMessage);
      return outcome;
    });
  }

  /**
   * Returns why a deferred resize does not fit, with candidates for preemption, or undefined if it
   * fits.
   */
  evaluateResize(info: PodInfo): SchedulingFailure | undefined {
    const { cache, nominator } = this.#options;
    const name = info.pod.spec.nodeName!;
    const nodeInfo = cache.node(name);
    if (!nodeInfo?.node)
      return {
        nodeCount: 0,
        unschedulablePlugins: new Set(["NodeName"]),
        message: `node "${name}" not found`,
        preemptionCandidates: [],
      };
    return withKubeletNodeView(info, nodeInfo, cache, () =>
      nominator.withNominatedPods(info, cache, () => {
        const diagnosis = diagnoseResize(info, nodeInfo, cache);
        return diagnosis && { ...diagnosis, ...this.#preempt(info, diagnosis, () => undefined) };
      }),
    );
  }

  /** Runs the PostFilter plugins, and adds their messages to `outcome`. */
  async postFilter(
    { profile }: PodInfo,
    { attempt, evaluation }: PluginRun,
    outcome: SchedulingFailure,
  ): Promise<void> {
    if (outcome.failedPreFilter) return;
    const rejectionReasons = new Map(
      [...evaluation.rejected].map(([node, r]) => [node.name, r.reasons.join(", ")]),
    );
    for (const { name, plugin } of profile.plugins.postFilter) {
      const message = await plugin.postFilter!(attempt, rejectionReasons);
      if (message === undefined) continue;
      const { postFilterMessage: reason } = outcome;
      // DynamicResources comes before DefaultPreemption in upstream's order.
      outcome.postFilterMessage = !reason
        ? message
        : name === DYNAMIC_RESOURCES_PLUGIN
          ? `${message}, ${reason}`
          : `${reason}, ${message}`;
    }
  }

  /** Finds candidates for preemption, or the reason why there are none. */
  #preempt(
    info: PodInfo,
    { nodeCount, preemptionCandidates }: Pick<Diagnosis, "nodeCount" | "preemptionCandidates">,
    otherFilters: (nodeInfo: NodeInfo) => string | undefined,
  ): Partial<SchedulingFailure> {
    if (nodeCount === 0 || !info.profile.enabledPlugins.postFilter.has("DefaultPreemption"))
      return {};
    if (this.#options.preemptions.isInProgress(info.key)) return { preemptionInProgress: true };
    const reason = ineligibleToPreempt(info, preemptionCandidates);
    if (reason) return { postFilterMessage: reason, keepsNomination: true, triedPreemption: true };
    const candidatesWithVictims = findCandidates(
      info,
      preemptionCandidates,
      this.#options.cache,
      { budgets: this.#options.budgets.list(), victimsOf: this.#options.victimsOf },
      otherFilters,
      this.#options.random,
    );
    return typeof candidatesWithVictims === "string"
      ? { postFilterMessage: candidatesWithVictims, triedPreemption: true }
      : { candidatesWithVictims, triedPreemption: true };
  }
}

const hasDraPostFilter = ({ profile }: PodInfo): boolean =>
  profile.enabledPlugins.postFilter.has(DYNAMIC_RESOURCES_PLUGIN) &&
  profile.gates.enabled("DynamicResourceAllocation");

/** Before 1.37, upstream prefixes preemption's message with that of DynamicResources. */
const withDraMessage = (info: PodInfo, reason: string) =>
  hasDraPostFilter(info) && !info.profile.gates.has("NoDeallocationMessage")
    ? `no new claims to deallocate, ${reason}`
    : reason;
