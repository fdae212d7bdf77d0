// Upstream's flags that kubun does not implement. Tuning flags are ignored with a warning. Flags
// that restrict access, lifetimes or cryptography are rejected or, if an earlier release accepted
// them, reported as a problem in `status`.
import type { Option } from "../../api/options/option.ts";
import { UsageError } from "../../api/options/usage-error.ts";

export interface UnusedFlag {
  /** The values that cause no warning: what kubun does anyway, or upstream's default. */
  readonly acceptedValues: readonly string[];
  readonly boolean?: true;
  /** Any other value is a fatal error. */
  readonly isRejected?: true;
  /** The flag is a security setting, so ignoring it is reported as a problem in `kubun status`. */
  readonly isSecurityRelevant?: true;
  readonly reason: string;
}

export type UnusedFlags = Readonly<Record<string, UnusedFlag>>;

export const ignoredFlag = (reason: string, ...silent: string[]): UnusedFlag => ({
  acceptedValues: ["", ...silent],
  reason,
});
export const ignoredBoolean = (reason: string, silent: "true" | "false"): UnusedFlag => ({
  acceptedValues: [silent],
  boolean: true,
  reason,
});
export const rejectedFlag = (reason: string, ...silent: string[]): UnusedFlag => ({
  acceptedValues: ["", ...silent],
  isRejected: true,
  reason,
});
export const rejectedIfTrue = (reason: string): UnusedFlag => ({
  acceptedValues: ["false"],
  boolean: true,
  isRejected: true,
  reason,
});
export const securityRelevant = (unused: UnusedFlag): UnusedFlag => ({
  ...unused,
  isSecurityRelevant: true,
});

const NOT_ENFORCED = " is not enforced: ";
/**
 * Formats the warning for a security setting that kubun does not enforce. `kubun status` also
 * reports these warnings.
 */
export const notEnforced = (what: string, why: string): string => what + NOT_ENFORCED + why;
export const isNotEnforced = (warning: string): boolean => warning.includes(NOT_ENFORCED);

/** Applies one rule to a space-separated list of flags. */
export const forFlags = (names: string, unused: UnusedFlag): UnusedFlags =>
  Object.fromEntries(names.split(" ").map((name) => [name, unused]));

/** Hidden flags that accept any value. `checkUnused` validates them. */
export const unusedFlags = (unused: UnusedFlags): Record<string, Option<string | undefined>> =>
  Object.fromEntries(
    Object.entries(unused).map(([name, { reason, boolean }]) => [
      name,
      {
        help: reason,
        hidden: true,
        fallback: undefined,
        parse: (s: string) => (boolean ? String(/^(true|t|1)$/i.test(s)) : s),
        ...(boolean ? { boolean } : { placeholder: "VALUE" }),
      },
    ]),
  );

/** Returns warnings for the flags that were set. Throws UsageError for a refused value. */
export function checkUnused(unused: UnusedFlags, valueOfFlag: (name: string) => unknown): string[] {
  const warnings: string[] = [];
  for (const [name, { acceptedValues, isRejected, isSecurityRelevant, reason }] of Object.entries(
    unused,
  )) {
    const value = valueOfFlag(name) as string | undefined;
    if (value === undefined || acceptedValues.includes(value)) continue;
    if (isRejected) throw new UsageError(`--${name}=${value} is not supported: ${reason}`);
    warnings.push(
      isSecurityRelevant ? notEnforced(`--${name}`, reason) : `--${name} is ignored: ${reason}`,
    );
  }
  return warnings;
}
