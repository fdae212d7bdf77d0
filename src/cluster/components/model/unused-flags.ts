// Flags of the originals that have nothing to do here. One that only tunes what
// is not there is passed over with a line in the log; one that somebody relies
// on, for safety or to find a cluster, is refused.
import type { Option } from "../../../api/options/option.ts";
import { UsageError } from "../../../api/options/usage-error.ts";

export interface Unused {
  /** Of these, and of its default, nothing is said. */
  readonly silent: readonly string[];
  readonly boolean?: true;
  /** Ends the program where another value is given. */
  readonly refused?: true;
  readonly why: string;
}

export type UnusedFlags = Readonly<Record<string, Unused>>;

export const tunes = (why: string, ...silent: string[]): Unused => ({ silent: ["", ...silent], why });
export const toggles = (why: string, ...silent: ("true" | "false")[]): Unused => ({ silent, boolean: true, why });
export const refuses = (why: string, ...silent: string[]): Unused => ({ silent: ["", ...silent], refused: true, why });
export const refusesOn = (why: string): Unused => ({ silent: ["false"], boolean: true, refused: true, why });

/** The same of several flags. */
export const each = (names: string, unused: Unused): UnusedFlags => Object.fromEntries(names.split(" ").map((name) => [name, unused]));

/** Takes whatever is given; `checkUnused` says what comes of it. */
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

/** What to say of those that were given. Throws UsageError for one that is refused. */
export function checkUnused(unused: UnusedFlags, given: (name: string) => unknown): string[] {
  const warnings: string[] = [];
  for (const [name, { silent, refused, why }] of Object.entries(unused)) {
    const value = given(name) as string | undefined;
    if (value === undefined || silent.includes(value)) continue;
    if (refused) throw new UsageError(`--${name}=${value} is not supported: ${why}`);
    warnings.push(`--${name} is ignored: ${why}`);
  }
  return warnings;
}
