// Finds the clients for which a pod's ingress verdicts can differ, without trying each of them.
import { type Family, familyOf } from "../../api/rules/ip.ts";
import type { Graph } from "./graph/graph.ts";
import { LabelIndex } from "./graph/label-index.ts";
import type { EntityMatch } from "./model/types.ts";

export class ClientIndex {
  readonly #addresses: string[] = [];
  readonly #index = new LabelIndex(() => {});
  /** By the keys in the index. An address has a key for each member that is there. */
  readonly #addressOf = new Map<string, string>();

  add(graph: Graph, address: string): void {
    this.#addresses.push(address);
    for (const [i, { labels }] of graph.membersAt(address).entries()) {
      this.#addressOf.set(`${address} ${i}`, address);
      this.#index.set(`${address} ${i}`, labels);
    }
  }

  /**
   * Yields the clients that a selector matches, and one of the rest, which all get the same verdict.
   * @param sources those of the destination's ingress rules
   */
  *candidates(sources: readonly EntityMatch[], destination: string): Generator<string> {
    if (sources.some(({ nets, notNets }) => nets || notNets)) return yield* this.#addresses;
    const family: Family = familyOf(destination);
    const selected = new Set([destination]);
    for (const selector of sources.flatMap(({ selector, notSelector }) => [selector, notSelector]))
      for (const key of selector ? this.#index.addSelector(selector).members : []) {
        selected.add(this.#addressOf.get(key)!);
        yield this.#addressOf.get(key)!;
      }
    const other = this.#addresses.find((each) => !selected.has(each) && familyOf(each) === family);
    if (other) yield other;
  }
}
