import { expect, test } from "bun:test";
import { withConfigFlag } from "./model/flag-file.ts";
import { parseFlags } from "./model/flags.ts";
import { commandOf } from "./names.ts";
import { commands } from "./table.ts";

/**
 * The words after "kubun" in a line of shell, up to a pipe, a redirection or the end of a
 * substitution.
 */
const wordsOf = (line: string): string[] => /\bkubun ([^|<>)]*)/.exec(line)![1]!.trim().split(" ");

for (const row of commands) {
  test(`'kubun ${row.name}' has examples, which call it with flags that it has`, async () => {
    const command = withConfigFlag(await row.load());
    expect(command.examples).not.toBeEmpty();
    for (const [line] of command.examples!) {
      const words = wordsOf(line);
      expect(commandOf(words)?.name, line).toBe(row.name);
      expect(
        () => parseFlags(command, words.slice(row.name.split(" ").length)),
        line,
      ).not.toThrow();
    }
    expect(command.name).toBe(row.name);
  });
}
