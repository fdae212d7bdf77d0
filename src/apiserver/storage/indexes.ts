// Indexes objects by field and label values, so that a selector scans only its candidates.
import { logger } from "../../platform/log.ts";
import { Slices } from "../../platform/time/slices.ts";
import type { Entry } from "./entry.ts";
import { type Row, SortedRows } from "./rows.ts";

const log = logger("kube-apiserver");

export type IndexFunc = (entry: Entry) => string | undefined;

/** The value of an object for which an index function throws. It may match any selector. */
export const UNKNOWN_VALUE = "\0unknown";

/** Keeps an index function's exception from the cache, which all resources share. */
export const guarded =
  (indexFunc: IndexFunc): IndexFunc =>
  (entry) => {
    try {
      return indexFunc(entry);
    } catch (error) {
      log.error("Failed to index an object in the watch cache", error, { key: entry.key });
      return UNKNOWN_VALUE;
    }
  };

/** A value that an object must have in an index. */
export interface IndexTerm {
  /** Identifies `indexFunc`, such as "spec.nodeName". */
  readonly name: string;
  readonly indexFunc: IndexFunc;
  readonly value: string;
}

/** The number of on-demand indexes, and the milliseconds for which an unused one is kept. */
const MAX_ON_DEMAND = 16;
const IDLE_TTL = 300_000;

/** The milliseconds for which one lookup adds rows to a new index. */
const BUILD_SLICE = 20;
/** Reading the clock costs about as much as indexing a row. */
const ROWS_PER_CLOCK_READ = 1024;

const emptyRows = new SortedRows();

interface IndexState {
  readonly indexFunc: IndexFunc;
  /** A row is listed under its current value and all values in its retained history. */
  readonly rows: Map<string, SortedRows>;
  /** The last use, in milliseconds on a monotonic clock. Undefined for a permanent index. */
  lastUsed: number | undefined;
  /** The rows that are still to be added. `onChange` adds those that were created since. */
  unindexed?: Iterator<Row> | undefined;
}

export class Indexer {
  readonly #all = new Map<string, IndexState>();

  /** @param declared the permanent indexes */
  constructor(declared: Readonly<Record<string, IndexFunc>>) {
    for (const [name, indexFunc] of Object.entries(declared))
      this.#all.set(name, { indexFunc: guarded(indexFunc), rows: new Map(), lastUsed: undefined });
  }

  /**
   * The candidate rows for a term, or undefined if the index would omit an object whose value is
   * unknown. A large index is built by its first several lookups, which also return undefined.
   */
  find(
    { name, indexFunc, value }: IndexTerm,
    all: { values(): Iterator<Row> },
    now: number,
  ): SortedRows | undefined {
    let index = this.#all.get(name);
    if (!index) {
      index = {
        indexFunc: guarded(indexFunc),
        rows: new Map(),
        lastUsed: now,
        unindexed: all.values(),
      };
      this.#all.set(name, index);
      this.#evictLeastRecentlyUsed();
    }
    if (index.lastUsed !== undefined) index.lastUsed = now;
    continueBuilding(index);
    if (index.unindexed || index.rows.has(UNKNOWN_VALUE)) return undefined;
    return index.rows.get(value) ?? emptyRows;
  }

  /**
   * Looks up a value in a permanent index. The rows include those that only had the value in the
   * past, so callers must filter by `indexFunc`.
   */
  byIndex(name: string, value: string): { rows: SortedRows; indexFunc: IndexFunc } {
    const index = this.#all.get(name);
    if (!index) throw new RangeError(`no index ${name}`);
    return { rows: index.rows.get(value) ?? emptyRows, indexFunc: index.indexFunc };
  }

  /** Indexes a row's new state. */
  onChange(row: Row, now: Entry, before: Entry | undefined): void {
    for (const index of this.#all.values()) {
      const value = index.indexFunc(now);
      if (value !== undefined && (!before || index.indexFunc(before) !== value))
        put(index, value, row);
    }
  }

  /** Unindexes a state that was evicted from a row's history. */
  onEvict(row: Row, state: Entry): void {
    for (const { indexFunc, rows } of this.#all.values()) {
      const value = indexFunc(state);
      if (value === undefined || has(row, indexFunc, value)) continue;
      const found = rows.get(value);
      found?.delete(row.key);
      if (found?.isEmpty) rows.delete(value);
    }
  }

  /** Drops idle on-demand indexes. */
  expire(now: number): void {
    for (const [name, { lastUsed }] of this.#all)
      if (lastUsed !== undefined && now - lastUsed > IDLE_TTL) this.#all.delete(name);
  }

  #evictLeastRecentlyUsed(): void {
    const onDemand = [...this.#all].filter(([, { lastUsed }]) => lastUsed !== undefined);
    if (onDemand.length <= MAX_ON_DEMAND) return;
    const [oldest] = onDemand.reduce((a, b) => (b[1].lastUsed! < a[1].lastUsed! ? b : a));
    this.#all.delete(oldest);
  }
}

function put({ rows }: IndexState, value: string, row: Row): void {
  let found = rows.get(value);
  if (!found) {
    found = new SortedRows();
    rows.set(value, found);
  }
  found.add(row);
}

function continueBuilding(index: IndexState): void {
  if (!index.unindexed) return;
  const slices = new Slices({ minimum: BUILD_SLICE });
  for (let rows = 1; index.unindexed; rows++) {
    const next = index.unindexed.next();
    if (next.done) index.unindexed = undefined;
    else indexRow(index, next.value);
    if (rows % ROWS_PER_CLOCK_READ === 0 && slices.isOver) return;
  }
}

function indexRow(index: IndexState, row: Row): void {
  const add = (state: Entry | undefined) => {
    const value = state && index.indexFunc(state);
    if (value !== undefined) put(index, value, row);
  };
  add(row.entry);
  for (let change = row.lastChange; change; change = change.older) add(change.before);
}

/** Whether a row has a value now, or had it in its retained history. */
function has(row: Row, indexFunc: IndexFunc, value: string): boolean {
  if (row.entry && indexFunc(row.entry) === value) return true;
  for (let change = row.lastChange; change; change = change.older)
    if (change.before && indexFunc(change.before) === value) return true;
  return false;
}
