// The affinity and spread terms of a batch of identical pods, encoded for the WebAssembly
// scheduling kernel. The kernel updates the per-domain pod counts as it places each pod.
import type { TopologyScope } from "./pod-counts.ts";

/**
 * `domains` maps a node row to its topology domain, and `counts` is indexed by domain. See TERM_*
 * in wasm/scheduler/layout.ts.
 */
export interface BatchTerm {
  kind: number;
  domains: Int32Array;
  counts: Int32Array;
  /**
   * For each row, the domain whose count a placed pod increases. Undefined if the batch's pods do
   * not match the term.
   */
  domainToIncrement: Int32Array | undefined;
  value: number;
  /** The domains over which the minimum count is taken. */
  eligibleDomains?: readonly number[];
  domainCount: number;
}

export interface BatchTopology {
  terms: readonly BatchTerm[];
  /**
   * Whether the pods match their own affinity terms, which exempts the first pod from these terms
   * if no other pod matches.
   */
  matchesOwnAffinity: boolean;
  requireAllTopologies: boolean;
  weights: { spread: number; affinity: number };
}

/**
 * Builds a term over all domains of `scope`. `selfMatches` is whether the batch's own pods match
 * it.
 */
export const newBatchTerm = (
  kind: number,
  scope: TopologyScope,
  counts: Int32Array,
  selfMatches: boolean,
  value = 0,
): BatchTerm => ({
  kind,
  domains: scope.domainOf,
  counts,
  domainToIncrement: selfMatches ? scope.domainOf : undefined,
  value,
  domainCount: scope.size,
});
