// The result of a check. `kubun check -o json` prints it, so its fields are public.

export type CheckStepName = "install" | "upgrade" | "drain" | "uninstall";

export interface CheckedObject {
  readonly kind: string;
  readonly namespace?: string | undefined;
  readonly name: string;
}

export interface CheckFinding {
  readonly severity: "error" | "warning";
  /** The first step that had this problem. */
  readonly step: CheckStepName;
  /** As the input was named, or "<stdin>". */
  readonly file?: string | undefined;
  /** From 1. A chart's templates have none, because Helm does not map its output to their lines. */
  readonly line?: number | undefined;
  readonly object?: CheckedObject | undefined;
  /** The cause, in the words of the API server, the controller, the kubelet or Helm. */
  readonly message: string;
  /** Further lines, such as what the upgrade changes. */
  readonly details: readonly string[];
  /** The Kubernetes versions that have this problem. */
  readonly versions: readonly string[];
}

export interface CheckStep {
  readonly name: CheckStepName;
  /** "failed" if it failed on any version, and "skipped" if it could run on none. */
  readonly status: "passed" | "failed" | "skipped";
}

export interface CheckReport {
  /** Whether no finding is an error. */
  readonly ok: boolean;
  readonly kubernetesVersions: readonly string[];
  /** The number of objects in the input. */
  readonly objects: number;
  readonly base?: string | undefined;
  readonly steps: readonly CheckStep[];
  readonly findings: readonly CheckFinding[];
  /** What was assumed or left out, a phrase each. */
  readonly notChecked: readonly string[];
}
