// Evaluates pods against a version of the Pod Security Standards
// (k8s.io/pod-security-admission/policy).
import type { FeatureGates } from "../../../api/features/gates.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import { allContainers } from "../../../api/rules/pods.ts";
import { minorOf } from "../../../api/version.ts";
import { baseline } from "./baseline.ts";
import { restricted } from "./restricted.ts";
import type { Check, Rule, Violation } from "./rule.ts";
import type { Standard } from "./standards.ts";

const checkOf = ({ versionedChecks }: Rule, minor: number): Check | undefined =>
  versionedChecks.findLast(([from]) => from <= minor)?.[1];

function checksOf({ level, minor }: Standard): Check[] {
  if (level === "privileged") return [];
  const strict = level === "restricted" ? restricted.filter((r) => checkOf(r, minor)) : [];
  const replaced = new Set(strict.map((r) => r.replaces));
  return [...baseline.filter((r) => !replaced.has(r.name)), ...strict].flatMap(
    (r) => checkOf(r, minor) ?? [],
  );
}

/** A pod's violations of a standard, in upstream's order. */
export function violations(
  { level, minor }: Standard,
  gates: FeatureGates,
  metadata: { annotations?: Record<string, string> } | undefined,
  spec: core.PodSpec,
): Violation[] {
  const containers = allContainers(spec);
  const pod = { annotations: metadata?.annotations ?? {}, spec, containers };
  // The policy version, including "latest", is capped at the cluster's Kubernetes version.
  return checksOf({ level, minor: Math.min(minor, minorOf(gates.version)) }).flatMap(
    (check) => check(pod) ?? [],
  );
}
