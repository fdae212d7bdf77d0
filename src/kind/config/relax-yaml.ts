// kind's YAML parser accepts some files that the specification does not.
import { parseTree } from "../../api/config/syntax-tree.ts";

/** Far enough to be inside any block collection. */
const INDENT = " ".repeat(40);

/** Repairs the first syntax error if kind overlooks it. */
function repair(text: string): string | undefined {
  const [error] = parseTree(text, "strings").document.errors;
  const insert = (spaces: string): string =>
    text.slice(0, error!.pos[0]) + spaces + text.slice(error!.pos[0]);
  if (error?.message.startsWith("Comments must be separated")) return insert(" ");
  const isNextLineOfFlow =
    error?.message.includes("must be sufficiently indented") &&
    !text.startsWith(INDENT, error.pos[0] - INDENT.length);
  return isNextLineOfFlow && error!.pos[0] < text.length ? insert(INDENT) : undefined;
}

/**
 * Returns the text with a space before each comment, and with the lines of `[…]` and `{…}`
 * indented. Line numbers stay the same.
 */
export function relaxYaml(text: string): string {
  let relaxed = text;
  for (let next = repair(relaxed); next !== undefined; next = repair(relaxed)) relaxed = next;
  // A bracket that is never closed has swallowed the rest of the file, so its first error says
  // more.
  return parseTree(relaxed, "strings").document.errors.length > 0 ? text : relaxed;
}
