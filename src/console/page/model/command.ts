// Splits a command line into words, with a shell's quotes and backslashes but no expansions.

const WORD = /(?:\\.|'[^']*'|"(?:\\.|[^"\\])*"|[^\s'"\\])+/g;
const QUOTED = /\\(.)|'([^']*)'|"((?:\\.|[^"\\])*)"/g;

/** Returns undefined if a quote is not closed, or the line ends with a backslash. */
export function splitCommand(line: string): string[] | undefined {
  if (line.replace(WORD, "").trim()) return undefined;
  return (line.match(WORD) ?? []).map((word) =>
    word.replace(
      QUOTED,
      (_, escaped?: string, single?: string, double?: string) =>
        escaped ?? single ?? double!.replace(/\\(["\\$`])/g, "$1"),
    ),
  );
}
