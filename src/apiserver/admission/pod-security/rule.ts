// The types of Pod Security rules.
import type * as core from "../../../api/gen/core/v1.ts";

type Container = core.Container | core.EphemeralContainer;

/** A pod as the rules see it. */
export interface Subject {
  readonly annotations: Readonly<Record<string, string>>;
  readonly spec: core.PodSpec;
  /** Init, regular and ephemeral containers. */
  readonly containers: readonly Container[];
}

export interface Violation {
  /** "hostPort" */
  readonly reason: string;
  /** `container "web" uses hostPort 80` */
  readonly detail: string;
}

export type Check = (pod: Subject) => Violation | undefined;

export interface Rule {
  readonly name: string;
  /** Each check with the first Kubernetes minor version that it applies to, in ascending order. */
  readonly since: readonly (readonly [minor: number, check: Check])[];
  /** The Baseline rule that this rule overrides. */
  readonly replaces?: string;
}
