// One family's paths, and the selected ones (Loc-RIB). Changes mark their prefixes as dirty, and
// decide() processes each once.
import type { Family } from "../model/family.ts";
import { type Candidate, type Source, selectBestPaths } from "./decision.ts";
import { DirtySet } from "./dirty-set.ts";
import { Paths } from "./paths.ts";
import { growArray, Prefixes } from "./prefixes.ts";
import type { SharedAttributes } from "./shared-attributes.ts";

interface PathCandidate extends Candidate {
  path: number;
}

/** The location of a prefix in a message. */
export interface PrefixBytes {
  bytes: Uint8Array;
  at: number;
  length: number;
}

export class Rib {
  readonly family: Family;
  readonly prefixes: Prefixes;
  readonly paths = new Paths();
  readonly #attributes: SharedAttributes;
  /** Looks up a source by its ID, which is never 0. */
  readonly #sources: (number: number) => Source;
  /** Indexed by prefix ID: the head of the prefix's linked list of paths, and its best path. */
  #first = new Uint32Array(1024);
  #best = new Uint32Array(1024);
  /**
   * Whether the RIB holds a reference to the prefix. announce() takes it, and decide() releases it
   * when no path is left.
   */
  #isRetained = new Uint8Array(1024);
  /** The ECMP paths of prefixes that have several, with the best first. */
  readonly #multipath = new Map<number, readonly number[]>();
  readonly #dirty = new DirtySet();
  /** The number of prefixes with a best path. */
  #selectedCount = 0;

  constructor(
    family: Family,
    seed: number,
    attributes: SharedAttributes,
    sources: (number: number) => Source,
  ) {
    this.family = family;
    this.prefixes = new Prefixes(family, seed);
    this.#attributes = attributes;
    this.#sources = sources;
  }

  get selectedCount(): number {
    return this.#selectedCount;
  }

  /** The best path to a prefix, or 0. */
  bestOf(prefix: number): number {
    return this.#best[prefix] ?? 0;
  }

  /** Returns a prefix's ECMP paths, with the best first. */
  selectedPaths(prefix: number): readonly number[] {
    const best = this.bestOf(prefix);
    return best === 0 ? [] : (this.#multipath.get(prefix) ?? [best]);
  }

  /** Yields all paths to a prefix, including rejected and unreachable ones. */
  *pathsTo(prefix: number): Generator<number> {
    for (let path = this.#first[prefix] ?? 0; path !== 0; path = this.paths.next[path]!) yield path;
  }

  /** Yields the accepted paths with a reachable next hop. */
  *usablePathsTo(prefix: number): Generator<number> {
    for (const path of this.pathsTo(prefix)) if (this.#isUsable(path)) yield path;
  }

  /**
   * Adds or replaces a source's route.
   * @param acceptedAttributes the attribute ID after the import policy, or 0 if it rejected the
   *   route
   * @returns whether the route is new
   */
  announce(
    source: number,
    { bytes, at, length }: PrefixBytes,
    pathId: number,
    received: number,
    accepted: number,
    now: number,
  ): boolean {
    const { paths, prefixes } = this;
    const prefix = prefixes.add(bytes, at, length);
    if (prefix >= this.#first.length) {
      this.#first = growArray(this.#first, this.#first.length * 2);
      this.#best = growArray(this.#best, this.#first.length);
      this.#isRetained = growArray(this.#isRetained, this.#first.length);
    }
    if (this.#isRetained[prefix] === 0) {
      this.#isRetained[prefix] = 1;
      prefixes.retain(prefix);
    }
    let path = this.#find(prefix, source, pathId);
    const isNew = path === 0;
    if (isNew) {
      path = paths.add();
      paths.prefix[path] = prefix;
      paths.next[path] = this.#first[prefix]!;
      this.#first[prefix] = path;
      paths.source[path] = source;
      paths.pathId[path] = pathId;
    } else {
      paths.stale[path] = 0;
      if (
        paths.receivedAttributes[path] === received &&
        paths.acceptedAttributes[path] === accepted
      )
        return false;
    }
    this.#attributes.retain(received);
    if (accepted !== 0) this.#attributes.retain(accepted);
    if (!isNew) this.#releaseAttributes(path);
    paths.receivedAttributes[path] = received;
    paths.acceptedAttributes[path] = accepted;
    paths.updatedAt[path] = now;
    paths.stale[path] = 0;
    this.#dirty.add(prefix);
    return isNew;
  }

  /** @returns whether the source had such a route */
  withdraw(source: number, { bytes, at, length }: PrefixBytes, pathId: number): boolean {
    const prefix = this.prefixes.find(bytes, at, length);
    const path = prefix === 0 ? 0 : this.#find(prefix, source, pathId);
    if (path !== 0) this.#remove(path);
    return path !== 0;
  }

  markStale(source: number): void {
    const { paths } = this;
    for (let path = 1; path < paths.idLimit; path++)
      if (paths.source[path] === source) paths.stale[path] = 1;
  }

  /** Removes all of a source's routes, or only the stale ones, and returns their number. */
  removeRoutesFrom(source: number, onlyStale = false): number {
    const { paths } = this;
    let count = 0;
    for (let path = 1; path < paths.idLimit; path++) {
      if (paths.source[path] !== source || (onlyStale && paths.stale[path] === 0)) continue;
      this.#remove(path);
      count++;
    }
    return count;
  }

  /**
   * Reruns the import policy for a source's routes. `accept` returns a path's attribute ID, or 0.
   */
  reapplyImportPolicy(source: number, accept: (path: number) => number): void {
    const { paths } = this;
    for (let path = 1; path < paths.idLimit; path++) {
      if (paths.source[path] !== source) continue;
      const [before, accepted] = [paths.acceptedAttributes[path]!, accept(path)];
      if (accepted === before) continue;
      if (accepted !== 0) this.#attributes.retain(accepted);
      this.#attributes.release(before);
      paths.acceptedAttributes[path] = accepted;
      this.#dirty.add(paths.prefix[path]!);
    }
  }

  /** Marks the prefixes of all matching paths as dirty. */
  markDirtyWhere(isAffected: (accepted: number) => boolean): void {
    const { paths } = this;
    for (let path = 1; path < paths.idLimit; path++)
      if (
        paths.source[path] !== 0 &&
        paths.acceptedAttributes[path] !== 0 &&
        isAffected(paths.acceptedAttributes[path]!)
      )
        this.#dirty.add(paths.prefix[path]!);
  }

  get isDecided(): boolean {
    return this.#dirty.isEmpty;
  }

  /** Selects the best paths of all dirty prefixes, and calls `changed` for each. */
  decide(changed: (prefix: number) => void): void {
    this.#dirty.drain((prefix) => {
      const first = this.#first[prefix]!;
      const chosen =
        first !== 0 && this.paths.next[first] === 0
          ? this.#selectSingle(first)
          : this.#selectPaths(prefix);
      const best = chosen.length === 0 ? 0 : chosen[0]!;
      this.#selectedCount += (best === 0 ? 0 : 1) - (this.#best[prefix] === 0 ? 0 : 1);
      this.#best[prefix] = best;
      if (chosen.length > 1) this.#multipath.set(prefix, chosen);
      else if (this.#multipath.size > 0) this.#multipath.delete(prefix);
      changed(prefix);
      if (first === 0 && this.#isRetained[prefix] === 1) {
        this.#isRetained[prefix] = 0;
        this.prefixes.release(prefix);
      }
      return true;
    });
  }

  /** A reused result for the common case of a single path. */
  readonly #singlePath = [0];
  #selectSingle(path: number): readonly number[] {
    this.#singlePath[0] = path;
    return this.#isUsable(path) ? this.#singlePath : none;
  }

  #isUsable(path: number): boolean {
    const accepted = this.paths.acceptedAttributes[path]!;
    return accepted !== 0 && this.#attributes.nextHopOf(accepted).gateways !== undefined;
  }

  #selectPaths(prefix: number): readonly number[] {
    const candidates: PathCandidate[] = [];
    for (const path of this.pathsTo(prefix)) {
      if (!this.#isUsable(path)) continue;
      const accepted = this.paths.acceptedAttributes[path]!;
      const source = this.#sources(this.paths.source[path]!);
      candidates.push({
        path,
        source,
        attributes: this.#attributes.get(accepted),
        cost: this.#attributes.nextHopOf(accepted).cost,
      });
    }
    return candidates.length === 0 ? none : selectBestPaths(candidates).map(({ path }) => path);
  }

  #find(prefix: number, source: number, pathId: number): number {
    const { paths } = this;
    let path = this.#first[prefix]!;
    while (path !== 0 && (paths.source[path] !== source || paths.pathId[path] !== pathId))
      path = paths.next[path]!;
    return path;
  }

  #releaseAttributes(path: number): void {
    this.#attributes.release(this.paths.receivedAttributes[path]!);
    this.#attributes.release(this.paths.acceptedAttributes[path]!);
  }

  #remove(path: number): void {
    const { paths } = this;
    const prefix = paths.prefix[path]!;
    if (this.#first[prefix] === path) this.#first[prefix] = paths.next[path]!;
    else {
      let before = this.#first[prefix]!;
      while (paths.next[before] !== path) before = paths.next[before]!;
      paths.next[before] = paths.next[path]!;
    }
    this.#releaseAttributes(path);
    paths.remove(path);
    this.#dirty.add(prefix);
  }
}

const none: readonly number[] = [];
