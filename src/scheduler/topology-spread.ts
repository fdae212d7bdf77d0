// The PodTopologySpread plugin: filters and scores nodes by how evenly matching pods are spread
// over domains.

import {
  TERM_SOFT_SPREAD,
  TERM_SOFT_SPREAD_ROWS,
  TERM_SPREAD,
} from "../../wasm/scheduler/layout.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { labelMatcher } from "../api/rules/label-matcher.ts";
import {
  matchesNodeSelectorAndAffinity,
  requiredAffinityCacheKey,
} from "../api/rules/node-affinity.ts";
import { labelOf } from "../api/rules/selectors.ts";
import { findUntoleratedTaint } from "../api/rules/taints.ts";
import { type BatchTerm, newBatchTerm } from "./batch-terms.ts";
import type { Domains } from "./domains.ts";
import type { PodCount, PodCounts, TopologyScope } from "./pod-counts.ts";
import { type SpreadConstraint, spreadMatcher } from "./spread-constraints.ts";

const HOST = "kubernetes.io/hostname";

export const REASON_CONSTRAINTS = "node(s) didn't match pod topology spread constraints";
export const REASON_NODE_LABEL = `${REASON_CONSTRAINTS} (missing required label)`;

/**
 * Returns the nodes that are eligible for a constraint's skew calculation. A node must have every
 * label in `keys`.
 */
function scopeOf(
  c: SpreadConstraint,
  pod: coreV1.Pod,
  keys: readonly string[],
  domains: Domains,
): TopologyScope {
  const affinity = c.honorsAffinity ? requiredAffinityCacheKey(pod.spec) : undefined;
  const tolerations = c.honorsTaints ? (pod.spec.tolerations ?? []) : undefined;
  return domains.forMatchingNodes(
    c.topologyKey,
    JSON.stringify([keys, affinity, tolerations]),
    (node) =>
      keys.every((key) => labelOf(node.metadata.labels, key) !== undefined) &&
      (affinity === undefined || matchesNodeSelectorAndAffinity(pod.spec, node)) &&
      (tolerations === undefined || !findUntoleratedTaint(node.spec?.taints ?? [], tolerations)),
  );
}

const keysOf = (constraints: readonly SpreadConstraint[]) => constraints.map((c) => c.topologyKey);

/** The minimum count over the domains, cached until the counts change. */
function minMatchNum(count: PodCount, scope: TopologyScope, minDomains: number): () => number {
  const counts = count.perDomain(scope);
  if (scope.nonEmptyDomains.length < minDomains) return () => 0;
  let version = -1;
  let min = 0;
  return () => {
    if (version === count.version) return min;
    version = count.version;
    min = Number.POSITIVE_INFINITY;
    for (const domain of scope.nonEmptyDomains) if (counts[domain]! < min) min = counts[domain]!;
    return min;
  };
}

/**
 * Returns a filter for the DoNotSchedule constraints, which gives the reason for rejecting a row.
 * It reads live counts.
 */
export function spreadFilter(
  pod: coreV1.Pod,
  constraints: readonly SpreadConstraint[],
  domains: Domains,
  pods: PodCounts,
): (row: number) => string | undefined {
  const keys = keysOf(constraints);
  const checks = constraints.map((c) => {
    const scope = scopeOf(c, pod, keys, domains);
    const count = pods.countMatching(spreadMatcher(pod.metadata.namespace!, c.selector));
    const selfMatch = labelMatcher(c.selector)(pod.metadata.labels) ? 1 : 0;
    return {
      domainOf: domains.forAllNodes(c.topologyKey).domainOf,
      counts: count.perDomain(scope),
      min: minMatchNum(count, scope, c.minDomains),
      allowedSkew: c.maxSkew - selfMatch,
    };
  });
  return (row) => {
    for (const { domainOf, counts, min, allowedSkew } of checks) {
      const domain = domainOf[row]!;
      if (domain < 0) return REASON_NODE_LABEL;
      if (counts[domain]! - min() > allowedSkew) return REASON_CONSTRAINTS;
    }
    return undefined;
  };
}

/**
 * Counts the distinct topology domains of the nodes in `rows`. All nodes without the topology label
 * form one additional domain.
 */
function countDomains(rows: Int32Array, { domainOf, size }: TopologyScope): number {
  const seen = new Uint8Array(size + 1);
  let found = 0;
  for (let i = 0; i < rows.length; i++) {
    const domain = domainOf[rows[i]!]! + 1;
    if (seen[domain] === 0) {
      seen[domain] = 1;
      found++;
    }
  }
  return found;
}

/**
 * Scores each of `rows` from 0 to 100 by the ScheduleAnyway constraints. With
 * `requireAllTopologies`, a node that lacks a topology key scores 0.
 */
export function spreadScores(
  pod: coreV1.Pod,
  constraints: readonly SpreadConstraint[],
  requireAllTopologies: boolean,
  domains: Domains,
  pods: PodCounts,
  rows: Int32Array,
): Int32Array {
  const keys = requireAllTopologies ? keysOf(constraints) : [];
  const all = constraints.map((c) => domains.forAllNodes(c.topologyKey));
  const hasAllTopologyKeys = (row: number) => all.every(({ domainOf }) => domainOf[row]! >= 0);
  const scoredRows = requireAllTopologies ? rows.filter(hasAllTopologyKeys) : rows;
  const raw = new Float64Array(scoredRows.length);
  for (const [i, c] of constraints.entries()) {
    const scope = all[i]!;
    const { domainOf } = scope;
    const count = pods.countMatching(spreadMatcher(pod.metadata.namespace!, c.selector));
    const perHost = c.topologyKey === HOST;
    const counts = perHost ? count.perNode : count.perDomain(scopeOf(c, pod, keys, domains));
    // A topology with many domains has few pods in each, so it gets a larger weight.
    const weight = Math.log((perHost ? scoredRows.length : countDomains(scoredRows, scope)) + 2);
    const floor = c.maxSkew - 1;
    for (let at = 0; at < scoredRows.length; at++) {
      const row = scoredRows[at]!;
      const domain = domainOf[row]!;
      if (domain >= 0) raw[at]! += (counts[perHost ? row : domain] ?? 0) * weight + floor;
    }
  }
  let min = Number.POSITIVE_INFINITY;
  let max = 0;
  for (let at = 0; at < raw.length; at++) {
    const score = Math.round(raw[at]!);
    raw[at] = score;
    if (score < min) min = score;
    if (score > max) max = score;
  }
  const scores = new Int32Array(rows.length);
  for (let i = 0, at = 0; i < rows.length; i++) {
    if (scoredRows[at] !== rows[i]) continue;
    scores[i] = max === 0 ? 100 : Math.floor((100 * (max + min - raw[at]!)) / max);
    at++;
  }
  return scores;
}

/** Encodes the constraints for the kernel to schedule a batch of pods equivalent to `pod`. */
export function spreadTerms(
  pod: coreV1.Pod,
  hard: readonly SpreadConstraint[],
  soft: readonly SpreadConstraint[],
  requireAllTopologies: boolean,
  domains: Domains,
  pods: PodCounts,
): BatchTerm[] {
  const stateFor = (c: SpreadConstraint, keys: readonly string[]) => {
    const matcher = spreadMatcher(pod.metadata.namespace!, c.selector);
    return {
      count: pods.countMatching(matcher),
      scope: scopeOf(c, pod, keys, domains),
      matchesSelf: matcher.matches(pod),
      all: domains.forAllNodes(c.topologyKey),
    };
  };
  const hardKeys = keysOf(hard);
  const softKeys = requireAllTopologies ? keysOf(soft) : [];
  return [
    ...hard.map((c): BatchTerm => {
      const { count, scope, matchesSelf, all } = stateFor(c, hardKeys);
      const selfMatch = labelMatcher(c.selector)(pod.metadata.labels) ? 1 : 0;
      const eligibleDomains =
        scope.nonEmptyDomains.length < c.minDomains ? [] : scope.nonEmptyDomains;
      const term = newBatchTerm(
        TERM_SPREAD,
        all,
        count.perDomain(scope),
        matchesSelf,
        c.maxSkew - selfMatch,
      );
      return {
        ...term,
        domainToIncrement: matchesSelf ? scope.domainOf : undefined,
        eligibleDomains,
      };
    }),
    ...soft.map((c): BatchTerm => {
      const { count, scope, matchesSelf, all } = stateFor(c, softKeys);
      const term = newBatchTerm(
        TERM_SOFT_SPREAD,
        all,
        count.perDomain(scope),
        matchesSelf,
        c.maxSkew - 1,
      );
      if (c.topologyKey !== HOST)
        return { ...term, domainToIncrement: matchesSelf ? scope.domainOf : undefined };
      const rows = all.domainOf.length;
      const counts = new Int32Array(rows);
      counts.set(count.perNode.subarray(0, rows));
      const domainOf = new Int32Array(rows);
      for (let row = 0; row < rows; row++) domainOf[row] = all.domainOf[row]! < 0 ? -1 : row;
      return {
        ...term,
        kind: TERM_SOFT_SPREAD_ROWS,
        domains: domainOf,
        counts,
        domainToIncrement: matchesSelf ? domainOf : undefined,
        domainCount: rows,
      };
    }),
  ];
}
