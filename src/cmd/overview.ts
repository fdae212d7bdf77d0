// The lists of commands that `kubun help` prints.
import { displayName } from "../components/model/component-names.ts";
import { commandLines, paragraph, section } from "./model/help.ts";
import type { CommandEntry } from "./model/row.ts";
import { commandGroups, commands } from "./table.ts";

const everydayNames = [
  "up",
  "down",
  "list",
  "status",
  "kubectl",
  "console",
  "logs",
  "image build",
  "clone",
  "run",
  "doctor",
];

/** Without the internal commands, which only kubun itself runs. */
const listed = commandGroups.filter((group) => group.label !== undefined);

const firstWord = ({ name }: CommandEntry): string => displayName(name).split(" ")[0]!;

/** Joins the words with commas, and truncates the list with "..." if it exceeds `width`. */
function shortened(words: readonly string[], width: number): string {
  const line = words.join(", ");
  return line.length <= width ? line : `${line.slice(0, line.lastIndexOf(", ", width - 5))}, ...`;
}

/** The everyday commands, and a line for each group. It fits a terminal of 80 by 24. */
export function shortOverview(width: number): string {
  const everyday = everydayNames.map((name) => commands.find((row) => row.name === name)!);
  const left = Math.max(...listed.map(({ label }) => label!.length)) + 2;
  const lines = listed.map(({ label, rows }) => {
    const words = new Set(rows.filter((row) => !everyday.includes(row)).map(firstWord));
    return label!.padEnd(left) + shortened([...words], width - left - 2);
  });
  return [
    paragraph("kubun runs Kubernetes clusters. To start one: kubun up --name dev --detach", width),
    section("Everyday commands", commandLines(everyday, width)),
    section("More commands", lines),
    paragraph(
      "\n'kubun COMMAND --help' shows its flags, and 'kubun help --all' every command.",
      width,
    ),
  ].join("");
}

/** Every command of these groups, with its summary. */
export function fullOverview(
  width: number,
  shown: readonly { title: string; rows: readonly CommandEntry[] }[] = listed,
): string {
  const all = shown.flatMap(({ rows }) => rows);
  const lists = shown.map(({ title, rows }) => section(title, commandLines(rows, width, all)));
  return `Usage:\n  kubun <command> [flags]\n${lists.join("")}${paragraph("\nRun 'kubun <command> --help' for a command's flags and examples.", width)}`;
}
