// Upstream's flags that kubun does not implement. Tuning flags are ignored with a warning. Flags that restrict access, lifetimes or
// cryptography are rejected or, if an earlier release accepted them, reported as a problem in `status`.
import type { Option } from "../../../api/options/option.ts";
import { UsageError } from "../../../api/options/usage-error.ts";

export interface Unused {
  /** The values that cause no warning: what kubun does anyway, or upstream's default. */
  readonly silent: readonly string[];
  readonly boolean?: true;
  /** Any other value is a fatal error. */
  readonly refused?: true;
  readonly restricts?: true;
  readonly why: string;
}

export type UnusedFlags = Readonly<Record<string, Unused>>;

export const ignoredFlag = (why: string, ...silent: string[]): Unused => ({ silent: ["", ...silent], why });
export const ignoredBoolean = (why: string, silent: "true" | "false"): Unused => ({ silent: [silent], boolean: true, why });
export const rejectedFlag = (why: string, ...silent: string[]): Unused => ({ silent: ["", ...silent], refused: true, why });
export const rejectedIfTrue = (why: string): Unused => ({ silent: ["false"], boolean: true, refused: true, why });
export const restricts = (unused: Unused): Unused => ({ ...unused, restricts: true });

const NOT_ENFORCED = " is not enforced: ";
/** Formats the warning for a security setting that kubun does not enforce. `kubun status` also reports these warnings. */
export const notEnforced = (what: string, why: string): string => what + NOT_ENFORCED + why;
export const isNotEnforced = (warning: string): boolean => warning.includes(NOT_ENFORCED);

/** Applies one rule to a space-separated list of flags. */
export const each = (names: string, unused: Unused): UnusedFlags => Object.fromEntries(names.split(" ").map((name) => [name, unused]));

/** Hidden flags that accept any value. `checkUnused` validates them. */
export const unusedFlags = (unused: UnusedFlags): Record<string, Option<string | undefined>> =>
  Object.fromEntries(
    Object.entries(unused).map(([name, { why, boolean }]) => [
      name,
      {
        help: why,
        hidden: true,
        fallback: undefined,
        parse: (s: string) => (boolean ? String(/^(true|t|1)$/i.test(s)) : s),
        ...(boolean ? { boolean } : { placeholder: "VALUE" }),
      },
    ]),
  );

/** Returns warnings for the flags that were set. Throws UsageError for a refused value. */
export function checkUnused(unused: UnusedFlags, given: (name: string) => unknown): string[] {
  const warnings: string[] = [];
  for (const [name, { silent, refused, restricts, why }] of Object.entries(unused)) {
    const value = given(name) as string | undefined;
    if (value === undefined || silent.includes(value)) continue;
    if (refused) throw new UsageError(`--${name}=${value} is not supported: ${why}`);
    warnings.push(restricts ? notEnforced(`--${name}`, why) : `--${name} is ignored: ${why}`);
  }
  return warnings;
}
