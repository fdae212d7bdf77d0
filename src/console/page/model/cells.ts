// The values of a table's cells. The server sends most of them as text, such as "2Gi" or "5m", so a
// column's unit is inferred. Display, sorting and filtering all read a cell through its column.
import { toNumber } from "../../../api/quantity.ts";
import { formatAge, parseDuration } from "./text.ts";

export interface ColumnDefinition {
  name: string;
  type: string;
  description: string;
  /** 0 for the columns that kubectl shows without -o wide. */
  priority: number;
}

export interface Row {
  uid: string;
  name: string;
  namespace: string;
  labels: Readonly<Record<string, string>>;
  /** Milliseconds since the epoch. */
  createdAt: number;
  /** When the row was received, in milliseconds since the epoch. */
  receivedAt: number;
  /** The deletion was requested, and waits for something. */
  isTerminating?: boolean;
  cells: readonly unknown[];
}

export interface Column extends ColumnDefinition {
  /** Converts a text to the column's unit. Absent for a column of plain text. */
  parse?: ((text: string) => number | undefined) | undefined;
  textOf(row: Row, now: number): string;
  /** Undefined for plain text, and for a cell such as "<none>". Times are in milliseconds. */
  numberOf(row: Row, now: number): number | undefined;
}

/** Built-in kinds declare these as strings. */
const AGE_COLUMN = /^(Age|Last Seen|First Seen|Last Schedule)$/;
/** "5m" is a quantity too, and "1.10" a number. */
const DURATION_COLUMN = /duration|interval|period|timeout/i;
const TEXT_COLUMN = /^name|version|tag$/i;
const NO_VALUE = /^(<.*>)?$/;
/** A pod's restarts: "3 (20s ago)". */
const COUNT_WITH_AGE = /^(\d+) \((\w+) ago\)$/;
const QUANTITY = /^-?[\d.]+([KMGTPE]i|[numkMGTPE]|e[-+]?\d\d?)?$/;

function parseAmount(text: string): number | undefined {
  const amount = COUNT_WITH_AGE.exec(text)?.[1] ?? text.replace(/%$/, "");
  if (!QUANTITY.test(amount)) return undefined;
  if (Number.isFinite(Number(amount))) return Number(amount);
  try {
    return toNumber(amount);
  } catch {
    // Such as an IP address.
    return undefined;
  }
}

function columnOf(definition: ColumnDefinition, index: number, rows: readonly Row[]): Column {
  const { name, type } = definition;
  const rawText = ({ cells }: Row): string => String(cells[index] ?? "");
  const fitsAll = (parse: NonNullable<Column["parse"]>): boolean =>
    rows.every((row) => NO_VALUE.test(rawText(row)) || parse(rawText(row)) !== undefined);
  const ageOf = (row: Row, text: string, now: number): number | undefined => {
    const age = parseDuration(text);
    // The cell is rounded, and the object's own timestamp is not.
    return age === undefined ? age : now - (name === "Age" ? row.createdAt : row.receivedAt - age);
  };

  if ((type === "date" || AGE_COLUMN.test(name)) && fitsAll(parseDuration)) {
    const numberOf = (row: Row, now: number) => ageOf(row, rawText(row), now);
    const textOf = (row: Row, now: number): string => {
      const age = numberOf(row, now);
      return age === undefined ? rawText(row) : formatAge(now - age, now);
    };
    return { ...definition, parse: parseDuration, numberOf, textOf };
  }
  const units = DURATION_COLUMN.test(name)
    ? [parseDuration, parseAmount]
    : [parseAmount, parseDuration];
  const parse = type === "string" && TEXT_COLUMN.test(name) ? undefined : units.find(fitsAll);
  const textOf = (row: Row, now: number): string => {
    const [, count, ago] = (parse && COUNT_WITH_AGE.exec(rawText(row))) ?? [];
    const age = ago ? ageOf(row, ago, now) : undefined;
    return age === undefined ? rawText(row) : `${count} (${formatAge(now - age, now)} ago)`;
  };
  return { ...definition, parse, textOf, numberOf: (row) => parse?.(rawText(row)) };
}

/** Gives each column the unit that all of its cells have, if there is one. */
export const columnsOf = (
  definitions: readonly ColumnDefinition[],
  rows: readonly Row[],
): Column[] => definitions.map((definition, index) => columnOf(definition, index, rows));

const compareText = new Intl.Collator(undefined, { numeric: true }).compare;

/** Rows without a value come last in both directions. Equal rows are ordered by name. */
export function sortRows(rows: readonly Row[], column: Column, descending: boolean): Row[] {
  const sign = descending ? -1 : 1;
  // The order of ages is the same at any time.
  const keyed = rows.map((row) => ({
    row,
    number: column.numberOf(row, 0),
    text: column.parse ? "" : column.textOf(row, 0),
  }));
  keyed.sort(
    (a, b) =>
      Number(a.number === undefined) - Number(b.number === undefined) ||
      sign * ((a.number ?? 0) - (b.number ?? 0)) ||
      (a.text === b.text ? 0 : sign * compareText(a.text, b.text)) ||
      (a.row.namespace === b.row.namespace
        ? compareText(a.row.name, b.row.name)
        : compareText(a.row.namespace, b.row.namespace)),
  );
  return keyed.map(({ row }) => row);
}
