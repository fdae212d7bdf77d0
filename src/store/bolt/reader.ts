// Reads a bbolt file page by page, in order of the keys. Each page's ID, type and bounds are
// validated. bbolt has no checksums for key-value data, so a corrupted value is not detected.
import { CorruptFile, viewOf } from "../wal/format.ts";
import {
  BRANCH_ELEMENT_SIZE,
  BUCKET_FLAG,
  BUCKET_HEADER_SIZE,
  decodeMeta,
  getUint64,
  LEAF_ELEMENT_SIZE,
  type Meta,
  PAGE_HEADER_SIZE,
  PAGE_SIZE,
  Page,
} from "./format.ts";

export interface PageSource {
  /** Used in error messages. */
  readonly name: string;
  /** Bytes. */
  readonly size: number;
  /** Returns fewer bytes only at the end of the file. The result must not be reused. */
  read(at: number, length: number): Uint8Array;
}

export interface BoltPair {
  /** Views of the page's bytes. */
  key: Uint8Array;
  value: Uint8Array;
}

/** No valid tree is deeper. */
const MAX_DEPTH = 64;
/** The page sizes to try if the first meta page is unreadable. */
const pageSizes = [4096, 8192, 16384, 32768, 65536];

interface Node {
  bytes: Uint8Array;
  /** Offset in the file. */
  at: number;
}

export class BoltReader {
  readonly #source: PageSource;
  readonly meta: Meta;

  /** @throws CorruptFile */
  constructor(source: PageSource) {
    this.#source = source;
    this.meta = this.#meta();
  }

  /** The names of the buckets, in order. Throws CorruptFile. */
  *buckets(): Generator<string> {
    for (const { key, value, flags } of this.#walk(this.#page(this.meta.root), 0)) {
      if (flags & BUCKET_FLAG) yield Buffer.from(key).toString("latin1");
      else
        throw this.#corrupt(
          this.meta.root * this.meta.pageSize,
          `a pair outside of buckets (${value.length} bytes)`,
        );
    }
  }

  /**
   * The pairs of a bucket in order of their keys; none if there is no such bucket. Throws
   * CorruptFile.
   */
  *pairs(bucket: string): Generator<BoltPair> {
    for (const { key, value, flags } of this.#walk(this.#page(this.meta.root), 0)) {
      if (!(flags & BUCKET_FLAG) || Buffer.from(key).toString("latin1") !== bucket) continue;
      yield* this.#bucket(value);
      return;
    }
  }

  *#bucket(header: Uint8Array): Generator<BoltPair> {
    if (header.length < BUCKET_HEADER_SIZE)
      throw this.#corrupt(0, "a bucket's header is cut short");
    const root = getUint64(viewOf(header), 0);
    const node =
      root === 0 ? { bytes: header.subarray(BUCKET_HEADER_SIZE), at: 0 } : this.#page(root);
    let previousKey: Uint8Array | undefined;
    for (const pair of this.#walk(node, 0)) {
      if (pair.flags & BUCKET_FLAG) throw this.#corrupt(node.at, "a bucket inside a bucket");
      if (previousKey && Buffer.compare(previousKey, pair.key) >= 0)
        throw this.#corrupt(pair.at, "keys out of order");
      previousKey = pair.key;
      yield pair;
    }
  }

  /**
   * @param remaining a budget of pages, which ends the walk of a corrupt tree that references pages
   *   repeatedly
   */
  *#walk(
    node: Node,
    depth: number,
    remaining = { pages: this.meta.pages },
  ): Generator<BoltPair & { flags: number; at: number }> {
    const { bytes, at } = node;
    if (bytes.length < PAGE_HEADER_SIZE) throw this.#corrupt(at, "a page is cut short");
    const view = viewOf(bytes);
    const kind = view.getUint16(8, true);
    const count = view.getUint16(10, true);
    const slice = (from: number, length: number, element: number) => {
      if (from + length > bytes.length)
        throw this.#corrupt(at + element, "an element reaches beyond its page");
      return bytes.subarray(from, from + length);
    };
    if (PAGE_HEADER_SIZE + count * LEAF_ELEMENT_SIZE > bytes.length)
      throw this.#corrupt(at, `a page with ${count} elements`);
    if (kind === Page.leaf) {
      for (let i = 0; i < count; i++) {
        const e = PAGE_HEADER_SIZE + i * LEAF_ELEMENT_SIZE;
        const keyAt = e + view.getUint32(e + 4, true);
        const keySize = view.getUint32(e + 8, true);
        const key = slice(keyAt, keySize, e);
        yield {
          key,
          value: slice(keyAt + keySize, view.getUint32(e + 12, true), e),
          flags: view.getUint32(e, true),
          at: at + e,
        };
      }
    } else if (kind === Page.branch) {
      if (depth === MAX_DEPTH) throw this.#corrupt(at, "the tree is too deep");
      for (let i = 0; i < count; i++) {
        if (remaining.pages-- === 0)
          throw this.#corrupt(at, "a tree with a page in several places");
        yield* this.#walk(
          this.#page(getUint64(view, PAGE_HEADER_SIZE + i * BRANCH_ELEMENT_SIZE + 8)),
          depth + 1,
          remaining,
        );
      }
    } else
      throw this.#corrupt(
        at,
        `a page of kind 0x${kind.toString(16)} where a branch or leaf should be`,
      );
  }

  #page(id: number): Node {
    const { pageSize, pages } = this.meta;
    const at = id * pageSize;
    if (id < 2 || id >= pages)
      throw this.#corrupt(Math.min(at, this.#source.size), `a reference to page ${id} of ${pages}`);
    let bytes = this.#read(at, pageSize);
    const view = viewOf(bytes);
    if (getUint64(view, 0) !== id)
      throw this.#corrupt(at, `page ${id} says it is page ${getUint64(view, 0)}`);
    const overflow = view.getUint32(12, true);
    if (id + overflow >= pages)
      throw this.#corrupt(at, `page ${id} overflows into ${overflow} pages`);
    if (overflow > 0) bytes = this.#read(at, (overflow + 1) * pageSize);
    return { bytes, at };
  }

  #read(at: number, length: number): Uint8Array {
    const bytes = this.#source.read(at, length);
    if (bytes.length < length) throw this.#corrupt(at, "the file ends early");
    return bytes;
  }

  /** Returns the valid meta page with the higher transaction ID. */
  #meta(): Meta {
    const first = decodeMeta(this.#source.read(0, PAGE_SIZE));
    const sizes = typeof first === "string" ? pageSizes : [first.pageSize];
    const second = sizes
      .map((size) => decodeMeta(this.#source.read(size, PAGE_SIZE)))
      .find((m) => typeof m !== "string");
    const found = [first, second]
      .filter((m) => typeof m === "object")
      .sort((a, b) => Number(b.transaction - a.transaction))[0];
    if (!found) throw this.#corrupt(0, first as string);
    const { pageSize, pages } = found;
    if (pageSize < 512 || pageSize & (pageSize - 1))
      throw this.#corrupt(PAGE_HEADER_SIZE, `pages of ${pageSize} bytes`);
    if (pages * pageSize > this.#source.size)
      throw this.#corrupt(this.#source.size, `the file ends before page ${pages}`);
    return found;
  }

  #corrupt(offset: number, what: string): CorruptFile {
    return new CorruptFile(this.#source.name, offset, what);
  }
}
