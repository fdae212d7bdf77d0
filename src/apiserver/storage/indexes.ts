// Indexes objects by field and label values, so that a selector scans only its candidates.
import type { Entry } from "./entry.ts";
import { type Row, Rows } from "./rows.ts";

export type Index = (entry: Entry) => string | undefined;

/** A value that an object must have in an index. */
export interface IndexTerm {
  /** Identifies the index function `of`, such as "spec.nodeName". */
  readonly name: string;
  readonly of: Index;
  readonly value: string;
}

/** The number of on-demand indexes, and the milliseconds for which an unused one is kept. */
const MAX_ON_DEMAND = 16;
const IDLE_TTL = 300_000;

const none = new Rows();

interface Lookup {
  readonly of: Index;
  /** A row is listed under its current value and all values in its retained history. */
  readonly rows: Map<string, Rows>;
  /** The last use, in milliseconds on a monotonic clock. Undefined for a permanent index. */
  used: number | undefined;
}

export class Lookups {
  readonly #all = new Map<string, Lookup>();

  /** @param declared the permanent indexes */
  constructor(declared: Readonly<Record<string, Index>>) {
    for (const [name, of] of Object.entries(declared)) this.#all.set(name, { of, rows: new Map(), used: undefined });
  }

  /** The candidate rows for a term. The first use of an index builds it from all rows. */
  find({ name, of, value }: IndexTerm, all: Iterable<Row>, now: number): Rows {
    let lookup = this.#all.get(name);
    if (!lookup) {
      lookup = { of, rows: new Map(), used: now };
      for (const row of all) enter(lookup, row);
      this.#all.set(name, lookup);
      this.#shrink();
    }
    if (lookup.used !== undefined) lookup.used = now;
    return lookup.rows.get(value) ?? none;
  }

  /** Rows that may have a value by a declared index. */
  by(name: string, value: string): { rows: Rows; of: Index } {
    const lookup = this.#all.get(name);
    if (!lookup) throw new RangeError(`no index ${name}`);
    return { rows: lookup.rows.get(value) ?? none, of: lookup.of };
  }

  /** Forgets all rows. */
  clear(): void {
    for (const [name, lookup] of this.#all) {
      if (lookup.used === undefined) lookup.rows.clear();
      else this.#all.delete(name);
    }
  }

  /** Indexes a row's new state. */
  changed(row: Row, now: Entry, before: Entry | undefined): void {
    for (const lookup of this.#all.values()) {
      const value = lookup.of(now);
      if (value !== undefined && (!before || lookup.of(before) !== value)) put(lookup, value, row);
    }
  }

  /** Unindexes a state that was evicted from a row's history. */
  forgotten(row: Row, state: Entry): void {
    for (const { of, rows } of this.#all.values()) {
      const value = of(state);
      if (value === undefined || has(row, of, value)) continue;
      const found = rows.get(value);
      found?.delete(row.key);
      if (found?.isEmpty) rows.delete(value);
    }
  }

  /** Drops idle on-demand indexes. */
  expire(now: number): void {
    for (const [name, { used }] of this.#all) if (used !== undefined && now - used > IDLE_TTL) this.#all.delete(name);
  }

  #shrink(): void {
    const made = [...this.#all].filter(([, { used }]) => used !== undefined);
    if (made.length <= MAX_ON_DEMAND) return;
    const [oldest] = made.reduce((a, b) => (b[1].used! < a[1].used! ? b : a));
    this.#all.delete(oldest);
  }
}

function put({ rows }: Lookup, value: string, row: Row): void {
  let found = rows.get(value);
  if (!found) {
    found = new Rows();
    rows.set(value, found);
  }
  found.add(row);
}

function enter(lookup: Lookup, row: Row): void {
  const add = (state: Entry | undefined) => {
    const value = state && lookup.of(state);
    if (value !== undefined) put(lookup, value, row);
  };
  add(row.entry);
  for (let change = row.last; change; change = change.older) add(change.before);
}

/** Whether a row has a value now, or had it in the history that is remembered. */
function has(row: Row, of: Index, value: string): boolean {
  if (row.entry && of(row.entry) === value) return true;
  for (let change = row.last; change; change = change.older) if (change.before && of(change.before) === value) return true;
  return false;
}
