// The result of a check, and how it is printed.
import { rowTitle } from "../../components/model/component-names.ts";

export interface Finding {
  /**
   * "missing" prevents a cluster from starting; "warning" is informational or means that a feature
   * will not work.
   */
  state: "ok" | "warning" | "missing";
  message: string;
  /** The command that fixes it. */
  fix?: string;
}

export interface Check extends Finding {
  name: string;
  /** If the check reports a cluster problem, the problem's code as `kubun status` shows it. */
  code?: string;
}

export interface Rule<Facts> {
  name: string;
  evaluate(facts: Facts): Finding;
}

export const ok = (message: string): Finding => ({ state: "ok", message });
export const warning = (message: string, fix?: string): Finding => ({
  state: "warning",
  message,
  ...(fix ? { fix } : {}),
});
export const missing = (message: string, fix?: string): Finding => ({
  state: "missing",
  message,
  ...(fix ? { fix } : {}),
});

export const applyRules = <Facts>(rules: readonly Rule<Facts>[], facts: Facts): Check[] =>
  rules.map(({ name, evaluate }) => ({ name, ...evaluate(facts) }));

/** Whether `kubun up` can start a cluster. */
export const canStart = (checks: readonly Check[]): boolean =>
  checks.every((c) => c.state !== "missing");

const marks: Record<Finding["state"], string> = { ok: "✓", warning: "!", missing: "✗" };

/** Picks the warnings, with their fix commands, out of a command's output. */
export const warningsIn = (output: string): string =>
  output.match(/^(!|warning:) .*\n( +→ .*\n)?/gm)?.join("") ?? "";

/** Formats each check as one line, followed by a line with its fix command if it has one. */
export function renderChecks(checks: readonly Check[]): string {
  const width = Math.max(0, ...checks.map((c) => rowTitle(c.name).length));
  return checks
    .map(
      ({ state, name, message, fix }) =>
        `${marks[state]} ${rowTitle(name).padEnd(width)}  ${message}\n${fix ? `  ${" ".repeat(width)}  → ${fix}\n` : ""}`,
    )
    .join("");
}
