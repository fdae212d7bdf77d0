// The InterPodAffinity plugin: filters and scores nodes by pod affinity and anti-affinity.

import { TERM_AFFINITY, TERM_ANTI_AFFINITY, TERM_PREFERRED } from "../../wasm/scheduler/layout.ts";
import type { Labels } from "../api/rules/selectors.ts";
import { type AffinityTerm, type ExistingPodTerm, termMatches } from "./affinity-terms.ts";
import { type BatchTerm, newBatchTerm } from "./batch-terms.ts";
import type { Domains } from "./domains.ts";
import { PodCount, type PodCounts } from "./pod-counts.ts";
import type { PodInfo } from "./pod-info.ts";

export const REASON_AFFINITY = "node(s) didn't match pod affinity rules";
export const REASON_ANTI_AFFINITY = "node(s) didn't match pod anti-affinity rules";
export const REASON_EXISTING_ANTI_AFFINITY =
  "node(s) didn't satisfy existing pods anti-affinity rules";

/** Looks up namespace labels, for affinity terms that have a namespaceSelector. */
export interface NamespaceLabels {
  labelsOf(namespace: string): Labels;
  /** Increases whenever a namespace's labels change. */
  readonly generation: number;
}

interface AffinityContext {
  domains: Domains;
  pods: PodCounts;
  namespaces: NamespaceLabels;
}

/** Counts the pods that match all the terms. */
function countMatching(
  terms: readonly AffinityTerm[],
  { pods, namespaces }: AffinityContext,
  excludesNominated = false,
): PodCount {
  // The matches of a namespaceSelector change with the namespaces' labels.
  const byLabels = terms.some((t) => t.matchesNamespaceLabels && !t.matchesAllNamespaces);
  const [first] = terms;
  return pods.countMatching({
    key: JSON.stringify([
      "affinity",
      excludesNominated,
      byLabels && namespaces.generation,
      ...terms.map((t) => t.key),
    ]),
    namespace:
      first && !first.matchesNamespaceLabels && first.namespaces.size === 1
        ? [...first.namespaces][0]
        : undefined,
    selector: first?.selector,
    matches: (pod) => {
      const labels = byLabels ? namespaces.labelsOf(pod.metadata.namespace!) : undefined;
      return terms.every((t) => termMatches(t, pod, labels));
    },
    excludesNominated,
  });
}

/**
 * Returns a filter that gives the reason for rejecting a row, or undefined if no term applies. The
 * filter reads live counts.
 */
export function affinityFilter(
  info: PodInfo,
  context: AffinityContext,
): ((row: number) => string | undefined) | undefined {
  const { domains, pods, namespaces } = context;
  const { requiredAffinity = [], requiredAntiAffinity = [] } = info.affinityTerms ?? {};
  const labels = namespaces.labelsOf(info.pod.metadata.namespace!);
  const byDomain = (count: PodCount, topologyKey: string) => {
    const scope = domains.forAllNodes(topologyKey);
    return { domainOf: scope.domainOf, counts: count.perDomain(scope) };
  };
  const existingAntiAffinityCounts: ReturnType<typeof byDomain>[] = [];
  for (const { existing, count } of pods.existing)
    if (existing.isRequiredAntiAffinity && termMatches(existing.term, info.pod, labels))
      existingAntiAffinityCounts.push(byDomain(count, existing.term.topologyKey));
  if (
    requiredAffinity.length + requiredAntiAffinity.length + existingAntiAffinityCounts.length ===
    0
  )
    return undefined;

  const matching =
    requiredAffinity.length > 0 ? countMatching(requiredAffinity, context, true) : undefined;
  const affinityCounts = requiredAffinity.map((t) => byDomain(matching!, t.topologyKey));
  const antiAffinityCounts = requiredAntiAffinity.map((t) =>
    byDomain(countMatching([t], context), t.topologyKey),
  );
  // A pod that matches its own affinity terms may go anywhere if no other pod matches them.
  const matchesOwnAffinity = requiredAffinity.every((t) => termMatches(t, info.pod, labels));
  const noPodMatches = () => affinityCounts.every(({ counts }) => counts.every((n) => n === 0));
  const hasMatch = ({ domainOf, counts }: ReturnType<typeof byDomain>, row: number) =>
    domainOf[row]! >= 0 && counts[domainOf[row]!]! > 0;
  // This runs for every node, and plain loops are several times faster here.
  const anyHasMatch = (termCounts: readonly ReturnType<typeof byDomain>[], row: number) => {
    for (let i = 0; i < termCounts.length; i++) if (hasMatch(termCounts[i]!, row)) return true;
    return false;
  };
  let version = -1;
  let first = false;
  return (row) => {
    let podsExist = true;
    for (let i = 0; i < affinityCounts.length; i++) {
      if (affinityCounts[i]!.domainOf[row]! < 0) return REASON_AFFINITY;
      if (!hasMatch(affinityCounts[i]!, row)) podsExist = false;
    }
    if (!podsExist) {
      if (matching!.version !== version) {
        version = matching!.version;
        first = matchesOwnAffinity && noPodMatches();
      }
      if (!first) return REASON_AFFINITY;
    }
    if (anyHasMatch(antiAffinityCounts, row)) return REASON_ANTI_AFFINITY;
    return anyHasMatch(existingAntiAffinityCounts, row) ? REASON_EXISTING_ANTI_AFFINITY : undefined;
  };
}

interface Preference {
  count: PodCount;
  topologyKey: string;
  weight: number;
  /** Set if the term belongs to existing pods. */
  existing?: ExistingPodTerm;
}

/** The weighted terms that apply to the pod: its own, and those of existing pods. */
function* preferences(info: PodInfo, context: AffinityContext): Generator<Preference> {
  const { pods, namespaces } = context;
  const labels = namespaces.labelsOf(info.pod.metadata.namespace!);
  const { hardPodAffinityWeight, ignorePreferredTermsOfExistingPods } = info.profile;
  const podTerms = info.affinityTerms?.preferred ?? [];
  if (ignorePreferredTermsOfExistingPods && podTerms.length === 0) return;
  for (const { term, weight } of podTerms)
    yield { count: countMatching([term], context), topologyKey: term.topologyKey, weight };
  for (const { existing, count } of pods.existing) {
    const weight = existing.isRequiredAffinity ? hardPodAffinityWeight : existing.weight;
    if (weight !== 0 && count.total > 0 && termMatches(existing.term, info.pod, labels))
      yield { count, topologyKey: existing.term.topologyKey, weight, existing };
  }
}

export const hasPreferences = (info: PodInfo, context: AffinityContext): boolean =>
  !preferences(info, context).next().done;

/**
 * Scores the feasible nodes in `rows` from 0 to 100 by weighted affinity terms. Returns undefined
 * if no term applies.
 */
export function affinityScores(
  info: PodInfo,
  context: AffinityContext,
  rows: Int32Array,
): Int32Array | undefined {
  const byKey = new Map<string, Float64Array>();
  for (const { count, topologyKey, weight } of preferences(info, context)) {
    const scope = context.domains.forAllNodes(topologyKey);
    const sums = byKey.get(topologyKey) ?? new Float64Array(scope.size);
    byKey.set(topologyKey, sums);
    const counts = count.perDomain(scope);
    for (let domain = 0; domain < sums.length; domain++) sums[domain]! += weight * counts[domain]!;
  }
  if (byKey.size === 0) return undefined;
  const raw = new Float64Array(rows.length);
  for (const [topologyKey, sums] of byKey) {
    const { domainOf } = context.domains.forAllNodes(topologyKey);
    for (let at = 0; at < rows.length; at++) {
      const domain = domainOf[rows[at]!]!;
      if (domain >= 0) raw[at]! += sums[domain]!;
    }
  }
  let min = Number.POSITIVE_INFINITY;
  let max = Number.NEGATIVE_INFINITY;
  for (let at = 0; at < raw.length; at++) {
    if (raw[at]! < min) min = raw[at]!;
    if (raw[at]! > max) max = raw[at]!;
  }
  const scores = new Int32Array(rows.length);
  if (max > min)
    for (let at = 0; at < raw.length; at++)
      scores[at] = Math.floor(100 * ((raw[at]! - min) / (max - min)));
  return scores;
}

/**
 * Encodes affinity terms for the kernel to schedule a batch of equivalent pods, including terms by
 * which these pods match each other.
 */
export function affinityTermsOfBatch(
  info: PodInfo,
  context: AffinityContext,
  { filters, scores }: { filters: boolean; scores: boolean },
): { terms: BatchTerm[]; matchesOwnAffinity: boolean } {
  const { domains, pods, namespaces } = context;
  const {
    requiredAffinity = [],
    requiredAntiAffinity = [],
    asExistingPod: podTerms = [],
  } = info.affinityTerms ?? {};
  const labels = namespaces.labelsOf(info.pod.metadata.namespace!);
  const matchesPod = (term: AffinityTerm) => termMatches(term, info.pod, labels);
  const term = (
    kind: number,
    topologyKey: string,
    count: PodCount,
    selfMatches: boolean,
    value = 0,
  ) => {
    const scope = domains.forAllNodes(topologyKey);
    return newBatchTerm(kind, scope, count.perDomain(scope), selfMatches, value);
  };
  const terms: BatchTerm[] = [];
  const matchesOwnAffinity = requiredAffinity.every(matchesPod);
  if (filters) {
    const matching =
      requiredAffinity.length > 0 ? countMatching(requiredAffinity, context, true) : undefined;
    terms.push(
      ...requiredAffinity.map((t) =>
        term(TERM_AFFINITY, t.topologyKey, matching!, matchesOwnAffinity),
      ),
    );
    terms.push(
      ...requiredAntiAffinity.map((t) =>
        term(TERM_ANTI_AFFINITY, t.topologyKey, countMatching([t], context), matchesPod(t)),
      ),
    );
    // The terms above already cover anti-affinity within the batch.
    for (const { existing, count } of pods.existing)
      if (existing.isRequiredAntiAffinity && matchesPod(existing.term))
        terms.push(term(TERM_ANTI_AFFINITY, existing.term.topologyKey, count, false));
  }
  if (scores) {
    const { hardPodAffinityWeight, ignorePreferredTermsOfExistingPods } = info.profile;
    const added = new Set<string>();
    const podHasTerm = (existing: ExistingPodTerm) => podTerms.some((o) => o.key === existing.key);
    const preferred = info.affinityTerms?.preferred ?? [];
    for (const [i, { count, topologyKey, weight, existing }] of [
      ...preferences(info, context),
    ].entries()) {
      if (existing) added.add(existing.key);
      terms.push(
        term(
          TERM_PREFERRED,
          topologyKey,
          count,
          existing ? podHasTerm(existing) : matchesPod(preferred[i]!.term),
          weight,
        ),
      );
    }
    // Terms that no existing pod has take effect once the batch's first pod is placed.
    for (const existing of ignorePreferredTermsOfExistingPods && preferred.length === 0
      ? []
      : podTerms) {
      const weight = existing.isRequiredAffinity ? hardPodAffinityWeight : existing.weight;
      if (weight !== 0 && !added.has(existing.key) && matchesPod(existing.term))
        terms.push(term(TERM_PREFERRED, existing.term.topologyKey, new PodCount(), true, weight));
    }
  }
  return { terms, matchesOwnAffinity };
}
