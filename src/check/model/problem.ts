// What one step found on one Kubernetes version.
import type { ObjectRef } from "./manifest.ts";
import type { CheckStep } from "./report.ts";

export interface Problem {
  /** An "unchecked" problem is one that something outside of the input may solve. */
  readonly severity: "error" | "warning" | "unchecked";
  readonly object?: ObjectRef | undefined;
  /** The path of the field at fault, such as "spec.containers[0].image". */
  readonly field?: string | undefined;
  /** For a problem without an object. */
  readonly place?: { readonly file: string; readonly line?: number };
  readonly message: string;
  readonly details?: readonly string[];
}

export interface StepResult extends CheckStep {
  readonly problems: readonly Problem[];
}

export const unchecked = (message: string): Problem => ({ severity: "unchecked", message });

export const hasErrors = (problems: readonly Problem[]): boolean =>
  problems.some(({ severity }) => severity === "error");
