// Assigns a numeric ID to each topology domain, such as a zone, and maps each node's row in the
// node table to its domain ID.

import type * as coreV1 from "../api/gen/core/v1.ts";
import { labelOf } from "../api/rules/selectors.ts";
import type { Cache } from "./cache.ts";
import type { TopologyScope } from "./pod-counts.ts";

const MAX_CACHED_SCOPES = 256;

export class Domains {
  readonly #cache: Cache;
  #generation = -1;
  #labelGeneration = -1;
  readonly #unfilteredScopes = new Map<string, TopologyScope>();
  readonly #filteredScopes = new Map<string, TopologyScope>();

  constructor(cache: Cache) {
    this.#cache = cache;
  }

  /**
   * Call this before evaluating a pod. It drops the cached scopes and counts if nodes have changed.
   */
  refresh(): void {
    const { generation, labelGeneration } = this.#cache;
    const isFull = this.#unfilteredScopes.size + this.#filteredScopes.size > MAX_CACHED_SCOPES;
    if (this.#generation === generation && !isFull) return;
    // A node that is lost or returns changes only its taints.
    if (this.#labelGeneration !== labelGeneration || isFull) this.#unfilteredScopes.clear();
    this.#generation = generation;
    this.#labelGeneration = labelGeneration;
    this.#filteredScopes.clear();
    this.#cache.counts.clearDomainCounts();
  }

  /** Returns the domains of all nodes that have the label `topologyKey`. */
  forAllNodes(topologyKey: string): TopologyScope {
    let scope = this.#unfilteredScopes.get(topologyKey);
    if (!scope) {
      const domainOf = new Int32Array(this.#cache.columns.rows).fill(-1);
      const ids = new Map<string, number>();
      for (const { row, node } of this.#cache.nodes()) {
        const value = labelOf(node?.metadata.labels, topologyKey);
        if (value === undefined) continue;
        const id = ids.get(value) ?? ids.size;
        ids.set(value, id);
        domainOf[row] = id;
      }
      scope = { domainOf, size: ids.size, nonEmptyDomains: [...ids.values()] };
      this.#unfilteredScopes.set(topologyKey, scope);
    }
    return scope;
  }

  /**
   * Like `forAllNodes`, with the same domain IDs, but only for nodes that satisfy `includes`. `key`
   * is the predicate's cache key.
   */
  forMatchingNodes(
    topologyKey: string,
    key: string,
    includes: (node: coreV1.Node) => boolean,
  ): TopologyScope {
    const name = JSON.stringify([topologyKey, key]);
    let scope = this.#filteredScopes.get(name);
    if (!scope) {
      const all = this.forAllNodes(topologyKey);
      const domainOf = all.domainOf.slice();
      const present = new Set<number>();
      for (const { row, node } of this.#cache.nodes()) {
        if (domainOf[row]! < 0) continue;
        if (node && includes(node)) present.add(domainOf[row]!);
        else domainOf[row] = -1;
      }
      scope = { domainOf, size: all.size, nonEmptyDomains: [...present] };
      this.#filteredScopes.set(name, scope);
    }
    return scope;
  }
}
