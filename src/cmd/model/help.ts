// The text of `--help`.
import { displayName } from "../../cluster/model/component-names.ts";
import type { AnyCommand, Flag } from "./flags.ts";
import { namesOf, type Row } from "./row.ts";

/** A longer flag has its text on the next line, so that it does not push all others to the right. */
const MAX_FLAG_WIDTH = 44;

/** The default as help shows it; empty for none, false and 0. */
export function shownDefault(flag: Flag<unknown>): string {
  const { fallback } = flag;
  if (fallback === undefined) return "";
  if (flag.show) return flag.show(fallback);
  // Sets of "key=value" are empty by default.
  return typeof fallback === "object" ? "" : String(fallback || "");
}

/** A titled block with an empty line before it; nothing if it has no lines. */
export const section = (title: string, lines: readonly string[]): string =>
  lines.length === 0 ? "" : `\n${title}:\n${lines.map((line) => `  ${line}\n`).join("")}`;

/** Commands with their summaries, aligned as if all of `among` were listed. */
export function commandLines(rows: readonly Row[], among: readonly Row[] = rows): string[] {
  const width = Math.max(...among.map(({ name }) => displayName(name).length));
  return rows.map(({ name, summary }) => `${displayName(name).padEnd(width)}  ${summary}`);
}

function flagLines({ flags }: AnyCommand): string[] {
  const rows = Object.entries(flags)
    .filter(([, f]) => !f.hidden)
    .map(([name, f]) => {
      const left = `${f.short && f.short !== name ? `-${f.short}, ` : "    "}${name.length === 1 ? "-" : "--"}${name}${f.placeholder ? ` ${f.placeholder}` : ""}`;
      const shown = shownDefault(f);
      return [left, `${f.help}${shown === "" ? "" : ` (default ${shown})`}`] as const;
    });
  const width = Math.max(0, ...rows.map(([left]) => Math.min(left.length, MAX_FLAG_WIDTH)));
  return rows.flatMap(([left, text]) => (left.length > width ? [left, `${" ".repeat(width)}  ${text}`] : `${left.padEnd(width)}  ${text}`));
}

/** @param commands the command table, for aliases and subcommands */
export function helpText(c: AnyCommand, commands: readonly Row[] = []): string {
  const name = displayName(c.name);
  // Flags come first where the arguments are another command line.
  const usage = ["kubun", name, ...(c.passesOn || c.usage?.includes(" -- ") ? ["[flags]", c.usage] : [c.usage, "[flags]"])].filter(
    (word) => word !== undefined,
  );
  const aliases = commands.flatMap((row) => (row.name === c.name ? namesOf(row) : [])).filter((alias) => alias !== name);
  return [
    `${c.summary}\n`,
    c.description ? `\n${c.description}\n` : "",
    section("Examples", c.examples?.flatMap(([call, what]) => [`# ${what}`, call]) ?? []),
    section("Usage", [usage.join(" ")]),
    section(
      "Aliases",
      aliases.map((alias) => `kubun ${alias}`),
    ),
    section("Subcommands", commandLines(commands.filter((row) => row.name.startsWith(`${c.name} `)))),
    section("Flags", flagLines(c)),
  ].join("");
}
