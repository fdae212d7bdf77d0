// Combines the plugins that depend on where other pods run: PodTopologySpread, InterPodAffinity and
// VolumeRestrictions.
import type * as coreV1 from "../api/gen/core/v1.ts";
import type { Lister } from "../client/store.ts";
import type { BatchTopology } from "./batch-terms.ts";
import type { Cache } from "./cache.ts";
import { Domains } from "./domains.ts";
import type { Plugin } from "./hints.ts";
import {
  affinityFilter,
  affinityScores,
  affinityTermsOfBatch,
  hasPreferences,
  type NamespaceLabels,
  REASON_AFFINITY,
} from "./inter-pod-affinity.ts";
import type { NodeInfo } from "./node-info.ts";
import type { PodInfo } from "./pod-info.ts";
import {
  type DefaultSelectorListers,
  defaultConstraints,
  spreadConstraints,
  type WhenUnsatisfiable,
} from "./spread-constraints.ts";
import { REASON_NODE_LABEL, spreadFilter, spreadScores, spreadTerms } from "./topology-spread.ts";
import {
  podsUsingPvc,
  REASON_READ_WRITE_ONCE_POD,
  readWriteOncePodClaims,
} from "./volume-restrictions.ts";

export interface TopologyRejection {
  plugin: Plugin;
  reason: string;
  /** Whether the node could take the pod if other pods left it. */
  resolvable: boolean;
}

/** One pod's filters and scores. They read the cache's live counts. */
export interface TopologyRules {
  rejections(nodeInfo: NodeInfo): Generator<TopologyRejection>;
  /** Sets `bit` for each rejected row. Undefined if no filter applies. */
  readonly markRejectedRows: ((into: Uint8Array, bit: number) => void) | undefined;
  readonly hasScores: boolean;
  /** Encodes the rules for the kernel, without those for PVCs: such pods are never batched. */
  readonly encodeBatch: () => BatchTopology;
  /** Each plugin's scores, from 0 to 100. */
  readonly scoresByPlugin: (
    rows: Int32Array,
  ) => { plugin: Plugin; weight: number; scores: Int32Array }[];
}

/** Returns the first plugin's rejection. */
export function topologyRejection(
  rules: TopologyRules | undefined,
  nodeInfo: NodeInfo,
): TopologyRejection | undefined {
  for (const first of rules?.rejections(nodeInfo) ?? []) return first;
  return undefined;
}

export interface TopologySources {
  /** If omitted, default spread constraints do not apply. */
  defaultSelectorListers?: DefaultSelectorListers;
  namespaces?: NamespaceLabels;
  /** If omitted, ReadWriteOncePod is not checked. */
  claims?: Lister<coreV1.PersistentVolumeClaim>;
}

const unlabelled: NamespaceLabels = { labelsOf: () => undefined, generation: 0 };

export class Topology {
  readonly #cache: Cache;
  readonly #domains: Domains;
  readonly #defaultSelectorListers: DefaultSelectorListers | undefined;
  readonly #namespaces: NamespaceLabels;
  readonly #claims: Lister<coreV1.PersistentVolumeClaim> | undefined;

  constructor(
    cache: Cache,
    { defaultSelectorListers, namespaces = unlabelled, claims }: TopologySources = {},
  ) {
    this.#claims = claims;
    this.#cache = cache;
    this.#domains = new Domains(cache);
    this.#defaultSelectorListers = defaultSelectorListers;
    this.#namespaces = namespaces;
  }

  /** Returns undefined if other pods do not affect this pod. */
  rules(info: PodInfo, needsScores = true): TopologyRules | undefined {
    const { pod, profile } = info;
    const { filter } = profile.enabledPlugins;
    const weight = (plugin: string) => (needsScores ? profile.weight(plugin) : 0);
    const weights = { spread: weight("PodTopologySpread"), affinity: weight("InterPodAffinity") };
    const domains = this.#domains;
    const pods = this.#cache.counts;
    pods.trim();
    domains.refresh();
    const hasConstraints = (pod.spec.topologySpreadConstraints?.length ?? 0) > 0;
    const constraintsFor = (when: WhenUnsatisfiable) =>
      hasConstraints || !this.#defaultSelectorListers
        ? spreadConstraints(pod, when, profile.gates.has("EmptySpreadSelector"))
        : defaultConstraints(pod, when, this.#defaultSelectorListers, profile.defaultConstraints);
    const hard = filter.has("PodTopologySpread") ? constraintsFor("DoNotSchedule") : [];
    const soft = weights.spread > 0 ? constraintsFor("ScheduleAnyway") : [];
    const context = { domains, pods, namespaces: this.#namespaces };
    const spread = hard.length > 0 ? spreadFilter(pod, hard, domains, pods) : undefined;
    const affinity = filter.has("InterPodAffinity") ? affinityFilter(info, context) : undefined;
    // Counts the existing pods that use each of this pod's ReadWriteOncePod PVCs.
    const pvcUserCounts = (
      this.#claims && filter.has("VolumeRestrictions")
        ? readWriteOncePodClaims(pod, this.#claims)
        : []
    ).map((claim) => pods.countMatching(podsUsingPvc(claim)));
    const isClaimInUse = () => pvcUserCounts.some((count) => count.total > 0);
    const hasScores = soft.length > 0 || (weights.affinity > 0 && hasPreferences(info, context));
    if (!spread && !affinity && !hasScores && pvcUserCounts.length === 0) return undefined;
    const mask = (into: Uint8Array, bit: number) => {
      const rejectsAllNodes = isClaimInUse();
      for (let row = 0; row < into.length; row++)
        if (rejectsAllNodes || spread?.(row) !== undefined || affinity?.(row) !== undefined)
          into[row]! |= bit;
    };
    const scoresByPlugin: TopologyRules["scoresByPlugin"] = (rows) => {
      const spreads =
        soft.length > 0 &&
        spreadScores(
          pod,
          soft,
          hasConstraints || !!profile.defaultConstraints,
          domains,
          pods,
          rows,
        );
      const interPod = weights.affinity > 0 && affinityScores(info, context, rows);
      return [
        ...(spreads
          ? [{ plugin: "PodTopologySpread" as const, weight: weights.spread, scores: spreads }]
          : []),
        ...(interPod
          ? [{ plugin: "InterPodAffinity" as const, weight: weights.affinity, scores: interPod }]
          : []),
      ];
    };
    return {
      *rejections({ row }) {
        if (isClaimInUse())
          yield {
            plugin: "VolumeRestrictions",
            reason: REASON_READ_WRITE_ONCE_POD,
            resolvable: true,
          };
        const spreadReason = spread?.(row);
        if (spreadReason !== undefined)
          yield {
            plugin: "PodTopologySpread",
            reason: spreadReason,
            resolvable: spreadReason !== REASON_NODE_LABEL,
          };
        const affinityReason = affinity?.(row);
        if (affinityReason !== undefined)
          yield {
            plugin: "InterPodAffinity",
            reason: affinityReason,
            resolvable: affinityReason !== REASON_AFFINITY,
          };
      },
      scoresByPlugin,
      encodeBatch() {
        const interPod = affinityTermsOfBatch(info, context, {
          filters: filter.has("InterPodAffinity"),
          scores: weights.affinity > 0,
        });
        const requireAllTopologies = hasConstraints || !!profile.defaultConstraints;
        return {
          terms: [
            ...spreadTerms(pod, hard, soft, requireAllTopologies, domains, pods),
            ...interPod.terms,
          ],
          matchesOwnAffinity: interPod.matchesOwnAffinity,
          requireAllTopologies,
          weights,
        };
      },
      markRejectedRows: spread || affinity || pvcUserCounts.length > 0 ? mask : undefined,
      hasScores,
    };
  }
}
