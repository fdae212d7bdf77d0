// Texts in an expression that the function they are given to can never read.
import type { Expr, Issue } from "./ast.ts";
import { tokenize } from "./lexer.ts";
import { regex } from "./library/regex.ts";
import { parseDuration, parseTimestamp } from "./library/time.ts";
import { CelError } from "./model/values.ts";

const readers = new Map<string, (text: string) => unknown>([
  ["duration", parseDuration],
  ["timestamp", parseTimestamp],
  ["matches", regex],
]);

export function unreadable(e: Expr): Issue | undefined {
  if (e.kind !== "call") return undefined;
  const [read, text] = [readers.get(e.name), e.args.at(-1)];
  if (!read || text?.kind !== "literal" || typeof text.value !== "string") return undefined;
  try {
    read(text.value);
    return undefined;
  } catch (error) {
    if (error instanceof CelError) return { at: text.at, message: `invalid ${e.name} argument` };
    throw error;
  }
}

/** Field names in backticks are part of CEL, but Kubernetes does not turn them on. */
export const quotedNames = (source: string): Issue[] =>
  tokenize(source).flatMap(({ kind, at }) => (kind === "quoted" ? [{ at, message: "unsupported syntax: '`'" }] : []));
