/** @jsxImportSource preact */
// The cells and column headers of a list.
import type { Column, Row } from "../client/watch-table.ts";
import { podRowTone } from "../model/health.ts";
import type { Kind } from "../model/kind.ts";
import { formatAge, parseDuration, type Tone, toneOf } from "../model/text.ts";

export interface Sorting {
  /** An index into all columns, including hidden ones. */
  column: number;
  descending: boolean;
}

/** The columns that hold an age. */
const ageColumns = ["Age", "Last Seen", "First Seen", "Last Schedule"];

/** Converts an age cell to milliseconds since the epoch. Returns undefined for other cells. */
function timestampOf({ name }: Column, row: Row, i: number): number | undefined {
  if (name === "Age") return row.createdAt;
  const ago = ageColumns.includes(name) ? parseDuration(String(row.cells[i])) : undefined;
  return ago === undefined ? undefined : row.receivedAt - ago;
}

/** Returns the sort key function of a duration or age column, and undefined for other columns. */
export function timeSortKey(column: Column, i: number): ((row: Row) => number) | undefined {
  // Rows without a value sort last.
  if (column.name === "Duration")
    return (row) => parseDuration(String(row.cells[i])) ?? Number.POSITIVE_INFINITY;
  return ageColumns.includes(column.name)
    ? (row) => -(timestampOf(column, row, i) ?? Number.NEGATIVE_INFINITY)
    : undefined;
}

/** Returns a cell's text, with an age recomputed for `now`. */
export function cellText(column: Column, row: Row, i: number, now: number): string {
  const timestamp = timestampOf(column, row, i);
  return timestamp === undefined ? String(row.cells[i] ?? "") : formatAge(timestamp, now);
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

export function cellTone(
  kind: Kind,
  columns: readonly Column[],
  row: Row,
  i: number,
  now: number,
): Tone {
  const { name, type } = columns[i]!;
  if (type !== "string" || !stateColumn.test(name)) return undefined;
  const cell = (columnName: string) =>
    String(row.cells[columns.findIndex((column) => column.name === columnName)]);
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
