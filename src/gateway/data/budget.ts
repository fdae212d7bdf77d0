// Limits the time that regular expressions take for one request, however many rules there are.
import { BadRequest } from "../model/errors.ts";
import type { Pattern } from "../model/table.ts";

/** RE2 takes about 15 ns for a step. */
const MAX_STEPS = 2_000_000;
const MAX_TOTAL_STEPS = 10_000_000;

export interface RegexBudget {
  /** The steps that were used so far. */
  steps: number;
}

/**
 * Adds the cost of matching `text` to the request's budget and returns the pattern. Throws
 * BadRequest if a step limit is exceeded.
 */
export function chargeRegexCost(budget: RegexBudget, pattern: Pattern, text: string): Pattern {
  const cost = pattern.cost(text);
  budget.steps += cost;
  if (cost <= MAX_STEPS && budget.steps <= MAX_TOTAL_STEPS) return pattern;
  throw new BadRequest(
    "the path, a header or a parameter is too long for the routes' regular expressions",
  );
}

export const matchesValue = (
  budget: RegexBudget,
  value: string | Pattern,
  text: string,
): boolean =>
  typeof value === "string" ? text === value : chargeRegexCost(budget, value, text).test(text);
