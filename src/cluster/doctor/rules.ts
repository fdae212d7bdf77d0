// Rules about the facts of a machine, and the table in which their findings are printed.
import { rowTitle } from "../../components/model/component-names.ts";
import type { Finding } from "../model/finding.ts";

export type Verdict = Pick<Finding, "severity" | "message" | "remedy">;

/** By subject. */
export type Rules<Facts> = Readonly<Record<string, (facts: Facts) => Verdict>>;

export const ok = (message: string): Verdict => ({ severity: "ok", message });

/** @param remedy a command */
export const warning = (message: string, remedy?: string): Verdict => ({
  severity: "warning",
  message,
  remedy,
});

/** What prevents a start. @param remedy a command */
export const missing = (message: string, remedy?: string): Verdict => ({
  severity: "error",
  message,
  remedy,
});

/** The subject gives the code: "OCI runtime" has `OCIRuntime`. */
export const about = (subject: string, verdict: Verdict): Finding => ({
  code: subject.replace(/(?:^|[ -])(\w)/g, (_, letter: string) => letter.toUpperCase()),
  subject,
  ...verdict,
});

export const applyRules = <Facts>(rules: Rules<Facts>, facts: Facts): Finding[] =>
  Object.entries(rules).map(([subject, rule]) => about(subject, rule(facts)));

const marks = { ok: "✓", note: "!", warning: "!", error: "✗" } as const;

/** Picks the warnings, with their remedies, out of a command's output. */
export const warningsIn = (output: string): string =>
  output.match(/^(!|warning:) .*\n( +→ .*\n)?/gm)?.join("") ?? "";

/** A line for each finding, and one below it for its remedy. */
export function renderTable(findings: readonly Finding[]): string {
  const width = Math.max(0, ...findings.map(({ subject }) => rowTitle(subject).length));
  return findings
    .map(
      ({ severity, subject, message, remedy }) =>
        `${marks[severity]} ${rowTitle(subject).padEnd(width)}  ${message}\n${remedy ? `  ${" ".repeat(width)}  → ${remedy}\n` : ""}`,
    )
    .join("");
}
