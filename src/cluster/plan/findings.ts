// The findings of a start that no rule of the machine makes.

import type { Finding } from "../model/finding.ts";

/** The subject of what concerns the start as a whole. Others are rows of `doctor`'s table. */
export const START = "start";

export const refusal = (subject: string, code: string, message: string): Finding => ({
  code,
  severity: "error",
  subject,
  message,
});

export const remark = (severity: "warning" | "note", code: string, message: string): Finding => ({
  code,
  severity,
  subject: START,
  message,
});

/** Says in one message what rows of the table say, and hides them. `doctor` shows the rows. */
export const summaryOf = (rows: readonly Finding[], summary: Finding): Finding => ({
  ...summary,
  hides: rows.map(({ code }) => code),
});

export const isSummary = ({ code }: Finding): boolean =>
  code === "NodeCannotRun" || code === "Reallocated";

const fixedByFlags = [
  "SettingsInvalid",
  "Cgroups",
  "PortInUse",
  "NoProxyMode",
  "PoliciesUnenforced",
  "NoFirewall",
  "ManifestsInvalid",
];

/** Whether the remedy in its message is a flag of the start. */
export const isFixedByFlags = ({ code, severity, remedy }: Finding): boolean =>
  severity === "error" && !remedy && fixedByFlags.includes(code);
