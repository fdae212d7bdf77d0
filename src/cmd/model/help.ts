// The text of `--help`.
import { displayName } from "../../components/model/component-names.ts";
import type { AnyCommand, Flag } from "./flags.ts";
import { type CommandEntry, namesOf } from "./row.ts";

/**
 * The maximum width of the flag column. The description of a longer flag starts on the next line.
 */
const MAX_FLAG_WIDTH = 32;
/** A command with more flags than this lists the common ones in a separate section. */
const MAX_UNSORTED_FLAGS = 12;
const MIN_WIDTH = 40;
const INDENT = 2;

/** The columns of the terminal, or 80 in a pipe. */
export const terminalWidth = (): number =>
  Math.max(MIN_WIDTH, process.stdout.columns || Number(process.env.COLUMNS) || 80);

/**
 * Fills lines of `width` with as many of the pieces as fit. A longer piece gets a line of its own.
 */
function fill(pieces: readonly string[], width: number): string[] {
  const lines: string[] = [];
  for (const piece of pieces) {
    const last = lines.at(-1);
    if (last !== undefined && last.length + 1 + piece.length <= width)
      lines[lines.length - 1] = `${last} ${piece}`;
    else lines.push(piece);
  }
  return lines;
}

/** Wraps `text` to the right of `left`. */
function wrapAfter(left: string, text: string, width: number): string[] {
  return fill(text.split(" "), width - left.length).map(
    (line, i) => (i === 0 ? left : " ".repeat(left.length)) + line,
  );
}

/**
 * Wraps each line. If a line looks like a table row, its continuation lines are indented to the
 * second column.
 */
export const paragraph = (text: string, width: number): string =>
  text
    .split("\n")
    .flatMap((line) => {
      const left = /^ +(\S+ {2,})?/.exec(line)?.[0] ?? "";
      return wrapAfter(left, line.slice(left.length), width);
    })
    .map((line) => `${line}\n`)
    .join("");

/**
 * Wraps a long command line before a flag, with backslash continuations, so that it can be pasted
 * into a shell.
 */
const shellLines = (call: string, width: number): string[] =>
  fill(call.split(/ (?=-)/), width - 4).map(
    (line, i, all) => `${i > 0 ? "  " : ""}${line}${i < all.length - 1 ? " \\" : ""}`,
  );

/** The default as help shows it; empty for none, false and 0. */
export function formatDefault(flag: Flag<unknown>): string {
  const { fallback } = flag;
  if (fallback === undefined) return "";
  if (flag.show) return flag.show(fallback);
  // Sets of "key=value" are empty by default.
  return typeof fallback === "object" ? "" : String(fallback || "");
}

/** A titled block with an empty line before it; nothing if it has no lines. */
export const section = (title: string, lines: readonly string[]): string =>
  lines.length === 0
    ? ""
    : `\n${title}:\n${lines.map((line) => `${" ".repeat(INDENT)}${line}\n`).join("")}`;

/** Commands with their summaries for a `section`, aligned as if all of `alignWith` were listed. */
export function commandLines(
  rows: readonly CommandEntry[],
  width: number,
  alignWith: readonly CommandEntry[] = rows,
): string[] {
  const left = Math.max(...alignWith.map(({ name }) => displayName(name).length));
  return rows.flatMap(({ name, summary }) =>
    wrapAfter(`${displayName(name).padEnd(left)}  `, summary, width - INDENT),
  );
}

type NamedFlag = readonly [name: string, flag: Flag<unknown>];

function flagLines(
  flags: readonly NamedFlag[],
  width: number,
  maxColumn = Math.floor(width * 0.35),
): string[] {
  const rows = flags.map(([name, f]) => {
    const left = `${f.short && f.short !== name ? `-${f.short}, ` : "    "}${name.length === 1 ? "-" : "--"}${name}${f.placeholder ? ` ${f.placeholder}` : ""}`;
    const defaultText = formatDefault(f);
    return [left, `${f.help}${defaultText === "" ? "" : ` (default ${defaultText})`}`] as const;
  });
  const column = Math.min(
    Math.max(0, ...rows.map(([left]) => left.length)),
    MAX_FLAG_WIDTH,
    maxColumn,
  );
  return rows.flatMap(([left, text]) => {
    const isLong = left.length > column;
    return [
      ...(isLong ? [left] : []),
      ...wrapAfter(`${(isLong ? "" : left).padEnd(column)}  `, text, width - INDENT),
    ];
  });
}

/** The common flags are the `everydayFlags`, or else those that the examples use, in their order. */
function flagSections({ flags, examples = [], everydayFlags }: AnyCommand, width: number): string {
  const all = Object.entries(flags).filter(([, flag]) => !flag.hidden);
  const used = everydayFlags
    ? Object.keys(everydayFlags)
    : examples.flatMap(([call]) =>
        [...call.matchAll(/ --?([\w-]+)/g)].map(([, flagName]) => flagName),
      );
  const common = new Set(
    used.flatMap((flagName) =>
      all.filter(([name, { short }]) => name === flagName || short === flagName),
    ),
  );
  if (all.length <= MAX_UNSORTED_FLAGS || common.size === 0)
    return section("Flags", flagLines(all, width));
  const others = all.filter((entry) => !common.has(entry));
  return (
    section("Common flags", flagLines([...common], width)) +
    section("Other flags", flagLines(others, width))
  );
}

const summaryOf = (c: AnyCommand, commands: readonly CommandEntry[]): string =>
  c.summary ?? commands.find(({ name }) => name === c.name)?.summary ?? "";

/** Help that fits one screen: the examples, the `everydayFlags`, and how to see the others. */
export function shortHelpText(
  c: AnyCommand,
  width: number,
  commands: readonly CommandEntry[],
): string {
  const { name, flags, examples = [], everydayFlags = {} } = c;
  const calls = examples.flatMap(([call]) => shellLines(call, width - INDENT));
  const everyday = Object.entries(everydayFlags).map(
    ([flagName, help]): NamedFlag => [flagName, { ...flags[flagName]!, help }],
  );
  return [
    paragraph(summaryOf(c, commands), width),
    section("Examples", calls),
    section("Everyday flags", flagLines(everyday, width, Math.floor(width / 2))),
    paragraph(`\n'kubun ${displayName(name)} --help | less' shows all flags.`, width),
  ].join("");
}

/** @param commands the command table, for the summary, aliases and subcommands */
export function helpText(
  c: AnyCommand,
  width: number,
  commands: readonly CommandEntry[] = [],
): string {
  const name = displayName(c.name);
  // Flags come first where the arguments are another command line.
  const usage = [
    "kubun",
    name,
    ...(c.forwardsArguments || c.usage?.includes(" -- ")
      ? ["[flags]", c.usage]
      : [c.usage, "[flags]"]),
  ].filter((word) => word !== undefined);
  const aliases = commands
    .flatMap((row) => (row.name === c.name ? namesOf(row) : []))
    .filter((alias) => alias !== name);
  const examples = (c.examples ?? []).flatMap(([call, what]) => [
    ...fill(what.split(" "), width - INDENT - 2).map((line) => `# ${line}`),
    ...shellLines(call, width - INDENT),
  ]);
  const subcommands = commands.filter((row) => row.name.startsWith(`${c.name} `));
  return [
    paragraph(summaryOf(c, commands), width),
    c.description ? `\n${paragraph(c.description, width)}` : "",
    section("Examples", examples),
    section("Usage", [usage.join(" ")]),
    section(
      "Aliases",
      aliases.map((alias) => `kubun ${alias}`),
    ),
    section("Subcommands", commandLines(subcommands, width)),
    flagSections(c, width),
  ].join("");
}
