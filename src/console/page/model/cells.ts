// The values of a table's cells. A column's type comes from its definition. Quantities and durations
// are declared as strings, so only those are inferred from their units, as in "2Gi" or "5m".
// Display, sorting and filtering all read a cell through its column.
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
/** "5m" is a quantity too. */
const DURATION_COLUMN = /duration|interval|period|timeout/i;
const TEXT_COLUMN = /^name|version|tag$/i;
/** Elsewhere, a string such as "1.30" is not 1.3: it may be a version. */
const DECIMAL_COLUMN = /cpu|cores/i;
const NO_VALUE = /^(<.*>)?$/;
/** A pod's restarts: "3 (20s ago)". */
const COUNT_WITH_AGE = /^(\d+) \((\w+) ago\)$/;
const QUANTITY = /^-?[\d.]+([KMGTPE]i|[numkMGTPE]|e[-+]?\d\d?)?$/;

/** Milliseconds by which the server's clock and the arrival of a row may be off. */
const CLOCK_TOLERANCE = 3000;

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

/** The parser of the unit that all texts of a string column have, if they have one. */
function unitOf(name: string, texts: readonly string[]): Column["parse"] {
  const areBare = texts.every((text) => /^[\d.]+$/.test(text));
  const mayBeVersions = areBare && texts.some((text) => text.includes("."));
  if (TEXT_COLUMN.test(name) || (mayBeVersions && !DECIMAL_COLUMN.test(name))) return undefined;
  const units = DURATION_COLUMN.test(name)
    ? [parseDuration, parseAmount]
    : [parseAmount, parseDuration];
  return units.find((parse) => texts.every((text) => parse(text) !== undefined));
}

/** Whether a cell such as "3h" can be the object's own age, which it rounds down. */
function isCreationAge(row: Row, text: string, age: number): boolean {
  const error = row.receivedAt - row.createdAt - age;
  return error > -CLOCK_TOLERANCE && error < parseDuration(`1${text.at(-1)}`)! + CLOCK_TOLERANCE;
}

function columnOf(definition: ColumnDefinition, index: number, rows: readonly Row[]): Column {
  const { name, type } = definition;
  const rawText = ({ cells }: Row): string => String(cells[index] ?? "");
  const texts = rows.map(rawText).filter((text) => !NO_VALUE.test(text));
  const ageOf = (row: Row, text: string, now: number): number | undefined => {
    const age = parseDuration(text);
    if (age === undefined) return undefined;
    // A CRD may give the name Age to any time.
    const isExact = name === "Age" && isCreationAge(row, text, age);
    return now - (isExact ? row.createdAt : row.receivedAt - age);
  };

  const isTime = type === "date" || (type === "string" && AGE_COLUMN.test(name));
  if (isTime && texts.every((text) => parseDuration(text) !== undefined)) {
    const numberOf = (row: Row, now: number) => ageOf(row, rawText(row), now);
    const textOf = (row: Row, now: number): string => {
      const age = numberOf(row, now);
      return age === undefined ? rawText(row) : formatAge(now - age, now);
    };
    return { ...definition, parse: parseDuration, numberOf, textOf };
  }
  const isNumeric = type === "integer" || type === "number";
  const parse = isNumeric ? parseAmount : type === "string" ? unitOf(name, texts) : undefined;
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
