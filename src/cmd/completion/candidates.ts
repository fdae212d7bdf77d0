// Computes shell completions from the command and flag tables.

import { parseClusterName } from "../../cluster/model/cluster-name.ts";
import { displayName } from "../../components/model/component-names.ts";
import { clusterFlags, clusterNames } from "../model/find-cluster.ts";
import { withConfigFlag } from "../model/flag-file.ts";
import {
  type AnyCommand,
  type Candidate,
  type Candidates,
  type Flag,
  type ParsedFlags,
  parseFlags,
} from "../model/flags.ts";
import { type CommandEntry, namesOf } from "../model/row.ts";

const none: Candidates = { list: [] };
const withoutHelp = (texts: readonly string[]): Candidate[] =>
  texts.map((text) => ({ text, help: "" }));

/** @param validArgs the arguments after "kubun". The last is being typed, and may be empty */
export async function candidates(
  commands: readonly CommandEntry[],
  words: readonly string[],
): Promise<Candidates> {
  const currentWord = words.at(-1) ?? "";
  const previousWords = words.slice(0, -1);
  // Short names such as "store" are accepted, but only the names that help shows are proposed.
  const displayed = commands.map((row) => ({ ...row, name: displayName(row.name) }));
  if (previousWords.length === 0 || previousWords[0] === "help")
    return { list: nextWords(displayed, previousWords.slice(1)) };
  const accepted = [...commands, ...displayed];
  const found = accepted
    .filter((row) =>
      namesOf(row).some((name) => name.split(" ").every((word, i) => word === previousWords[i])),
    )
    .reduce<CommandEntry | undefined>(
      (longest, row) => (longest && longest.name.length > row.name.length ? longest : row),
      undefined,
    );
  const length = found?.name.split(" ").length ?? 0;
  // A command can also have subcommands, as with "store" and "store snapshot save".
  const next = nextWords(accepted, previousWords);
  if (!found || (next.length > 0 && previousWords.length > length)) return { list: next };
  const argumentCandidates = await commandCandidates(
    commands,
    withConfigFlag(await found.load()),
    previousWords.slice(length),
    currentWord,
  );
  return {
    ...argumentCandidates,
    list: [...(currentWord.startsWith("-") ? [] : next), ...argumentCandidates.list],
  };
}

/** The distinct command words that can follow `previousWords`. */
function nextWords(
  commands: readonly CommandEntry[],
  previousWords: readonly string[],
): Candidate[] {
  const found = new Map<string, string>();
  for (const { name, summary } of commands) {
    const parts = name.split(" ");
    const word = parts[previousWords.length];
    if (word === undefined || !previousWords.every((part, i) => part === parts[i])) continue;
    if (parts.length === previousWords.length + 1) found.set(word, summary);
    else if (!found.has(word)) found.set(word, `${[...previousWords, word].join(" ")} …`);
  }
  return [...found].map(([text, help]) => ({ text, help }));
}

async function commandCandidates(
  commands: readonly CommandEntry[],
  c: AnyCommand,
  previousWords: readonly string[],
  currentWord: string,
): Promise<Candidates> {
  const previous = previousWords.at(-1);
  const parsed = parseSoFar(c, previousWords);
  if (c.forwardsArguments && parsed?.args.length) {
    const args = [...parsed.args, currentWord];
    if (c.complete) return ignoringErrors(() => c.complete!(parsed.values, args));
    // The arguments of `install` are a kubun command, so complete them recursively. `run` takes
    // another program, so offer files.
    return c.validArgs ? candidates(commands, args) : { list: [], paths: "files" };
  }
  const flagPrefix = /^(--[\w-]+=)/.exec(currentWord)?.[1];
  if (flagPrefix) {
    const { list, paths } = values(c, flagPrefix.slice(2, -1));
    return { list: list.map(({ text, help }) => ({ text: flagPrefix + text, help })), paths };
  }
  if (takesValue(c, previous)) return values(c, nameOf(c, previous!)!);
  const flags = Object.entries(c.flags)
    .filter(([name, flag]) => !flag.hidden && name.length > 1)
    .map(([name, flag]) => ({ text: `--${name}`, help: flag.help }));
  if (currentWord.startsWith("-")) return { list: flags };
  if (!parsed) return none;
  if (c.complete) return ignoringErrors(() => c.complete!(parsed.values, [currentWord]));
  if (c.validArgs)
    return ignoringErrors(async () => ({
      list: withoutHelp(await c.validArgs!(parsed.values, parsed.args)),
    }));
  return (c.maxArguments ?? 0) > 0
    ? { list: [], paths: "files" }
    : { list: currentWord === "" ? flags : [] };
}

/**
 * Parses the words typed so far. Returns undefined if they are not valid yet, as when the last flag
 * lacks a value.
 */
function parseSoFar(c: AnyCommand, words: readonly string[]): ParsedFlags | undefined {
  try {
    return parseFlags({ ...c, maxArguments: Number.POSITIVE_INFINITY }, words);
  } catch {
    return undefined;
  }
}

/**
 * Turns an error into no candidates, because a shell cannot show it. The cluster may be missing,
 * stopped or another user's.
 */
const ignoringErrors = (find: () => Promise<Candidates>): Promise<Candidates> =>
  find().catch(() => none);

const takesClusterName = ({ parse, placeholder }: Flag<unknown>): boolean =>
  parse === parseClusterName || parse === clusterFlags.name.parse || placeholder === "SOURCE";

/** The flag that a word names, as "--name" or "-n". */
function nameOf(c: AnyCommand, word: string): string | undefined {
  if (word.startsWith("--")) return word.slice(2) in c.flags ? word.slice(2) : undefined;
  return /^-\w$/.test(word)
    ? Object.keys(c.flags).find((name) => name === word[1] || c.flags[name]!.short === word[1])
    : undefined;
}

function takesValue(c: AnyCommand, word: string | undefined): boolean {
  const name = word === undefined ? undefined : nameOf(c, word);
  return name !== undefined && !c.flags[name]!.boolean;
}

function values(c: AnyCommand, name: string): Candidates {
  const flag = c.flags[name];
  if (!flag) return none;
  if (takesClusterName(flag)) return { list: withoutHelp(clusterNames()) };
  if (flag.choices) return { list: withoutHelp(flag.choices) };
  if (flag.boolean) return { list: withoutHelp(["true", "false"]) };
  if (flag.placeholder === "DIR") return { list: [], paths: "folders" };
  return flag.placeholder?.startsWith("FILE") || flag.placeholder === "SOCKET"
    ? { list: [], paths: "files" }
    : none;
}
