// A peer's Adj-RIB-Out: the attribute ID for each prefix, or for each path with ADD-PATH. The table
// is allocated in pages on demand, because few prefixes are advertised to most peers.
import { nonZeroIndexes } from "./non-zero.ts";
import type { Prefixes } from "./prefixes.ts";
import type { SharedAttributes } from "./shared-attributes.ts";

const PAGE = 1024;

/** Maps path IDs to attribute IDs. */
export type AdvertisedPaths = ReadonlyMap<number, number>;

export class AdjRibOut {
  readonly #prefixes: Prefixes;
  readonly #attributes: SharedAttributes;
  readonly #pages: (Uint32Array | undefined)[] = [];
  /** Used instead of the pages with ADD-PATH. */
  readonly #paths = new Map<number, AdvertisedPaths>();
  #count = 0;

  constructor(prefixes: Prefixes, attributes: SharedAttributes) {
    this.#prefixes = prefixes;
    this.#attributes = attributes;
  }

  /** The number of advertised routes. */
  get count(): number {
    return this.#count;
  }

  /** Returns the advertised attribute ID, or 0. */
  get(prefix: number): number {
    return this.#pages[Math.floor(prefix / PAGE)]?.[prefix % PAGE] ?? 0;
  }

  set(prefix: number, attributes: number): void {
    const at = Math.floor(prefix / PAGE);
    this.#pages[at] ??= new Uint32Array(PAGE);
    const page = this.#pages[at];
    const before = page[prefix % PAGE]!;
    page[prefix % PAGE] = attributes;
    if (attributes !== 0) this.#attributes.retain(attributes);
    this.#attributes.release(before);
    this.#count += (attributes === 0 ? 0 : 1) - (before === 0 ? 0 : 1);
    this.#updatePrefixRef(prefix, before !== 0, attributes !== 0);
  }

  getPaths(prefix: number): AdvertisedPaths {
    return this.#paths.get(prefix) ?? empty;
  }

  setPaths(prefix: number, paths: AdvertisedPaths): void {
    const before = this.getPaths(prefix);
    for (const attributes of paths.values()) this.#attributes.retain(attributes);
    for (const attributes of before.values()) this.#attributes.release(attributes);
    if (paths.size === 0) this.#paths.delete(prefix);
    else this.#paths.set(prefix, paths);
    this.#count += paths.size - before.size;
    this.#updatePrefixRef(prefix, before.size > 0, paths.size > 0);
  }

  /**
   * Holds a reference to a prefix while it is advertised, so that its ID is not reused before the
   * withdrawal.
   */
  #updatePrefixRef(prefix: number, had: boolean, has: boolean): void {
    if (has && !had) this.#prefixes.retain(prefix);
    if (had && !has) this.#prefixes.release(prefix);
  }

  *prefixes(): Generator<number> {
    for (const [at, page] of this.#pages.entries())
      if (page) for (const i of nonZeroIndexes(page)) yield at * PAGE + i;
    yield* [...this.#paths.keys()];
  }

  /**
   * Sets every advertised route's attributes to a sentinel, so that the route differs from the
   * Loc-RIB and is sent again.
   */
  invalidate(): void {
    const { sentinelId } = this.#attributes;
    for (const prefix of this.prefixes()) {
      if (this.get(prefix) !== 0) this.set(prefix, sentinelId);
      else
        this.setPaths(
          prefix,
          new Map([...this.getPaths(prefix).keys()].map((path) => [path, sentinelId])),
        );
    }
  }

  clear(): void {
    for (const prefix of this.prefixes()) {
      if (this.get(prefix) !== 0) this.set(prefix, 0);
      else this.setPaths(prefix, empty);
    }
    this.#pages.length = 0;
  }
}

const empty: AdvertisedPaths = new Map();
