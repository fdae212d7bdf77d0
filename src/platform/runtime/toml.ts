import { runtime } from "./runtime.ts";

function errorIn(text: string): string | undefined {
  try {
    runtime.parseToml(text);
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

/**
 * The errors have no position, so this searches for the shortest beginning of the text that has
 * the same error.
 */
function lineOf(message: string, lines: readonly string[]): number {
  let [low, high] = [1, lines.length];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (errorIn(`${lines.slice(0, middle).join("\n")}\n`) === message) high = middle;
    else low = middle + 1;
  }
  return low;
}

/** Parses TOML, preserving the order of tables. Throws an Error with the line of a syntax error. */
export function parseToml(text: string): Record<string, unknown> {
  try {
    return runtime.parseToml(text);
  } catch (cause) {
    const { message } = cause as Error;
    const lines = text.split("\n");
    const line = lineOf(message, lines);
    const hint = lines[line - 1]!.includes("\u00a0")
      ? "; it has a no-break space (U+00A0) in place of a space"
      : "";
    throw new Error(`line ${line}: ${message}${hint}`, { cause });
  }
}
