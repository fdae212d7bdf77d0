// Writes a batch's affinity and spread terms into the kernel's memory.
import * as L from "../../wasm/scheduler/layout.ts";
import type { BatchTopology } from "./batch-terms.ts";
import type { Columns } from "./columns.ts";

let logarithms = new Float64Array(0);

/** A table of Math.log(n + 2), for n from 0 to rows + 1. */
function logarithmsFor(rows: number): Float64Array {
  if (logarithms.length < rows + 2)
    logarithms = Float64Array.from({ length: 2 * rows + 2 }, (_, n) => Math.log(n + 2));
  return logarithms.subarray(0, rows + 2);
}

/**
 * Returns the byte offset of the topology. The memory may grow, which replaces the typed arrays of
 * `columns`.
 */
export function writeTopology(
  { terms, matchesOwnAffinity, requireAllTopologies, weights }: BatchTopology,
  columns: Columns,
): number {
  const rows = Math.ceil(columns.rows / 4) * 4;
  const offsetByTable = new Map<Int32Array, number>();
  /**
   * Copies a per-node table of domain IDs into kernel memory once, and returns its byte offset.
   * Padding rows get -1 (no domain).
   */
  const writeRowTable = (table: Int32Array) => {
    let at = offsetByTable.get(table);
    if (at === undefined) {
      at = columns.allocate(rows * 4);
      columns.i32.fill(-1, at / 4, at / 4 + rows);
      columns.i32.set(table.subarray(0, rows), at / 4);
      offsetByTable.set(table, at);
    }
    return at;
  };
  const writeInt32s = (values: ArrayLike<number>, length = values.length) => {
    const at = columns.allocate(Math.max(1, length) * 4);
    columns.i32.set(values, at / 4);
    return at;
  };
  const words = terms.flatMap((t) => {
    const list =
      t.kind === L.TERM_SOFT_SPREAD
        ? columns.allocate((t.domainCount + 1) * 4)
        : writeInt32s(t.eligibleDomains ?? []);
    return [
      t.kind,
      writeRowTable(t.domains),
      writeInt32s(t.counts),
      t.domainToIncrement ? writeRowTable(t.domainToIncrement) : 0,
      t.value,
      list,
      t.eligibleDomains?.length ?? 0,
      t.domainCount,
    ];
  });
  const logs = logarithmsFor(rows);
  const logsAt = columns.allocate(logs.byteLength);
  columns.f64.set(logs, logsAt / 8);
  const [base, sums] = [columns.allocate(rows * 4), columns.allocate(rows * 8)];
  const flags = [
    matchesOwnAffinity ? 1 : 0,
    requireAllTopologies ? 1 : 0,
    weights.spread,
    weights.affinity,
  ];
  return writeInt32s([terms.length, base, sums, logsAt, ...flags, ...words]);
}
