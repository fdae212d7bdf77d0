/** @jsxImportSource preact */
// The cells and column headers of a list.
import type { Column, Row } from "../model/cells.ts";
import { podRowTone } from "../model/health.ts";
import type { Kind } from "../model/kind.ts";
import { type Tone, toneOf } from "../model/text.ts";

export interface Sorting {
  /** An index into all columns, including hidden ones. */
  column: number;
  descending: boolean;
}

export interface RowsProps {
  kind: Kind;
  columns: readonly Column[];
  /** The names of the visible columns. */
  visibleColumns: ReadonlySet<string>;
  rows: readonly Row[];
  sorting: Sorting;
  sort(sorting: Sorting): void;
  now: number;
}

/**
 * Matches status columns. Only their cells are colored, so that a namespace named "failover" is not
 * shown as a failure.
 */
const stateColumn = /^(Status|State|Phase|Condition|Ready|Health|Available)$/i;

const cellOf = (columns: readonly Column[], row: Row, name: string): string =>
  String(row.cells[columns.findIndex((column) => column.name === name)]);

/** Whether only a recent restart keeps a pod's row from being "good". */
export function isRestartedPod(
  kind: Kind,
  columns: readonly Column[],
  row: Row,
  now: number,
): boolean {
  if (kind.id !== "pods") return false;
  const toneWith = (restarts: string) =>
    podRowTone(
      cellOf(columns, row, "Ready"),
      cellOf(columns, row, "Status"),
      restarts,
      now - row.receivedAt,
    );
  return toneWith("0") !== toneWith(cellOf(columns, row, "Restarts"));
}

export function cellTone(
  kind: Kind,
  columns: readonly Column[],
  row: Row,
  i: number,
  now: number,
): Tone {
  const { name, type } = columns[i]!;
  if (type !== "string" || !stateColumn.test(name)) return undefined;
  const cell = (columnName: string) => cellOf(columns, row, columnName);
  if (kind.id === "pods")
    return name === "Status"
      ? podRowTone(cell("Ready"), cell("Status"), cell("Restarts"), now - row.receivedAt)
      : undefined;
  return toneOf(row.cells[i]);
}

export const sortOrder = (
  { column, descending }: Sorting,
  i: number,
): "ascending" | "descending" | undefined =>
  column !== i ? undefined : descending ? "descending" : "ascending";

export const SortButton = ({
  column,
  i,
  sorting,
  sort,
}: { column: Column; i: number } & Pick<RowsProps, "sorting" | "sort">) => (
  <button
    type="button"
    class="sort"
    title={column.description}
    onClick={() => sort({ column: i, descending: sorting.column === i && !sorting.descending })}
  >
    {column.name}
  </button>
);
