// Writes a bbolt file sequentially. The meta pages come first and point to the root, so the page
// layout is computed in advance from the pairs' sizes. Only that layout is kept in memory.
import {
  BRANCH_ELEMENT_SIZE,
  BUCKET_FLAG,
  BUCKET_HEADER_SIZE,
  LEAF_ELEMENT_SIZE,
  MAX_ELEMENTS,
  PAGE_HEADER_SIZE,
  PAGE_SIZE,
  Page,
  putMeta,
  putPageHeader,
  putUint64,
} from "./format.ts";

/**
 * A bucket's pairs, sorted by unique, non-empty keys. They are read more than once, and must not
 * change.
 */
export interface Pairs {
  readonly count: number;
  keySize(i: number): number;
  valueSize(i: number): number;
  putKey(i: number, into: Uint8Array, at: number): void;
  putValue(i: number, into: Uint8Array, at: number): void;
}

export interface BucketSource {
  readonly name: string;
  readonly pairs: Pairs;
}

export class ArrayPairs implements Pairs {
  readonly #pairs: readonly (readonly [key: Uint8Array, value: Uint8Array])[];
  constructor(pairs: Iterable<readonly [key: Uint8Array, value: Uint8Array]>) {
    this.#pairs = [...pairs].sort(([a], [b]) => Buffer.compare(a, b));
  }
  get count(): number {
    return this.#pairs.length;
  }
  keySize(i: number): number {
    return this.#pairs[i]![0].length;
  }
  valueSize(i: number): number {
    return this.#pairs[i]![1].length;
  }
  putKey(i: number, into: Uint8Array, at: number): void {
    into.set(this.#pairs[i]![0], at);
  }
  putValue(i: number, into: Uint8Array, at: number): void {
    into.set(this.#pairs[i]![1], at);
  }
}

/** The nodes at one level of a tree. */
interface Level {
  /**
   * The index of each node's first element (a key-value pair in a leaf, a child node in a branch),
   * followed by the element count.
   */
  readonly starts: number[];
  /** The index of the first key-value pair in each node's subtree. */
  readonly firstPairs: number[];
  /** The first page number of each node, followed by the next free page number. */
  readonly pages: number[];
}

interface Tree {
  readonly pairs: Pairs;
  /** From the leaves up. */
  readonly levels: Level[];
  readonly flags: number;
}

/** Page numbers. Two meta pages and an empty freelist precede the first bucket. */
const FREELIST_PAGE = 2;
const FIRST_DATA_PAGE = 3;
const ELEMENTS_PER_YIELD = 4096;
const CHUNK = 64 * 1024;

export interface BoltFile {
  /** Bytes of the whole file: a multiple of 4096. */
  readonly size: number;
  /**
   * Yields the file in chunks of 64 KiB, or more for a page with overflow. Each chunk is
   * overwritten by the next.
   */
  chunks(): Generator<Uint8Array>;
}

/** Computes a file's layout. It yields regularly. */
export function* layOutBoltFile(buckets: readonly BucketSource[]): Generator<void, BoltFile> {
  const trees: Tree[] = [];
  let next = FIRST_DATA_PAGE;
  for (const { pairs } of buckets) {
    const tree = yield* layOut(pairs, 0, next);
    next = nextPage(tree);
    trees.push(tree);
  }
  const names = buckets.map(({ name }, i): [Uint8Array, Uint8Array] => [
    new TextEncoder().encode(name),
    bucketHeader(rootOf(trees[i]!)),
  ]);
  const root = yield* layOut(new ArrayPairs(names), BUCKET_FLAG, next);
  const pages = nextPage(root);
  trees.push(root);
  return { size: pages * PAGE_SIZE, chunks: () => chunksOf(trees, rootOf(root), pages) };
}

const rootOf = (tree: Tree) => tree.levels.at(-1)!.pages[0]!;
const nextPage = (tree: Tree) => tree.levels.at(-1)!.pages.at(-1)!;

function bucketHeader(root: number): Uint8Array {
  const bytes = new Uint8Array(BUCKET_HEADER_SIZE);
  putUint64(new DataView(bytes.buffer), 0, root);
  return bytes;
}

/**
 * Packs elements into pages. An oversized element gets its own node. The last level's `pages` ends
 * with the next free page.
 */
function* layOut(pairs: Pairs, flags: number, firstPage: number): Generator<void, Tree> {
  const levels: Level[] = [];
  let page = firstPage;
  let count = pairs.count;
  let elementSize = (i: number) => LEAF_ELEMENT_SIZE + pairs.keySize(i) + pairs.valueSize(i);
  for (;;) {
    const below = levels.at(-1);
    const starts: number[] = [0];
    let used = PAGE_HEADER_SIZE;
    const sizes: number[] = [];
    for (let i = 0; i < count; i++) {
      const size = elementSize(i);
      const inPage = i - starts.at(-1)!;
      if (inPage > 0 && (used + size > PAGE_SIZE || inPage === MAX_ELEMENTS)) {
        starts.push(i);
        sizes.push(used);
        used = PAGE_HEADER_SIZE;
      }
      used += size;
      if (i % ELEMENTS_PER_YIELD === ELEMENTS_PER_YIELD - 1) yield;
    }
    sizes.push(used);
    // A branch has two children at least.
    if (below && starts.length > 1 && count - starts.at(-1)! === 1) {
      const moved = elementSize(--starts[starts.length - 1]!);
      sizes[sizes.length - 2]! -= moved;
      sizes[sizes.length - 1]! += moved;
    }
    const pages = sizes.map((bytes) => {
      const at = page;
      page += Math.ceil(bytes / PAGE_SIZE);
      return at;
    });
    pages.push(page);
    const firstPairs = below ? starts.map((s) => below.firstPairs[s]!) : starts.slice();
    levels.push({ starts: [...starts, count], firstPairs, pages });
    if (starts.length === 1) return { pairs, levels, flags };
    count = starts.length;
    elementSize = (i) => BRANCH_ELEMENT_SIZE + pairs.keySize(firstPairs[i]!);
  }
}

function* chunksOf(trees: readonly Tree[], root: number, pages: number): Generator<Uint8Array> {
  const shared = new Uint8Array(CHUNK);
  let chunk = shared;
  const view = new DataView(chunk.buffer);
  for (const id of [0, 1]) {
    // The first meta page is the current one, so bbolt's next write goes to the second.
    putMeta(view, id * PAGE_SIZE, id, {
      pageSize: PAGE_SIZE,
      root,
      freelist: FREELIST_PAGE,
      pages,
      transaction: BigInt(2 - id),
    });
  }
  putPageHeader(view, FREELIST_PAGE * PAGE_SIZE, FREELIST_PAGE, Page.freelist, 0, 0);
  let used = FIRST_DATA_PAGE * PAGE_SIZE;
  for (const tree of trees) {
    for (const [height, level] of tree.levels.entries()) {
      for (let node = 0; node + 1 < level.pages.length; node++) {
        const size = (level.pages[node + 1]! - level.pages[node]!) * PAGE_SIZE;
        if (used + size > chunk.length) {
          if (used > 0) yield chunk.subarray(0, used);
          chunk = size > CHUNK ? new Uint8Array(size) : shared.fill(0);
          used = 0;
        }
        putNode(tree, height, node, chunk.subarray(used, used + size));
        used += size;
      }
    }
  }
  yield chunk.subarray(0, used);
}

function putNode(tree: Tree, height: number, node: number, bytes: Uint8Array): void {
  const { pairs, flags } = tree;
  const level = tree.levels[height]!;
  const below = tree.levels[height - 1];
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const start = level.starts[node]!;
  const count = level.starts[node + 1]! - start;
  putPageHeader(
    view,
    0,
    level.pages[node]!,
    below ? Page.branch : Page.leaf,
    count,
    bytes.length / PAGE_SIZE - 1,
  );
  let data = PAGE_HEADER_SIZE + count * (below ? BRANCH_ELEMENT_SIZE : LEAF_ELEMENT_SIZE);
  for (let k = 0; k < count; k++) {
    const i = below ? below.firstPairs[start + k]! : start + k;
    const keySize = pairs.keySize(i);
    const at = PAGE_HEADER_SIZE + k * (below ? BRANCH_ELEMENT_SIZE : LEAF_ELEMENT_SIZE);
    if (below) {
      view.setUint32(at, data - at, true);
      view.setUint32(at + 4, keySize, true);
      putUint64(view, at + 8, below.pages[start + k]!);
    } else {
      view.setUint32(at, flags, true);
      view.setUint32(at + 4, data - at, true);
      view.setUint32(at + 8, keySize, true);
      view.setUint32(at + 12, pairs.valueSize(i), true);
    }
    pairs.putKey(i, bytes, data);
    data += keySize;
    if (below) continue;
    pairs.putValue(i, bytes, data);
    data += pairs.valueSize(i);
  }
}
