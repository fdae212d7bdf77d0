// Command-line flags as tables. Accepts what Go's pflag accepts: --name value,
// --name=value, --bool, --bool=false, -v 2, -v=2, -v2, and `--` before arguments;
// and, as Kubernetes' components do, underscores for dashes in names.

import { closestMatch } from "../../api/options/nearest.ts";
import { integer, type Option } from "../../api/options/option.ts";
import { flagsOf, type Options } from "../../api/options/settings.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { displayName } from "../../cluster/model/component-names.ts";

export {
  bool,
  choice,
  duration,
  integer,
  list,
  optionalText,
  text,
} from "../../api/options/option.ts";
export { UsageError };

export type Flag<T> = Option<T>;

export type FlagTable = Record<string, Flag<unknown>>;
export type FlagValues<F extends FlagTable> = {
  [K in keyof F]: F[K] extends Flag<infer T> ? T : never;
};

/** The raw values of each flag, one for each time that it was given. */
export type RawFlagValues = ReadonlyMap<string, readonly string[]>;

/** `--v` and `-v`: how much is logged, as in every Kubernetes component. */
export const verbosity: Flag<number> = {
  ...integer("N", 0, "log verbosity, from 0 to 10", [0, 10]),
  short: "v",
  optionalValue: { text: "1", value: /^\d+$/ },
};

export interface Candidate {
  readonly text: string;
  readonly help: string;
}

/** The shell completion candidates for the word that is being typed. */
export interface Candidates {
  readonly list: readonly Candidate[];
  /**
   * Whether the shell should also complete files or directories. Installed completion scripts match
   * these values.
   */
  readonly paths?: "files" | "folders" | undefined;
}

export interface Command<F extends FlagTable> {
  readonly name: string;
  readonly summary: string;
  readonly flags: F;
  /** The settings of the component that the command runs, which are flags too. */
  readonly settings?: Options;
  /** Names of positional arguments for the help text: "DIR -t NAME". */
  readonly usage?: string;
  readonly maxArguments?: number;
  /**
   * Everything from the first argument on is passed to another command. With "flags too", an
   * unknown flag counts as that argument.
   */
  readonly forwardsArguments?: true | "flags too";
  /** --config is passed on too, instead of naming a file of flags. */
  readonly forwardsConfig?: true;
  /** The progress message: "stopping the cluster". */
  readonly progressMessage?: string;
  /** Shell completions for the argument after `args`, given the flags that were typed so far. */
  validArgs?(
    values: FlagValues<F>,
    args: readonly string[],
  ): readonly string[] | Promise<readonly string[]>;
  /**
   * Shell completions from the program that gets its arguments. The last of `args` is being typed.
   */
  complete?(values: FlagValues<F>, args: readonly string[]): Promise<Candidates>;
  /** Paragraphs that help prints below the summary, with their line breaks. */
  readonly description?: string;
  /**
   * The common ways to call it, with what each does: ["kubun logs kubelet -f", "Follow the
   * kubelet's log"]. Help lists their flags first.
   */
  readonly examples?: readonly (readonly [call: string, what: string])[];
  /**
   * The flags that help shows on a terminal, each with a description of one line. Without this, it
   * shows all.
   */
  readonly everydayFlags?: Readonly<Record<string, string>>;
  /**
   * Flags of other tools, with the flag to suggest for each: { "--agents": "--nodes" }. They are
   * not accepted.
   */
  readonly suggestions?: Readonly<Record<string, string>>;
  /**
   * Adjusts the flags before `kubun install` saves them. For example, paths become absolute, since
   * the service runs in another directory. A flag with an empty list of values is removed from the
   * settings file.
   */
  adjustServiceFlags?(texts: RawFlagValues): Promise<RawFlagValues>;
  run(values: FlagValues<F>, args: string[], given: ReadonlySet<keyof F>): Promise<number | void>;
}

/** Erases the flag types so that commands of all kinds fit one table. */
export type AnyCommand = Command<FlagTable>;
export const command = <F extends FlagTable>({ settings, ...c }: Command<F>): AnyCommand =>
  ({ ...c, flags: withSettings(c.name, c.flags, settings) }) as unknown as AnyCommand;

/** Merges a command's flags with its component's settings. Throws if both declare the same flag. */
export function withSettings(command: string, flags: FlagTable, settings: Options = {}): FlagTable {
  const options = flagsOf(settings);
  const duplicates = Object.keys(flags).filter((name) => name in options);
  if (duplicates.length > 0)
    throw new Error(
      `kubun ${command} declares --${duplicates.join(", --")}, which its system declares already`,
    );
  return { ...options, ...flags };
}

export interface ParsedFlags {
  values: Record<string, unknown>;
  args: string[];
  /** The names of the flags that the user set explicitly. */
  given: Set<string>;
  help: boolean;
}

/** Parses argv by a table. Throws UsageError naming the flag and the value. */
export function parseFlags(
  c: Pick<AnyCommand, "name" | "flags" | "maxArguments" | "forwardsArguments" | "suggestions">,
  argv: readonly string[],
): ParsedFlags {
  const shorts = new Map(
    Object.entries(c.flags).flatMap(([name, f]) => (f.short ? [[f.short, name] as const] : [])),
  );
  const values: Record<string, unknown> = Object.fromEntries(
    Object.entries(c.flags).map(([k, f]) => [k, f.fallback]),
  );
  const given = new Set<string>();
  const args: string[] = [];
  let help = false;
  for (let i = 0; i < argv.length; i++) {
    const arg = argv[i]!;
    if (arg === "--") {
      args.push(...argv.slice(i + 1));
      break;
    }
    if (!arg.startsWith("-") || arg === "-") {
      if (c.forwardsArguments) {
        args.push(...argv.slice(i));
        break;
      }
      args.push(arg);
      continue;
    }
    const long = arg.startsWith("--");
    const eq = arg.indexOf("=");
    const rawName = arg.slice(long ? 2 : 1, eq < 0 ? undefined : eq).replaceAll("_", "-");
    if (rawName === "help" || (!long && rawName === "h")) {
      help = true;
      continue;
    }
    // A short flag can have its value attached, as in "-v2" or "-ojson".
    const letter = long || c.flags[rawName] ? undefined : shorts.get(rawName[0] ?? "");
    const attached = letter !== undefined && rawName.length > 1 && !c.flags[letter]!.boolean;
    const name = attached
      ? letter
      : c.flags[rawName]
        ? rawName
        : long
          ? undefined
          : shorts.get(rawName);
    const flag = name === undefined ? undefined : c.flags[name];
    if (!flag && c.forwardsArguments === "flags too") {
      args.push(...argv.slice(i));
      break;
    }
    if (!flag || name === undefined)
      throw unknownFlag(c, arg.slice(0, eq < 0 ? undefined : eq), rawName);
    let value = attached ? arg.slice(2).replace(/^=/, "") : eq < 0 ? undefined : arg.slice(eq + 1);
    if (value === undefined) {
      const next = argv[i + 1];
      if (flag.boolean) value = "true";
      else if (flag.optionalValue && !(next !== undefined && flag.optionalValue.value.test(next)))
        value = flag.optionalValue.text;
      else if (i + 1 < argv.length) value = argv[++i]!;
      else throw new UsageError(`flag needs an argument: ${arg}`);
    }
    let parsed: unknown;
    try {
      parsed = flag.parse(value);
    } catch (e) {
      throw new UsageError(
        `invalid value ${JSON.stringify(value)} for flag --${name}: ${(e as Error).message}`,
      );
    }
    values[name] = flag.merge && given.has(name) ? flag.merge(values[name], parsed) : parsed;
    given.add(name);
  }
  if (!help && args.length > (c.maxArguments ?? 0)) {
    const extra = args[c.maxArguments ?? 0]!;
    const isName =
      c.flags.name && !c.maxArguments && !given.has("name") && /^[a-z0-9][-a-z0-9.]*$/.test(extra);
    throw new UsageError(
      `unexpected argument ${JSON.stringify(extra)} (${isName ? `did you mean --name ${extra}?` : seeHelp(c.name)})`,
    );
  }
  return { values, args, given, help };
}

function unknownFlag(
  c: Pick<AnyCommand, "name" | "flags" | "suggestions">,
  arg: string,
  rawName: string,
): UsageError {
  const known = Object.entries(c.flags).flatMap(([name, flag]) => (flag.hidden ? [] : [name]));
  // A single letter is too little for a suggestion, unless only one flag begins with it.
  const prefixMatches = known.filter((name) => name.startsWith(rawName));
  const name =
    rawName.length > 1
      ? closestMatch(rawName, known)
      : prefixMatches.length === 1
        ? prefixMatches[0]
        : undefined;
  const suggestion = c.suggestions?.[arg] ?? (name && `--${name}`);
  const hint = suggestion ? `did you mean ${suggestion}?` : seeHelp(c.name);
  return new UsageError(
    `unknown ${arg.startsWith("--") ? "flag" : "shorthand flag"}: ${arg} (${hint})`,
  );
}

const seeHelp = (command: string): string => `see 'kubun ${displayName(command)} --help'`;
