// The types of Pod Security rules.
import type * as core from "../../../api/gen/core/v1.ts";

type Container = core.Container | core.EphemeralContainer;

/** The parts of a pod or pod template that Pod Security checks read. */
export interface CheckedPod {
  readonly annotations: Readonly<Record<string, string>>;
  readonly spec: core.PodSpec;
  /** Init, regular and ephemeral containers. */
  readonly containers: readonly Container[];
}

export interface Violation {
  /** A short name for the violation, such as "hostPort". */
  readonly reason: string;
  /** The explanation, such as `container "web" uses hostPort 80`. */
  readonly detail: string;
}

export type Check = (pod: CheckedPod) => Violation | undefined;

export interface Rule {
  readonly name: string;
  /** Each check with the first Kubernetes minor version that it applies to, in ascending order. */
  readonly versionedChecks: readonly (readonly [minor: number, check: Check])[];
  /** The Baseline rule that this rule overrides. */
  readonly replaces?: string;
}
