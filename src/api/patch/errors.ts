import { isObject } from "../equal.ts";

type PatchProblem = "malformed" | "unprocessable" | "internal" | "too-large";

/** A patch that cannot be parsed, or cannot be applied to the target object. */
export class PatchError extends Error {
  override name = "PatchError";
  /**
   * "malformed" is an invalid patch (400), "unprocessable" one that does not apply (422),
   * "internal" an error without a code upstream (500), and "too-large" is 413.
   */
  readonly reason: PatchProblem;
  constructor(reason: PatchProblem, message: string) {
    super(message);
    this.reason = reason;
  }
}

/** Formats a value as Go's %v does, for upstream's error messages. */
export function goText(value: unknown): string {
  if (value === null || value === undefined) return "<nil>";
  if (Array.isArray(value)) return `[${value.map(goText).join(" ")}]`;
  if (!isObject(value)) return String(value);
  const members = Object.keys(value).sort();
  return `map[${members.map((key) => `${key}:${goText(value[key])}`).join(" ")}]`;
}
