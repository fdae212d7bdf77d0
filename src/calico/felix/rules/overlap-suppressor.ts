// Incrementally tracks which CIDRs of a set are not contained in a larger CIDR, because nftables
// interval sets reject overlaps.
import { addressBits, type Family, type Network } from "../../../api/rules/ip.ts";
import { networkText } from "./networks.ts";

/** A node of a binary trie: an added network, or a branching point. */
interface Node {
  readonly network: Network;
  /** The address as 32-bit words. */
  readonly words: Int32Array;
  refCount: number;
  /** Indexed by the bit after the prefix. */
  readonly children: [Node | undefined, Node | undefined];
}

function wordsOf({ family, base }: Network): Int32Array {
  if (family === "IPv4") return Int32Array.of(Number(base));
  return Int32Array.from({ length: 4 }, (_, i) =>
    Number(BigInt.asIntN(32, base >> BigInt(96 - 32 * i))),
  );
}

const bitOf = (words: Int32Array, at: number): 0 | 1 =>
  ((words[at >> 5]! >>> (31 - (at & 31))) & 1) as 0 | 1;

/** Returns the length of the common prefix, up to `limit`. */
function commonPrefixLength(a: Int32Array, b: Int32Array, limit: number): number {
  for (let i = 0; i < a.length; i++)
    if (a[i] !== b[i]) return Math.min(limit, 32 * i + Math.clz32(a[i]! ^ b[i]!));
  return limit;
}

export class OverlapSuppressor {
  readonly #family: Family;
  #root: Node;
  /** Maps CIDRs to whether they now belong in the set. */
  #changes = new Map<string, boolean>();

  constructor(family: Family) {
    this.#family = family;
    this.#root = this.#node({ family, base: 0n, prefix: 0 });
  }

  /** Returns the changes since the last call. */
  takeChanges(): ReadonlyMap<string, boolean> {
    const changes = this.#changes;
    this.#changes = new Map();
    return changes;
  }

  /** Replaces one member's networks. Duplicates count once. */
  replace(before: readonly Network[], after: readonly Network[]): void {
    const [old, next] = [this.#byKey(before), this.#byKey(after)];
    for (const [key, network] of next) if (!old.has(key)) this.add(network);
    for (const [key, network] of old) if (!next.has(key)) this.delete(network);
  }

  #byKey(networks: readonly Network[]): Map<number | string, Network> {
    const found = new Map<number | string, Network>();
    for (const network of networks)
      if (network.family === this.#family)
        found.set(
          this.#family === "IPv4"
            ? Number(network.base) * 64 + network.prefix
            : `${network.base}/${network.prefix}`,
          network,
        );
    return found;
  }

  /** Adds a reference to a network. Networks of the other IP family are ignored. */
  add(network: Network): void {
    if (network.family !== this.#family) return;
    const words = wordsOf(network);
    let node = this.#root;
    let covered = false;
    while (node.network.prefix < network.prefix) {
      covered ||= node.refCount > 0;
      node = this.#descend(node, network, words);
    }
    if (node.refCount++ > 0 || covered) return;
    this.#changes.set(networkText(node.network), true);
    for (const child of node.children) this.#recordChanges(child, false);
  }

  /** Releases a reference that add() created. */
  delete(network: Network): void {
    if (network.family !== this.#family) return;
    const words = wordsOf(network);
    const path = [this.#root];
    let covered = false;
    for (let node = this.#root; node.network.prefix < network.prefix; path.push(node)) {
      covered ||= node.refCount > 0;
      node = node.children[bitOf(words, node.network.prefix)]!;
    }
    const last = path.at(-1)!;
    if (--last.refCount > 0) return;
    if (!covered) {
      this.#changes.set(networkText(last.network), false);
      for (const child of last.children) this.#recordChanges(child, true);
    }
    // Remove unreferenced nodes that do not branch.
    for (let i = path.length - 1; i > 0; i--) {
      const { refCount, children, words: nodeWords } = path[i]!;
      if (refCount > 0 || (children[0] && children[1])) return;
      const parent = path[i - 1]!;
      parent.children[bitOf(nodeWords, parent.network.prefix)] = children[0] ?? children[1];
    }
  }

  #node(network: Network, words = wordsOf(network)): Node {
    return { network, words, refCount: 0, children: [undefined, undefined] };
  }

  /** Returns the next node on the path to a network, and creates it if needed. */
  #descend(from: Node, network: Network, words: Int32Array): Node {
    const side = bitOf(words, from.network.prefix);
    const next = from.children[side];
    if (!next) {
      const created = this.#node(network, words);
      from.children[side] = created;
      return created;
    }
    const shared = commonPrefixLength(
      words,
      next.words,
      Math.min(network.prefix, next.network.prefix),
    );
    if (shared === next.network.prefix) return next;
    const host = BigInt(addressBits(this.#family) - shared);
    const created = this.#node({
      family: this.#family,
      base: (network.base >> host) << host,
      prefix: shared,
    });
    created.children[bitOf(next.words, shared)] = next;
    from.children[side] = created;
    return created;
  }

  /** Records a change for the topmost networks of a subtree. */
  #recordChanges(node: Node | undefined, outermost: boolean): void {
    if (!node) return;
    if (node.refCount > 0) this.#changes.set(networkText(node.network), outermost);
    else for (const child of node.children) this.#recordChanges(child, outermost);
  }
}
