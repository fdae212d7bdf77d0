// A TypeScript reference implementation of wasm/scheduler/topology.ts, with the same memory layout,
// for tests.
import * as L from "../../wasm/scheduler/layout.ts";

interface Term {
  kind: number;
  value: number;
  domainOf(row: number): number;
  count(domain: number): number;
  /** The domains over which the minimum count is taken. */
  eligibleDomains: number[];
  size: number;
  add(row: number): void;
}

export class ReferenceTopology {
  readonly #memory: WebAssembly.Memory;
  readonly #at: number;
  readonly #terms: Term[];

  /** `at`: byte offset of the topology. */
  constructor(memory: WebAssembly.Memory, at: number) {
    this.#memory = memory;
    this.#at = at;
    this.#terms = Array.from({ length: this.word(L.TOPOLOGY_TERMS) }, (_, i) =>
      this.#term(at / 4 + L.TOPOLOGY_WORDS + i * L.TERM_WORDS),
    );
  }

  word(index: number): number {
    return new Uint32Array(this.#memory.buffer)[this.#at / 4 + index]!;
  }

  #term(first: number): Term {
    const i32 = new Int32Array(this.#memory.buffer);
    const field = (index: number) => i32[first + index]!;
    const value = (index: number, n: number) => i32[field(index) / 4 + n]!;
    return {
      kind: field(L.TERM_KIND),
      value: field(L.TERM_VALUE),
      size: field(L.TERM_SIZE),
      domainOf: (row) => value(L.TERM_DOMAINS, row),
      count: (domain) => value(L.TERM_COUNTS, domain),
      eligibleDomains: Array.from({ length: field(L.TERM_LIST_LENGTH) }, (_, i) =>
        value(L.TERM_LIST, i),
      ),
      add(row) {
        const domain = field(L.TERM_ADDS) === 0 ? -1 : value(L.TERM_ADDS, row);
        if (domain >= 0) i32[field(L.TERM_COUNTS) / 4 + domain]!++;
      },
    };
  }

  #termsOfKind(...kinds: number[]): Term[] {
    return this.#terms.filter((t) => kinds.includes(t.kind));
  }

  /** Whether the row passes the affinity and spread filters. */
  allows(row: number): boolean {
    const required = this.#termsOfKind(L.TERM_AFFINITY);
    const noPodMatches = required.every((t) =>
      Array.from({ length: t.size }, (_, d) => t.count(d)).every((n) => n === 0),
    );
    const first = this.word(L.TOPOLOGY_MAY_BE_FIRST) !== 0 && noPodMatches;
    return (
      required.every((t) => t.domainOf(row) >= 0 && (first || t.count(t.domainOf(row)) > 0)) &&
      this.#termsOfKind(L.TERM_ANTI_AFFINITY).every(
        (t) => t.domainOf(row) < 0 || t.count(t.domainOf(row)) === 0,
      ) &&
      this.#termsOfKind(L.TERM_SPREAD).every((t) => {
        const min =
          t.eligibleDomains.length === 0 ? 0 : Math.min(...t.eligibleDomains.map(t.count));
        return t.domainOf(row) >= 0 && t.count(t.domainOf(row)) - min <= t.value;
      })
    );
  }

  /** The weighted affinity and spread scores of the feasible rows. */
  scores(rows: readonly number[]): number[] {
    const [spread, affinity] = [this.#spreadScores(rows), this.#affinityScores(rows)];
    return rows.map(
      (_, i) =>
        this.word(L.TOPOLOGY_WEIGHT_SPREAD) * spread[i]! +
        this.word(L.TOPOLOGY_WEIGHT_AFFINITY) * affinity[i]!,
    );
  }

  #affinityScores(rows: readonly number[]): number[] {
    const terms = this.#termsOfKind(L.TERM_PREFERRED);
    const sums = rows.map((row) =>
      terms.reduce(
        (sum, t) => sum + (t.domainOf(row) < 0 ? 0 : t.value * t.count(t.domainOf(row))),
        0,
      ),
    );
    const [min, max] = [Math.min(...sums), Math.max(...sums)];
    return sums.map((sum) => (max > min ? Math.floor(100 * ((sum - min) / (max - min))) : 0));
  }

  #spreadScores(rows: readonly number[]): number[] {
    const terms = this.#termsOfKind(L.TERM_SOFT_SPREAD, L.TERM_SOFT_SPREAD_ROWS);
    const isComplete = (row: number) =>
      this.word(L.TOPOLOGY_NEEDS_ALL) === 0 || terms.every((t) => t.domainOf(row) >= 0);
    const complete = rows.filter(isComplete);
    const weights = terms.map((t) =>
      Math.log(
        (t.kind === L.TERM_SOFT_SPREAD_ROWS
          ? complete.length
          : new Set(complete.map(t.domainOf)).size) + 2,
      ),
    );
    const sumOf = (row: number) =>
      Math.round(
        terms.reduce(
          (sum, t, i) =>
            sum + (t.domainOf(row) < 0 ? 0 : t.count(t.domainOf(row)) * weights[i]! + t.value),
          0,
        ),
      );
    const sums = complete.map(sumOf);
    const [min, max] = [Math.min(...sums), Math.max(0, ...sums)];
    return rows.map((row) => {
      if (terms.length === 0 || !isComplete(row)) return 0;
      return max === 0 ? 100 : Math.floor((100 * (max + min - sumOf(row))) / max);
    });
  }

  /** Counts a pod of the batch as placed on this row. */
  add(row: number): void {
    for (const t of this.#terms) t.add(row);
  }
}
