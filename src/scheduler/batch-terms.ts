// The affinity and spread terms of a batch of identical pods, encoded for the WebAssembly scheduling kernel.
// The kernel updates the per-domain pod counts as it places each pod.
import type { Scope } from "./pod-counts.ts";

/** `domains` maps a node row to its topology domain, and `counts` is indexed by domain. See TERM_* in wasm/scheduler/layout.ts. */
export interface BatchTerm {
  kind: number;
  domains: Int32Array;
  counts: Int32Array;
  /** For each row, the domain whose count a placed pod increases. Undefined if the batch's pods do not match the term. */
  adds: Int32Array | undefined;
  value: number;
  /** The domains over which the minimum count is taken. */
  list?: readonly number[];
  size: number;
}

export interface BatchTopology {
  terms: readonly BatchTerm[];
  /** Whether the pods match their own affinity terms, which exempts the first pod from these terms if no other pod matches. */
  mayBeFirst: boolean;
  requireAllTopologies: boolean;
  weights: { spread: number; affinity: number };
}

/** Builds a term over all domains of `scope`. `adds` is whether the batch's own pods match it. */
export const termOf = (kind: number, scope: Scope, counts: Int32Array, adds: boolean, value = 0): BatchTerm => ({
  kind,
  domains: scope.domainOf,
  counts,
  adds: adds ? scope.domainOf : undefined,
  value,
  size: scope.size,
});
