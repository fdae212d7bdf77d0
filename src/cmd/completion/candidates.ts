// Computes shell completions from the command and flag tables.

import { parseClusterName } from "../../cluster/model/cluster-name.ts";
import { displayName } from "../../cluster/model/component-names.ts";
import { clusterFlags, clusterNames } from "../model/find-cluster.ts";
import { withConfigFlag } from "../model/flag-file.ts";
import { type AnyCommand, type Candidate, type Candidates, type Flag, type Parsed, parseFlags } from "../model/flags.ts";
import { namesOf, type Row } from "../model/row.ts";

const none: Candidates = { list: [] };
const plain = (texts: readonly string[]): Candidate[] => texts.map((text) => ({ text, help: "" }));

/** @param words the arguments after "kubun". The last is being typed, and may be empty */
export async function candidates(commands: readonly Row[], words: readonly string[]): Promise<Candidates> {
  const typed = words.at(-1) ?? "";
  const before = words.slice(0, -1);
  // Short names such as "store" are accepted, but only the names that help shows are proposed.
  const displayed = commands.map((row) => ({ ...row, name: displayName(row.name) }));
  if (before.length === 0 || before[0] === "help") return { list: nextWords(displayed, before.slice(1)) };
  const accepted = [...commands, ...displayed];
  const found = accepted
    .filter((row) => namesOf(row).some((name) => name.split(" ").every((word, i) => word === before[i])))
    .reduce<Row | undefined>((longest, row) => (longest && longest.name.length > row.name.length ? longest : row), undefined);
  const length = found?.name.split(" ").length ?? 0;
  // A command can also have subcommands, as with "store" and "store snapshot save".
  const next = nextWords(accepted, before);
  if (!found || (next.length > 0 && before.length > length)) return { list: next };
  const own = await commandCandidates(commands, withConfigFlag(await found.load()), before.slice(length), typed);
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

async function commandCandidates(commands: readonly Row[], c: AnyCommand, before: readonly string[], typed: string): Promise<Candidates> {
  const previous = before.at(-1);
  const parsed = parseSoFar(c, before);
  if (c.forwardsArguments && parsed?.args.length) {
    const args = [...parsed.args, typed];
    if (c.complete) return ignoringErrors(() => c.complete!(parsed.values, args));
    // The arguments of `install` are a kubun command, so complete them recursively. `run` takes another program, so offer files.
    return c.words ? candidates(commands, args) : { list: [], paths: "files" };
  }
  const assigned = /^(--[\w-]+=)/.exec(typed)?.[1];
  if (assigned) {
    const { list, paths } = values(c, assigned.slice(2, -1));
    return { list: list.map(({ text, help }) => ({ text: assigned + text, help })), paths };
  }
  if (takesValue(c, previous)) return values(c, nameOf(c, previous!)!);
  const flags = Object.entries(c.flags)
    .filter(([name, flag]) => !flag.hidden && name.length > 1)
    .map(([name, flag]) => ({ text: `--${name}`, help: flag.help }));
  if (typed.startsWith("-")) return { list: flags };
  if (!parsed) return none;
  if (c.complete) return ignoringErrors(() => c.complete!(parsed.values, [typed]));
  if (c.words) return ignoringErrors(async () => ({ list: plain(await c.words!(parsed.values, parsed.args)) }));
  return (c.maxArguments ?? 0) > 0 ? { list: [], paths: "files" } : { list: typed === "" ? flags : [] };
}

/** Parses the words typed so far. Returns undefined if they are not valid yet, as when the last flag lacks a value. */
function parseSoFar(c: AnyCommand, words: readonly string[]): Parsed | undefined {
  try {
    return parseFlags({ ...c, maxArguments: Number.POSITIVE_INFINITY }, words);
  } catch {
    return undefined;
  }
}

/** Turns an error into no candidates, because a shell cannot show it. The cluster may be missing, stopped or another user's. */
const ignoringErrors = (find: () => Promise<Candidates>): Promise<Candidates> => find().catch(() => none);

const namesCluster = ({ parse, placeholder }: Flag<unknown>): boolean =>
  parse === parseClusterName || parse === clusterFlags.name.parse || placeholder === "SOURCE";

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
  if (namesCluster(flag)) return { list: plain(clusterNames()) };
  if (flag.choices) return { list: plain(flag.choices) };
  if (flag.boolean) return { list: plain(["true", "false"]) };
  if (flag.placeholder === "DIR") return { list: [], paths: "folders" };
  return flag.placeholder?.startsWith("FILE") || flag.placeholder === "SOCKET" ? { list: [], paths: "files" } : none;
}
