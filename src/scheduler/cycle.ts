// One scheduling cycle: encodes pods for the WebAssembly kernel, runs it, and reads the chosen
// nodes.

import * as L from "../../wasm/scheduler/layout.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { featuresRequiredByPod, missingFeatures } from "../api/rules/declared-features.ts";
import { portsConflict } from "../api/rules/host-ports.ts";
import {
  matchesAffinity,
  matchesNodeSelectorAndAffinity,
  preferredAffinityCacheKey,
  preferredTermsScore,
  requiredAffinityCacheKey,
  requiredNodeNames,
} from "../api/rules/node-affinity.ts";
import {
  countIntolerablePreferNoSchedule,
  findUntoleratedTaint,
  toleratesUnschedulable,
} from "../api/rules/taints.ts";
import { copyBytes } from "../platform/bytes.ts";
import type { Cache } from "./cache.ts";
import { MAX_BATCH } from "./columns.ts";
import { slotlessRequests, slotlessUsage } from "./diagnosis.ts";
import type { Profile } from "./framework/profile.ts";
import { imageScores, imagesOf } from "./image-locality.ts";
import type { NodeInfo } from "./node-info.ts";
import type { PodInfo } from "./pod-info.ts";
import { balanceScore, capacityScore, fitScore } from "./resource-scores.ts";
import type { Topology, TopologyRules } from "./topology.ts";
import {
  MASK_AFFINITY,
  MASK_LIMITS,
  MASK_PLUGINS,
  MASK_PORTS,
  MASK_RESOURCES,
  MASK_TOPOLOGY,
  MASK_VOLUMES,
} from "./verdicts.ts";
import type { Volumes } from "./volumes.ts";
import { writeTopology } from "./write-topology.ts";

/** The maximum number of entries in each cache of per-node results. */
const MAX_CACHED = 256;

/** The results of framework plugins and extenders, by row. */
export interface PluginResults {
  /** 1 if the node passed their filters. */
  feasible: Uint8Array;
  /** Weighted scores, which are added to the kernel's. */
  scores: Int32Array;
}

export class Cycle {
  readonly #cache: Cache;
  readonly #random: () => number;
  readonly #volumes: Pick<Volumes, "podVolumes" | "volumeLimitFilter"> | undefined;
  readonly #topology: Pick<Topology, "rules"> | undefined;
  #lastRules: { info: PodInfo; version: number; rules: TopologyRules | undefined } | undefined;
  /** Whether a pod that is pinned to one node is evaluated only against that node. */
  #checksPinnedOnly = false;
  #generation = -1;
  readonly #affinity = new Map<string, Uint8Array>();
  readonly #preferred = new Map<string, Int32Array>();
  readonly #taints = new Map<string, Int32Array>();
  /** The offsets of the current batch's tables. */
  readonly #offsets = new Map<string, number>();

  /** `random` returns numbers in [0, 1), and breaks ties. */
  constructor(
    cache: Cache,
    random: () => number,
    volumes?: Pick<Volumes, "podVolumes" | "volumeLimitFilter">,
    topology?: Pick<Topology, "rules">,
  ) {
    this.#cache = cache;
    this.#volumes = volumes;
    this.#topology = topology;
    this.#random = random;
  }

  /**
   * Pods with the same key can share a batch: all pods without inter-pod constraints, or pods from
   * the same template. Returns undefined if the pod must be scheduled alone. `before` is the
   * previous pod's key.
   */
  batchKey(info: PodInfo, before?: string): string | undefined {
    if (!usesOnlyColumns(info) || !usesKernelScoring(info.profile)) return undefined;
    const template = before ? templateOf(info.pod) : undefined;
    if (before && template === before) return before;
    // A pod that is pinned to one node needs no scores.
    const rules = this.#topology?.rules(info, pinnedNode(info) === undefined);
    this.#lastRules = { info, version: this.#cache.counts.version, rules };
    return rules ? (template ?? templateOf(info.pod)) : "";
  }

  /** Reuses the rules that `batchKey` computed, unless the counts have changed since. */
  #rules(info: PodInfo): TopologyRules | undefined {
    const last = this.#lastRules;
    this.#lastRules = undefined;
    return last?.info === info && last.version === this.#cache.counts.version
      ? last.rules
      : this.#topology?.rules(info);
  }

  /**
   * Finds a node for each of at most `MAX_BATCH` pods with the same batch key. With `commit`, each
   * pod's requests are added to its node before the next is evaluated. `pluginResults` is only for
   * a batch of one.
   */
  run(
    infos: readonly PodInfo[],
    commit: boolean,
    pluginResults?: PluginResults,
  ): (NodeInfo | undefined)[] {
    if (infos.length > MAX_BATCH)
      throw new RangeError(`${infos.length} pods in a batch of ${MAX_BATCH}`);
    const { columns } = this.#cache;
    this.#evictStaleResults();
    columns.beginBatch();
    this.#offsets.clear();
    const rules = infos.length > 0 ? this.#rules(infos[0]!) : undefined;
    this.#checksPinnedOnly = commit && !rules;
    const singlePodRules = infos.length === 1 ? rules : undefined;
    for (let i = 0; i < infos.length; i++)
      this.#write(infos[i]!, columns.podsOffset + i * L.POD_BYTES, singlePodRules, pluginResults);
    // A single pod's filters are in its mask, which tells why a node was rejected.
    if (rules && (!singlePodRules || rules.hasScores)) {
      const at = writeTopology(rules.encodeBatch(), columns);
      for (let i = 0; i < infos.length; i++)
        columns.i32[(columns.podsOffset + i * L.POD_BYTES) / 4 + L.POD_TOPOLOGY] = at;
    }
    columns.run(infos.length, commit);
    return infos.map((_, i) => {
      const row = columns.i32[(columns.podsOffset + i * L.POD_BYTES) / 4 + L.POD_ROW]!;
      return row < 0 ? undefined : this.#cache.atRow(row);
    });
  }

  /** The nodes that passed the filters in the last run. */
  feasible(): NodeInfo[] {
    const { columns } = this.#cache;
    const nodes: NodeInfo[] = [];
    for (const at of this.#cache.nodes())
      if (at.node && columns.verdict(at.row) === 0) nodes.push(at);
    return nodes;
  }

  #write(
    info: PodInfo,
    at: number,
    topology: TopologyRules | undefined,
    pluginResults: PluginResults | undefined,
  ): void {
    const { columns } = this.#cache;
    const { spec } = info.pod;
    const { profile } = info;
    const tolerations = spec.tolerations ?? [];
    const taints = this.#taintTable(
      tolerations,
      profile.enabledPlugins.filter.has("TaintToleration"),
    );
    const name = this.#checksPinnedOnly && !pluginResults ? pinnedNode(info) : undefined;
    const pinned = name === undefined ? undefined : this.#cache.node(name);
    const fits =
      pinned?.node &&
      matchesNodeSelectorAndAffinity(spec, pinned.node) &&
      matchesAffinity(profile.addedAffinity, pinned.node);
    const mask = name === undefined ? this.#mask(info, topology, pluginResults) : 0;
    const preferred = this.#preferences(spec, profile);
    const extra = this.#extraScores(info, pluginResults);
    // Read the views only now, because the allocations above may have replaced them.
    const { i32, f64 } = columns;
    const word = at / 4;
    i32[word + L.POD_RANDOM] = Math.floor(this.#random() * 2 ** 32);
    i32[word + L.POD_NODE] = spec.nodeName
      ? (this.#cache.node(spec.nodeName)?.row ?? L.NODE_UNKNOWN)
      : L.NODE_ANY;
    if (name !== undefined) {
      i32[word + L.POD_ONLY] = 1 + (pinned?.row ?? 0);
      if (!fits) i32[word + L.POD_NODE] = L.NODE_UNKNOWN;
    }
    i32[word + L.POD_TOLERATES_UNSCHEDULABLE] = toleratesUnschedulable(tolerations) ? 1 : 0;
    i32[word + L.POD_TAINTS] = taints;
    i32[word + L.POD_MASK] = mask;
    i32[word + L.POD_PREFERRED] = preferred;
    i32[word + L.POD_EXTRA] = extra;
    i32[word + L.POD_BEST_EFFORT] = info.bestEffort ? 1 : 0;
    i32[word + L.POD_IGNORED] = info.ignoredVerdictBits;
    i32[word + L.POD_WEIGHT_FIT] = profile.fitScoring ? 0 : profile.weight("NodeResourcesFit");
    i32[word + L.POD_WEIGHT_BALANCE] = profile.balancedResources
      ? 0
      : profile.weight("NodeResourcesBalancedAllocation");
    i32[word + L.POD_BALANCE_CHANGE] = profile.scoresBalanceChange ? 1 : 0;
    i32[word + L.POD_WEIGHT_TAINTS] = profile.weight("TaintToleration");
    i32[word + L.POD_WEIGHT_AFFINITY] = profile.weight("NodeAffinity");
    f64[(at + L.POD_NONZERO_BYTE) / 8] = info.usage.nonzeroCpu;
    f64[(at + L.POD_NONZERO_BYTE) / 8 + 1] = info.usage.nonzeroMemory;
    for (const [slot, amount] of info.usage.slots)
      f64[(at + L.POD_REQUEST_BYTE) / 8 + slot] = amount;
  }

  #evictStaleResults(): void {
    if (this.#generation !== this.#cache.generation) {
      this.#affinity.clear();
      this.#preferred.clear();
      this.#generation = this.#cache.generation;
    }
    for (const resultCache of [this.#affinity, this.#preferred, this.#taints])
      if (resultCache.size > MAX_CACHED) resultCache.clear();
  }

  /** Copies a table into the kernel's memory, once per batch. */
  #writeTable(key: string, bytes: Uint8Array): number {
    let at = this.#offsets.get(key);
    if (at === undefined) {
      at = this.#cache.columns.allocate(Math.max(4, Math.ceil(bytes.byteLength / 16) * 16));
      this.#cache.columns.u8.set(bytes, at);
      this.#offsets.set(key, at);
    }
    return at;
  }

  /**
   * Writes the pod's result for each taint set, and returns the table's offset. With `filters`,
   * untolerated taints reject a node.
   */
  #taintTable(tolerations: readonly coreV1.Toleration[], filters: boolean): number {
    const sets = this.#cache.columns.taintSets;
    if (sets.length === 1) return 0;
    const key = JSON.stringify([tolerations, filters]);
    let table = this.#taints.get(key);
    if (!table || table.length < sets.length) {
      table = Int32Array.from(sets, (set) =>
        filters && findUntoleratedTaint(set, tolerations)
          ? L.TAINT_UNTOLERATED
          : countIntolerablePreferNoSchedule(set, tolerations),
      );
      this.#taints.set(key, table);
    }
    return this.#writeTable(`taints ${key}`, bytesOf(table));
  }

  #perRow<A extends Uint8Array | Int32Array>(into: A, value: (at: NodeInfo) => number): A {
    for (const at of this.#cache.nodes()) into[at.row] = value(at);
    return into;
  }

  /**
   * `spec` is undefined if node affinity is not checked. Declared features use the same mask bit,
   * since both depend only on the Node.
   */
  #affinityBytes(
    spec: coreV1.PodSpec | undefined,
    features: readonly string[],
    { addedAffinity }: Profile,
    key: string,
  ): Uint8Array {
    const fits = (node: coreV1.Node) =>
      (!spec ||
        (matchesNodeSelectorAndAffinity(spec, node) && matchesAffinity(addedAffinity, node))) &&
      missingFeatures(features, node.status?.declaredFeatures).length === 0;
    const matches = ({ node }: NodeInfo) => (node && fits(node) ? 0 : MASK_AFFINITY);
    const named = spec && requiredNodeNames(spec);
    if (named) {
      // Each DaemonSet pod names a different node, so evaluate only that node, and do not cache the
      // result.
      const mask = new Uint8Array(this.#cache.columns.rows).fill(MASK_AFFINITY);
      for (const name of named) {
        const at = this.#cache.node(name);
        if (at) mask[at.row] = matches(at);
      }
      return mask;
    }
    let bytes = this.#affinity.get(key);
    if (!bytes) {
      bytes = this.#perRow(new Uint8Array(this.#cache.columns.rows), matches);
      this.#affinity.set(key, bytes);
    }
    return bytes;
  }

  #affinityOf({ pod: { spec }, profile }: PodInfo): { key: string; bytes: Uint8Array } | undefined {
    const isEnabled = profile.enabledPlugins.filter.has("NodeAffinity");
    const required = isEnabled ? requiredAffinityCacheKey(spec) : undefined;
    const added = isEnabled
      ? profile.addedAffinity?.requiredDuringSchedulingIgnoredDuringExecution
      : undefined;
    const features = profile.enabledPlugins.filter.has("NodeDeclaredFeatures")
      ? featuresRequiredByPod(spec)
      : [];
    if (required === undefined && !added && features.length === 0) return undefined;
    const key =
      added || features.length > 0 ? JSON.stringify([required, added, features]) : required!;
    return {
      key,
      bytes: this.#affinityBytes(isEnabled ? spec : undefined, features, profile, key),
    };
  }

  #mask(
    info: PodInfo,
    topology: TopologyRules | undefined,
    pluginResults: PluginResults | undefined,
  ): number {
    const found = this.#affinityOf(info);
    const affinity = found?.bytes;
    if (usesOnlyColumns(info) && !topology?.markRejectedRows && !pluginResults)
      return found ? this.#writeTable(`mask ${found.key}`, found.bytes) : 0;
    const mask = affinity ? copyBytes(affinity) : new Uint8Array(this.#cache.columns.rows);
    if (!usesOnlyColumns(info))
      for (const at of this.#cache.nodes()) mask[at.row]! |= conflictMask(info, at);
    const podVolumes = info.hasPvcs
      ? this.#volumes?.podVolumes(info.pod, info.profile.enabledPlugins.filter)
      : undefined;
    if (podVolumes)
      for (const at of this.#cache.nodes())
        if (at.node && podVolumes.rejection(at.node) !== undefined) mask[at.row]! |= MASK_VOLUMES;
    const limits = info.hasPvcs
      ? this.#volumes?.volumeLimitFilter(info.pod, info.profile)
      : undefined;
    if (limits) for (const at of this.#cache.nodes()) if (limits(at)) mask[at.row]! |= MASK_LIMITS;
    topology?.markRejectedRows?.(mask, MASK_TOPOLOGY);
    if (pluginResults)
      for (let row = 0; row < mask.length; row++)
        if (!pluginResults.feasible[row]) mask[row]! |= MASK_PLUGINS;
    return this.#writeTable(`mask of ${info.key}`, mask);
  }

  #preferences(spec: coreV1.PodSpec, { addedAffinity }: Profile): number {
    const [podTermsKey, added] = [
      preferredAffinityCacheKey(spec.affinity?.nodeAffinity),
      preferredAffinityCacheKey(addedAffinity),
    ];
    if (podTermsKey === undefined && added === undefined) return 0;
    const key = `${podTermsKey} ${added}`;
    let weights = this.#preferred.get(key);
    if (!weights) {
      weights = this.#perRow(new Int32Array(this.#cache.columns.rows), ({ node }) =>
        node
          ? preferredTermsScore(spec.affinity?.nodeAffinity, node) +
            preferredTermsScore(addedAffinity, node)
          : 0,
      );
      this.#preferred.set(key, weights);
    }
    return this.#writeTable(`preferred ${key}`, bytesOf(weights));
  }

  #extraScores(info: PodInfo, pluginResults: PluginResults | undefined): number {
    const { profile } = info;
    const weight = profile.weight("ImageLocality");
    const key = `images ${weight} ${imagesOf(info).join(" ")}`;
    const { storageShape } = profile;
    const podVolumes =
      info.hasPvcs && storageShape
        ? this.#volumes?.podVolumes(info.pod, profile.enabledPlugins.filter)
        : undefined;
    const isPodSpecific =
      pluginResults !== undefined ||
      podVolumes !== undefined ||
      profile.fitScoring !== undefined ||
      profile.balancedResources !== undefined;
    const cachedOffset = isPodSpecific ? undefined : this.#offsets.get(key);
    if (cachedOffset !== undefined) return cachedOffset;
    const images = weight === 0 ? undefined : imageScores(info, this.#cache);
    if (!isPodSpecific)
      return images
        ? this.#writeTable(key, bytesOf(weight === 1 ? images : images.map((s) => s * weight)))
        : 0;
    const { columns } = this.#cache;
    const sums = new Int32Array(columns.rows);
    const add = (factor: number, score: (row: number) => number) => {
      if (factor !== 0)
        for (let row = 0; row < sums.length; row++) sums[row]! += factor * score(row);
    };
    if (images) add(weight, (row) => images[row]!);
    if (profile.fitScoring)
      add(profile.weight("NodeResourcesFit"), fitScore(profile.fitScoring, info, columns));
    if (profile.balancedResources)
      add(
        profile.weight("NodeResourcesBalancedAllocation"),
        balanceScore(profile.balancedResources, info, columns),
      );
    if (podVolumes)
      for (const { node, row } of this.#cache.nodes())
        if (node)
          sums[row]! +=
            profile.weight("VolumeBinding") *
            capacityScore(podVolumes.utilization(node), storageShape!);
    if (pluginResults) add(1, (row) => pluginResults.scores[row] ?? 0);
    return this.#writeTable(`scores for ${info.key}`, bytesOf(sums));
  }
}

/**
 * Returns a pod's template key. Pods with equal keys have the same affinity and spread terms, and
 * are selected by the same terms.
 */
function templateOf({
  metadata: { namespace, labels, ownerReferences },
  spec,
}: coreV1.Pod): string {
  const owner = ownerReferences?.find((o) => o.controller)?.uid;
  const { affinity, topologySpreadConstraints, nodeSelector, tolerations } = spec;
  return JSON.stringify([
    namespace,
    labels,
    owner,
    affinity,
    topologySpreadConstraints,
    nodeSelector,
    tolerations,
    spec.schedulerName,
  ]);
}

/** The only node that the pod's affinity allows by name, if there is one. */
function pinnedNode({ pod: { spec }, profile }: PodInfo): string | undefined {
  if (!spec.affinity?.nodeAffinity || !profile.enabledPlugins.filter.has("NodeAffinity"))
    return undefined;
  const named = requiredNodeNames(spec);
  return named?.size === 1 ? [...named][0] : undefined;
}

const bytesOf = (table: Int32Array) =>
  new Uint8Array(table.buffer, table.byteOffset, table.byteLength);

/**
 * Whether the pod needs only resources that the kernel tracks: no host ports, no PVCs, and no
 * resources without a column.
 */
const usesOnlyColumns = (info: PodInfo) =>
  info.ports.length === 0 && info.usage.slotlessRequests.length === 0 && !info.hasPvcs;

/** Whether all scores come from data that the kernel keeps up to date during a batch. */
const usesKernelScoring = ({ fitScoring, balancedResources, kernelOnly }: Profile) =>
  !fitScoring && !balancedResources && kernelOnly;

/**
 * The mask bits for conflicts with the node's pods: over host ports, and over resources that have
 * no column.
 */
export function conflictMask(info: PodInfo, at: NodeInfo): number {
  let mask = 0;
  if (info.ports.length > 0) {
    for (const other of at.pods.values())
      if (info.ports.some((a) => other.ports.some((b) => portsConflict(a, b)))) mask |= MASK_PORTS;
  }
  for (const [name, requested] of slotlessRequests(info))
    if ((at.slotlessAllocatable.get(name) ?? 0) - slotlessUsage(at, name) < requested)
      mask |= MASK_RESOURCES;
  return mask;
}
