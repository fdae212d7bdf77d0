// Computes shell completions from the command and flag tables.

import { withConfigFlag } from "../model/flag-file.ts";
import { type AnyCommand, UsageError } from "../model/flags.ts";
import type { Row } from "../model/row.ts";

export interface Candidate {
  readonly text: string;
  readonly help: string;
}

export interface Candidates {
  readonly list: readonly Candidate[];
  /** Whether the shell should also complete files or directories. */
  readonly paths?: "files" | "folders";
}

const none: Candidates = { list: [] };
const plain = (texts: readonly string[]): Candidate[] => texts.map((text) => ({ text, help: "" }));

/** @param words the arguments after "kubun". The last is being typed, and may be empty */
export async function candidates(commands: readonly Row[], words: readonly string[]): Promise<Candidates> {
  const typed = words.at(-1) ?? "";
  const before = words.slice(0, -1);
  const found = commands
    .filter(({ name }) => name.split(" ").every((word, i) => word === before[i]))
    .reduce<Row | undefined>((longest, row) => (longest && longest.name.length > row.name.length ? longest : row), undefined);
  const length = found?.name.split(" ").length ?? 0;
  // "store" is both a command and the prefix of others.
  const next = nextWords(commands, before);
  if (!found || (next.length > 0 && before.length > length)) return { list: next };
  const own = await ofCommand(commands, withConfigFlag(await found.load()), before.slice(length), typed);
  return { ...own, list: [...(typed.startsWith("-") ? [] : next), ...own.list] };
}

/** The distinct command words that can follow `before`. */
function nextWords(commands: readonly Row[], before: readonly string[]): Candidate[] {
  const found = new Map<string, string>();
  for (const { name, summary } of commands) {
    const parts = name.split(" ");
    const word = parts[before.length];
    if (word === undefined || !before.every((part, i) => part === parts[i])) continue;
    if (parts.length === before.length + 1) found.set(word, summary);
    else if (!found.has(word)) found.set(word, `${[...before, word].join(" ")} …`);
  }
  return [...found].map(([text, help]) => ({ text, help }));
}

async function ofCommand(commands: readonly Row[], c: AnyCommand, before: readonly string[], typed: string): Promise<Candidates> {
  const first = before.findIndex((word, i) => !word.startsWith("-") && !takesValue(c, before[i - 1]));
  // The arguments of such a command are another command with its flags.
  if (c.passesOn && first >= 0) return candidates(commands, [...before.slice(first), typed]);
  const assigned = /^(--[\w-]+=)/.exec(typed)?.[1];
  if (assigned) {
    const { list, paths } = values(c, assigned.slice(2, -1));
    return { list: list.map(({ text, help }) => ({ text: assigned + text, help })), paths };
  }
  const previous = before.at(-1);
  if (takesValue(c, previous)) return values(c, nameOf(c, previous!)!);
  const flags = Object.entries(c.flags)
    .filter(([name, flag]) => !flag.hidden && name.length > 1)
    .map(([name, flag]) => ({ text: `--${name}`, help: flag.help }));
  if (typed.startsWith("-")) return { list: flags };
  const words = await proposed(c);
  if (words.length > 0) return { list: plain(words) };
  return (c.maxArguments ?? 0) > 0 ? { list: [], paths: "files" } : { list: typed === "" ? flags : [] };
}

/** A command's argument completions. Empty without a cluster to query. */
async function proposed(c: AnyCommand): Promise<readonly string[]> {
  try {
    return (await c.words?.()) ?? [];
  } catch (error) {
    if (error instanceof UsageError) return [];
    throw error;
  }
}

/** The flag that a word names, as "--name" or "-n". */
function nameOf(c: AnyCommand, word: string): string | undefined {
  if (word.startsWith("--")) return word.slice(2) in c.flags ? word.slice(2) : undefined;
  return /^-\w$/.test(word) ? Object.keys(c.flags).find((name) => name === word[1] || c.flags[name]!.short === word[1]) : undefined;
}

function takesValue(c: AnyCommand, word: string | undefined): boolean {
  const name = word === undefined ? undefined : nameOf(c, word);
  return name !== undefined && !c.flags[name]!.boolean;
}

function values(c: AnyCommand, name: string): Candidates {
  const flag = c.flags[name];
  if (!flag) return none;
  if (flag.choices) return { list: plain(flag.choices) };
  if (flag.boolean) return { list: plain(["true", "false"]) };
  if (flag.placeholder === "DIR") return { list: [], paths: "folders" };
  return flag.placeholder?.startsWith("FILE") || flag.placeholder === "SOCKET" ? { list: [], paths: "files" } : none;
}
