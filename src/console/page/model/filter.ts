// The filter of a list: words, kubectl's label selectors, which also apply to columns, comparisons,
// and k9s' `a|b` and `!a`.
import { labelOf } from "../../../api/rules/selectors.ts";
import type { Column, Row } from "./cells.ts";

export interface Filtered {
  rows: readonly Row[];
  /**
   * Why the filter is not understood. There are no rows then, because any selection could be
   * mistaken for the right one.
   */
  problem?: string;
}

interface Table {
  rows: readonly Row[];
  columns: readonly Column[];
  now: number;
}

type Predicate = (row: Row) => boolean;

class UnsupportedFilter extends Error {}

/** A run of characters up to a space or comma, which may have sets such as `tier in (a, b)`. */
const TERM = /(?:\s+(?:in|notin)\s*\([^)]*\)?|[^\s,])+/g;
/** A bar before another requirement, as in `a=b|c=d`. Other bars separate values or words. */
const OR = /\|(?=[^|=<>(]+(?:[=<>]|\s\())|(?<=\))\|/;
const SET_REQUIREMENT = /^(\S+)\s+(in|notin)\s*\(([^)]*)\)?$/;
const REQUIREMENT = /^([^=!<>]+)([=<>]=?|!=)(.*)$/;
/** What other query languages use. Cells have these characters too, such as a CronJob's schedule. */
const FOREIGN_SYNTAX = /[\^$*+?\\[\]{}()<>=!~&;"']|^(and|or|not|-\w)$/i;

const comparisons: Readonly<Record<string, (a: number, b: number) => boolean>> = {
  "<": (a, b) => a < b,
  "<=": (a, b) => a <= b,
  ">": (a, b) => a > b,
  ">=": (a, b) => a >= b,
};

/** Moves the punctuation and spaces of a quoted text to a private range, so they are no syntax. */
const PRIVATE = 0xe000;
const hideQuoted = (filter: string): string =>
  filter.replace(/(?<=^|[\s=<>|!,(])(["'])(.*?)\1/g, (_, __, text: string) =>
    text.replace(/[ -/:-@[-`{-~]/g, (char) => String.fromCharCode(PRIVATE + char.charCodeAt(0))),
  );
const showQuoted = (text: string): string =>
  text.replace(/[\ue020-\ue07e]/g, (char) => String.fromCharCode(char.charCodeAt(0) - PRIVATE));

const hasLabel = ({ rows }: Table, key: string): boolean =>
  rows.some(({ labels }) => labelOf(labels, key) !== undefined);

function columnNamed({ columns }: Table, key: string): Column {
  const column = columns.find(
    ({ name }) => name.replaceAll(" ", "-").toLowerCase() === key.toLowerCase(),
  );
  if (column) return column;
  throw new UnsupportedFilter(
    /^(metadata|spec|status)\./.test(key)
      ? `Field selectors such as ${key} are not supported. Use a column, as in status=running.`
      : `No row has a column or a label named ${key}.`,
  );
}

/** Matches any of the texts. One that looks like syntax is refused, unless a row has it. */
function anyOf(
  texts: readonly string[],
  { rows }: Table,
  predicateFor: (text: string) => Predicate,
): Predicate {
  const predicates = texts.map(showQuoted).map(predicateFor);
  const foreign = texts.find((text, i) => FOREIGN_SYNTAX.test(text) && !rows.some(predicates[i]!));
  if (foreign)
    throw new UnsupportedFilter(
      `${foreign} is not supported. Use web, web|db, !web, app=web or restarts>2.`,
    );
  return (row) => predicates.some((matches) => matches(row));
}

/**
 * A label takes precedence over a column of the same name, so that a selector selects what it does
 * in kubectl.
 */
function equalTo(key: string, value: string, table: Table): Predicate {
  if (hasLabel(table, key)) return ({ labels }) => labelOf(labels, key) === value;
  const { parse, textOf, numberOf } = columnNamed(table, key);
  const number = parse?.(value);
  const text = value.toLowerCase();
  const texts = table.rows.map((row) => textOf(row, table.now).toLowerCase());
  const longer = number === undefined && texts.find((each) => each.startsWith(`${text} `));
  if (longer && !texts.includes(text))
    throw new UnsupportedFilter(`Put a value with a space in quotes: ${key}="${longer}".`);
  return (row) =>
    textOf(row, table.now).toLowerCase() === text ||
    (number !== undefined && numberOf(row, table.now) === number);
}

function comparison(key: string, operator: string, value: string, table: Table): Predicate {
  const isColumn = table.columns.some(({ name }) => name.toLowerCase() === key.toLowerCase());
  const column = isColumn || !hasLabel(table, key) ? columnNamed(table, key) : undefined;
  if (!column?.parse)
    throw new UnsupportedFilter(
      `${operator} is not supported for ${key}, which is not a column of numbers or times.`,
    );
  const limit = column.parse(showQuoted(value));
  if (limit === undefined)
    throw new UnsupportedFilter(`${key}${operator} needs a value like those in its column.`);
  return (row) => comparisons[operator]!(column.numberOf(row, table.now) ?? Number.NaN, limit);
}

function containing(word: string, { columns, now }: Table): Predicate {
  const has = (text: string): boolean => text.toLowerCase().includes(word);
  return (row) =>
    columns.some(({ textOf }) => has(textOf(row, now))) ||
    Object.entries(row.labels).some(([key, value]) => has(key) || has(value));
}

const not =
  (matches: Predicate): Predicate =>
  (row) =>
    !matches(row);

function predicateOf(term: string, table: Table): Predicate {
  const alternatives = term.split(OR).filter(Boolean);
  if (alternatives.length > 1) {
    const predicates = alternatives.map((each) => predicateOf(each, table));
    return (row) => predicates.some((matches) => matches(row));
  }
  if (/^![^=]/.test(term)) {
    const rest = term.slice(1);
    return hasLabel(table, rest)
      ? ({ labels }) => labelOf(labels, rest) === undefined
      : not(predicateOf(rest, table));
  }
  const [, key, operator = "", value = ""] =
    SET_REQUIREMENT.exec(term) ?? REQUIREMENT.exec(term) ?? [];
  if (key === undefined)
    return anyOf(term.toLowerCase().split("|").filter(Boolean), table, (word) =>
      containing(word, table),
    );
  if (operator in comparisons) return comparison(key, operator, value, table);
  const values = value.split(/[,|]/).map((each) => each.trim());
  const isIn = anyOf(values, table, (each) => equalTo(key, each, table));
  return operator === "notin" || operator === "!=" ? not(isIn) : isIn;
}

/** Returns the rows that match every term of the filter. */
export function filterRows(table: Table, filter: string): Filtered {
  // k9s puts -l before a selector, and kubectl allows spaces around an operator.
  const terms =
    hideQuoted(filter)
      .replace(/^\s*-l\s+/, "")
      .replaceAll(/\s*([=<>]=?|!=|\|)\|?\s*/g, "$1")
      .match(TERM) ?? [];
  try {
    const predicates = terms.map((term) => predicateOf(term, table));
    return { rows: table.rows.filter((row) => predicates.every((matches) => matches(row))) };
  } catch (error) {
    if (!(error instanceof UnsupportedFilter)) throw error;
    return { rows: [], problem: showQuoted(error.message) };
  }
}
