// Parses a command line. Accepts what Go's pflag accepts: --name value,
// --name=value, --bool, --bool=false, -v 2, -v=2, -v2, and `--` before arguments;
// and, as Kubernetes' components do, underscores for dashes in names.
import { closestMatch } from "../../api/options/nearest.ts";
import { integer, type Option } from "../../api/options/option.ts";
import type { Options } from "../../api/options/settings.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { displayName } from "./component-names.ts";
import { checkFlags, parseFlagValue, problemsIn } from "./flag-errors.ts";

/** `--v` and `-v`: how much is logged, as in every Kubernetes component. */
export const verbosity: Option<number> = {
  ...integer("N", 0, "log verbosity, from 0 to 10", [0, 10]),
  short: "v",
  optionalValue: { text: "1", value: /^\d+$/ },
};

/** May be given more than once; a comma belongs to the value. */
export const repeated = (placeholder: string, help: string): Option<readonly string[]> => ({
  placeholder,
  fallback: [],
  help,
  parse: (s) => [s],
  merge: (before, next) => [...before, ...next],
});

/** The part of a command that describes its command line. */
export interface Syntax {
  readonly name: string;
  readonly flags: Options;
  readonly maxArguments?: number;
  readonly forwardsArguments?: true | "flags too";
  readonly suggestions?: Readonly<Record<string, string>>;
  /**
   * Only a component has this. It returns what is wrong with the flags that did parse, so that one
   * message can name everything. A component also reads empty values by `meansUnset`.
   */
  problemsOf?(parsed: GivenFlags): Promise<string[]> | string[];
}

/** Parsed flags, and the names of those that were given. */
export interface GivenFlags {
  values: Readonly<Record<string, unknown>>;
  given: ReadonlySet<string>;
}

export interface ParsedFlags {
  values: Record<string, unknown>;
  args: string[];
  /** The names of the flags that the user set explicitly. */
  given: Set<string>;
  help: boolean;
}

/**
 * Whether a value leaves a component's flag unset. Deployers' templates write `--wal-dir=` for a
 * variable without a value. Other commands refuse that, or `down --data-dir=` would take a default.
 */
export function meansUnset(flag: Option<unknown>, text: string): boolean {
  if (text !== "" || flag.boolean) return false;
  const hasNoDefault = flag.fallback === undefined;
  const isChoice = flag.choices !== undefined;
  return flag.isUnsetIfEmpty ?? (hasNoDefault || isChoice || flag.placeholder === "IP");
}

/** Parses argv by a table. Throws a UsageError that names each invalid flag and its value. */
export function parseFlags(c: Syntax, argv: readonly string[]): ParsedFlags {
  const { problems, ...parsed } = scanFlags(c, argv);
  checkFlags(problems);
  return parsed;
}

/** Like `parseFlags`, but an error also names the component's other problems. */
export async function parseAllFlags(c: Syntax, argv: readonly string[]): Promise<ParsedFlags> {
  const { problems, ...parsed } = scanFlags(c, argv);
  if (problems.length > 0) checkFlags([...problems, ...((await c.problemsOf?.(parsed)) ?? [])]);
  return parsed;
}

function scanFlags(c: Syntax, argv: readonly string[]): ParsedFlags & { problems: string[] } {
  const problems: string[] = [];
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
    if (!flag || name === undefined) {
      problems.push(unknownFlag(c, arg.slice(0, eq < 0 ? undefined : eq), rawName));
      if (c.problemsOf) continue;
      break;
    }
    let value = attached ? arg.slice(2).replace(/^=/, "") : eq < 0 ? undefined : arg.slice(eq + 1);
    if (value === undefined) {
      const next = argv[i + 1];
      if (flag.boolean) value = "true";
      else if (flag.optionalValue && !(next !== undefined && flag.optionalValue.value.test(next)))
        value = flag.optionalValue.text;
      else if (i + 1 < argv.length) value = argv[++i]!;
      else throw new UsageError(`flag needs an argument: ${arg}`);
    }
    if (c.problemsOf && meansUnset(flag, value)) {
      // An empty list adds nothing to the lists before it.
      if (flag.merge) continue;
      values[name] = flag.fallback;
      given.delete(name);
      continue;
    }
    const set = (text: string): void => {
      const parsed = flag.parse(text);
      values[name] = flag.merge && given.has(name) ? flag.merge(values[name], parsed) : parsed;
      given.add(name);
    };
    problems.push(...problemsIn(() => parseFlagValue(name, value, set)));
    if (problems.length > 0 && !c.problemsOf) break;
  }
  // After an unknown flag, an argument is probably its value.
  if (!help && problems.length === 0 && args.length > (c.maxArguments ?? 0)) {
    const extra = args[c.maxArguments ?? 0]!;
    const isName =
      c.flags.name && !c.maxArguments && !given.has("name") && /^[a-z0-9][-a-z0-9.]*$/.test(extra);
    throw new UsageError(
      `unexpected argument ${JSON.stringify(extra)} (${isName ? `did you mean --name ${extra}?` : seeHelp(c.name)})`,
    );
  }
  return { values, args, given, help, problems };
}

function unknownFlag(c: Syntax, arg: string, rawName: string): string {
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
  return `unknown ${arg.startsWith("--") ? "flag" : "shorthand flag"}: ${arg} (${hint})`;
}

const seeHelp = (command: string): string => `see 'kubun ${displayName(command)} --help'`;

/** Merges flags from the command line and a file. The command line takes precedence. */
export function mergeFlagSources(
  flags: Options,
  commandLine: GivenFlags,
  file: GivenFlags,
): { values: Record<string, unknown>; given: Set<string> } {
  const values = { ...commandLine.values };
  for (const name of file.given) {
    const { merge, mergesWithConfig } = flags[name]!;
    if (!commandLine.given.has(name)) values[name] = file.values[name];
    else if (merge && mergesWithConfig)
      values[name] = merge(file.values[name], commandLine.values[name]);
  }
  return { values, given: new Set([...file.given, ...commandLine.given]) };
}
