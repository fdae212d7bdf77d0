// The command line of a program that kubun stands in for on a node, such as crictl or kubeadm.
import { type FlagTable, type FlagValues, parseFlags, UsageError } from "./flags.ts";

export interface Subcommand<Context, F extends FlagTable = FlagTable> {
  /** Each is one or more words. Messages show the first. */
  readonly names: readonly string[];
  /** Its arguments: "CONTAINER [COMMAND]...". Absent if it takes none. */
  readonly usage?: string;
  readonly flags: F;
  /** Everything from the first argument on is an argument, also what looks like a flag. */
  readonly forwardsArguments?: true;
  /** May return an exit code. */
  run(flags: FlagValues<F>, args: string[], context: Context): Promise<number | void>;
}

/** Returns a function that types a subcommand's flags, and erases them for a table. */
export const subcommandOf =
  <Context>() =>
  <F extends FlagTable>(subcommand: Subcommand<Context, F>): Subcommand<Context> =>
    subcommand as Subcommand<Context>;

export const printLine = (line: string): void => void process.stdout.write(`${line}\n`);

/** Gives a flag its one-letter name. */
export const withShort = <T extends object>(short: string, flag: T): T => ({ ...flag, short });

/** Splits "-it" into "-i" and "-t", before the first argument. */
function splitShortFlags(argv: readonly string[], flags: FlagTable): string[] {
  const letters = Object.values(flags).flatMap((flag) => (flag.boolean && flag.short) || []);
  const isGroup = (word: string): boolean =>
    /^-\w{2,}$/.test(word) && [...word.slice(1)].every((letter) => letters.includes(letter));
  const firstArgument = argv.findIndex(
    (word, i) => !word.startsWith("-") && !/^-(-[^=]+|\w)$/.test(argv[i - 1] ?? ""),
  );
  return argv.flatMap((word, i) =>
    isGroup(word) && (firstArgument < 0 || i < firstArgument)
      ? Array.from(word.slice(1), (letter) => `-${letter}`)
      : [word],
  );
}

function helpOf<Context>(program: string, { names, usage, flags }: Subcommand<Context>): string {
  const lines = Object.entries(flags).map(([name, { short, placeholder, help }]) => {
    const spelling = [short && `-${short},`, `--${name}`, placeholder].filter(Boolean).join(" ");
    return `  ${spelling.padEnd(32)} ${help}`;
  });
  return [`Usage: ${program} ${names[0]} [FLAGS] ${usage ?? ""}`.trimEnd(), ...lines].join("\n");
}

export interface StandIn<Context> {
  program: string;
  /** Says what the program is, and which commands it has. */
  about: string;
  subcommands: readonly Subcommand<Context>[];
}

/** Runs the subcommand that `words` name. Throws a UsageError for what the stand-in lacks. */
export async function runSubcommand<Context>(
  { program, about, subcommands }: StandIn<Context>,
  words: readonly string[],
  context: Context,
): Promise<number | void> {
  const names = subcommands.flatMap(({ names }) => names);
  const name = names.find((name) => name.split(" ").every((word, i) => word === words[i]));
  const subcommand = subcommands.find(({ names }) => names.includes(name ?? ""));
  if (!name || !subcommand) throw new UsageError(`${[program, ...words].join(" ")}: ${about}`);

  const { flags, usage = "", forwardsArguments } = subcommand;
  const maxArguments = usage.includes("...") ? Number.POSITIVE_INFINITY : Number(usage !== "");
  const argv = splitShortFlags(words.slice(name.split(" ").length), flags);
  const table = { name: `${program} ${name}`, flags, maxArguments };
  const parsed = parseFlags(forwardsArguments ? { ...table, forwardsArguments } : table, argv);
  if (parsed.help) return printLine(helpOf(program, subcommand));
  const required = usage.split(" ").filter((word) => /^[A-Z]/.test(word));
  if (parsed.args.length < required.length)
    throw new UsageError(`${program} ${name} needs ${required.join(" and ").replace("...", "")}`);
  return subcommand.run(parsed.values, parsed.args, context);
}
