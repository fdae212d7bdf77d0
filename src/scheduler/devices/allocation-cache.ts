// Caches each node's allocation result by the claims' specs. Many claims have the same spec, and an
// allocation changes only one node, so most results stay valid.
import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";

/** One result per claim, or the reason why the allocation failed. */
export type NodeAllocation = readonly resource.AllocationResult[] | string;

interface Entry {
  allocation: NodeAllocation;
  /** The sum of the versions of the node's pools when the result was computed. */
  version: number;
}

const MAX_SPECS = 64;

export class AllocationCache {
  #bySpec = new Map<string, WeakMap<core.Node, Entry>>();

  /** The cached results for claims with these specs. */
  resultsForClaims(claims: readonly resource.ResourceClaim[]): WeakMap<core.Node, Entry> {
    const key = stringifyJson(claims.map((c) => c.spec));
    let known = this.#bySpec.get(key);
    if (!known) {
      if (this.#bySpec.size >= MAX_SPECS) this.clear();
      known = new WeakMap();
      this.#bySpec.set(key, known);
    }
    return known;
  }

  /** Call this when DeviceClasses or ResourceSlices change. */
  clear(): void {
    this.#bySpec = new Map();
  }
}
