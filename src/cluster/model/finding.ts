// What `status`, `doctor` and the plan of a start report.

export interface Finding {
  /** Stable, for programs. Messages may be reworded. */
  code: string;
  /**
   * An error refuses a start, or makes a cluster not ready. A note says what a start does. Only
   * `doctor` shows what is "ok".
   */
  severity: "error" | "warning" | "note" | "ok";
  /** What it is about, such as a file, a node, a component or a feature of the machine. */
  subject: string;
  /** In a plan, it may name settings in braces, as a SpecError does. */
  message: string;
  /** Undefined if the message has it. */
  remedy?: string | undefined;
  /** The codes of the findings that follow from this one, or that it repeats. */
  hides?: readonly string[];
}

export const isError = ({ severity }: Pick<Finding, "severity">): boolean => severity === "error";

/** Leaves out the findings that another one hides. */
export function visible<F extends Finding>(findings: readonly F[]): F[] {
  const hidden = new Set(findings.flatMap(({ hides = [] }) => hides));
  return findings.filter(({ code }) => !hidden.has(code));
}
