// The filter of a list: words, kubectl's label selectors, which also apply to columns, and k9s'
// `a|b` and `!a`.
import { labelOf, type Requirement, satisfiesRequirement } from "../../../api/rules/selectors.ts";

export interface Filterable {
  labels: Readonly<Record<string, string>>;
  /** The cells by column name, such as "nominated-node". Both are in lower case. */
  cellsByColumn: Readonly<Record<string, string>>;
  /** The cells and labels in lower case, which words are searched in. */
  filterText: string;
}

export interface Filtered<T> {
  rows: T[];
  /**
   * Why the filter is not supported. There are no rows then, because any selection could be
   * mistaken for the right one.
   */
  problem?: string;
}

type Predicate = (row: Filterable) => boolean;

class UnsupportedFilter extends Error {}

/** A set requirement such as `tier in (a, b)`, or any run of characters up to a space or comma. */
const TERM = /[^\s,]+\s+(?:in|notin)\s*\([^)]*\)?|[^\s,]+/g;
const SET_REQUIREMENT = /^(\S+)\s+(in|notin)\s*\(([^)]*)\)?$/;
const EQUALITY = /^([^=!]+)(==?|!=)(.*)$/;
const REGEX_SYNTAX = /[\^$*+?\\[\]{}()<>]/;

function requirementOf(term: string): Requirement | undefined {
  const [, key, operator, values] = SET_REQUIREMENT.exec(term) ?? EQUALITY.exec(term) ?? [];
  if (key === undefined) return undefined;
  const isNegated = operator === "notin" || operator === "!=";
  return {
    key,
    operator: isNegated ? "notin" : "in",
    values: values!.split(/[,|]/).map((value) => value.trim()),
  };
}

const hasLabel = (rows: readonly Filterable[], key: string): boolean =>
  rows.some(({ labels }) => labelOf(labels, key) !== undefined);

/**
 * A label takes precedence over a column of the same name, so that a selector selects what it does
 * in kubectl.
 */
function requirementPredicate(
  { key, operator, values }: Requirement,
  rows: readonly Filterable[],
): Predicate {
  if (hasLabel(rows, key))
    return ({ labels }) =>
      satisfiesRequirement({ operator, values: values.toSorted() }, labelOf(labels, key));
  if (/^(metadata|spec|status)\./.test(key))
    throw new UnsupportedFilter(
      `Field selectors such as ${key} are not supported. Use a column, as in status=running.`,
    );
  const inLowerCase = { operator, values: values.map((value) => value.toLowerCase()).sort() };
  return ({ cellsByColumn }) =>
    satisfiesRequirement(inLowerCase, labelOf(cellsByColumn, key.toLowerCase()));
}

function wordPredicate(word: string, rows: readonly Filterable[]): Predicate {
  const alternatives = word.toLowerCase().split("|").filter(Boolean);
  const matches: Predicate = ({ filterText }) =>
    alternatives.some((text) => filterText.includes(text));
  // These characters also occur in cells, such as a CronJob's schedule.
  if (REGEX_SYNTAX.test(word) && !rows.some(matches))
    throw new UnsupportedFilter(
      `No row contains ${word}. Regular expressions and comparisons are not supported, except for a|b.`,
    );
  return matches;
}

function predicateOf(term: string, rows: readonly Filterable[]): Predicate {
  const requirement = requirementOf(term);
  if (requirement) return requirementPredicate(requirement, rows);
  if (!term.startsWith("!")) return wordPredicate(term, rows);
  const excluded = term.slice(1);
  if (hasLabel(rows, excluded)) return ({ labels }) => labelOf(labels, excluded) === undefined;
  const matches = wordPredicate(excluded, rows);
  return (row) => !matches(row);
}

/** Returns the rows that match every term of the filter. */
export function filterRows<T extends Filterable>(rows: readonly T[], filter: string): Filtered<T> {
  // k9s puts -l before a selector, and kubectl allows spaces around an operator.
  const terms =
    filter
      .replace(/^\s*-l\s+/, "")
      .replaceAll(/\s*(==|!=|=)\s*/g, "$1")
      .match(TERM) ?? [];
  try {
    const predicates = terms.map((term) => predicateOf(term, rows));
    return { rows: rows.filter((row) => predicates.every((matches) => matches(row))) };
  } catch (error) {
    if (!(error instanceof UnsupportedFilter)) throw error;
    return { rows: [], problem: error.message };
  }
}
