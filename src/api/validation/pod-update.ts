// Validates updates of a pod and its subresources (pkg/apis/core/validation, ValidatePodUpdate).

import { deepEqual } from "../equal.ts";
import type * as core from "../gen/core/v1.ts";
import { isMirrorPod } from "../rules/pods.ts";
import { describeChanges } from "./changes.ts";
import type { Errors } from "./errors.ts";

const IMMUTABLE_SPEC_MESSAGE =
  "pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative)";
const ONLY_ADDITIONS = "only additions are allowed (no mutations or deletions)";

/** Returns the pod spec without its mutable fields. */
function immutablePart(spec: core.PodSpec): object {
  const {
    activeDeadlineSeconds: _,
    tolerations: __,
    terminationGracePeriodSeconds: ___,
    schedulingGates: ____,
    ...rest
  } = spec;
  const images = (list: readonly core.Container[] | undefined) =>
    list?.map(({ image: _image, ...c }) => c);
  return {
    ...rest,
    containers: images(spec.containers),
    initContainers: images(spec.initContainers),
  };
}

/** Returns whether validation should continue. */
function validateActiveDeadlineUpdate(
  next: number | undefined,
  old: number | undefined,
  errors: Errors,
): boolean {
  const field = "spec.activeDeadlineSeconds";
  if (next === undefined) {
    if (old !== undefined)
      errors.invalid(field, next, "must not update from a positive integer to nil value");
    return true;
  }
  if (next < 0 || next >= 2 ** 31)
    errors.invalid(field, next, "must be between 0 and 2147483647, inclusive");
  else if (old !== undefined && next > old)
    errors.invalid(field, next, "must be less than or equal to previous value");
  else return true;
  return false;
}

type Term = core.NodeSelectorTerm;

/** Whether a term has all requirements of another term, in the same order. It may have more. */
const narrows = (term: Term, old: Term): boolean =>
  // An empty term matches no node, so any addition widens it.
  Object.keys(old).length === 0
    ? Object.keys(term).length === 0
    : (["matchExpressions", "matchFields"] as const).every((key) =>
        (old[key] ?? []).every((e, i) => deepEqual(e, term[key]?.[i])),
      );

/** The node constraints of a pod with scheduling gates can only be narrowed. */
function validateNodeConstraintsUpdate(pod: core.PodSpec, old: core.PodSpec, errors: Errors): void {
  const { nodeSelector = {} } = pod;
  if (Object.entries(old.nodeSelector ?? {}).some(([key, value]) => nodeSelector[key] !== value))
    errors.invalid(
      "spec.nodeSelector",
      nodeSelector,
      "only additions to spec.nodeSelector are allowed (no mutations or deletions)",
    );
  const termsOf = (s: core.PodSpec) =>
    s.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution?.nodeSelectorTerms;
  const before = termsOf(old);
  if (!before?.length) return;
  const terms = termsOf(pod) ?? [];
  const field =
    "spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms";
  if (terms.length !== before.length)
    errors.invalid(
      field,
      terms,
      "no additions/deletions to non-empty NodeSelectorTerms list are allowed",
    );
  else
    for (const [i, term] of terms.entries())
      if (!narrows(term, before[i]!)) errors.invalid(`${field}[${i}]`, term, ONLY_ADDITIONS);
}

export const withoutNodeConstraints = (s: core.PodSpec): core.PodSpec => ({
  ...s,
  nodeSelector: undefined,
  affinity: { ...s.affinity, nodeAffinity: undefined },
});

/** Validates an update of the main resource. */
export function validatePodUpdate(
  { spec }: core.Pod,
  { spec: old }: core.Pod,
  errors: Errors,
): void {
  for (const list of ["containers", "initContainers"] as const)
    if ((spec[list]?.length ?? 0) !== (old[list]?.length ?? 0))
      return errors.forbidden(`spec.${list}`, "pod updates may not add or remove containers");
  if (!validateActiveDeadlineUpdate(spec.activeDeadlineSeconds, old.activeDeadlineSeconds, errors))
    return;
  const gated = (old.schedulingGates?.length ?? 0) > 0;
  if (gated) validateNodeConstraintsUpdate(spec, old, errors);
  // Switching between `affinity: {}` and no affinity counts as a change. The difference is ignored
  // only if nodeAffinity changes too.
  const keepsAffinity = deepEqual(spec.affinity?.nodeAffinity, old.affinity?.nodeAffinity);
  const relaxed = (s: core.PodSpec): core.PodSpec =>
    gated ? { ...withoutNodeConstraints(s), ...(keepsAffinity && { affinity: s.affinity }) } : s;
  const [period, before] = [spec.terminationGracePeriodSeconds, old.terminationGracePeriodSeconds];
  const changesGracePeriod = period !== before && !(before! < 0 && period === 1);
  const fixedPart = (s: core.PodSpec): object => ({
    ...immutablePart(relaxed(s)),
    terminationGracePeriodSeconds: changesGracePeriod ? s.terminationGracePeriodSeconds : undefined,
  });
  const fixed = fixedPart(spec);
  const oldFixed = fixedPart(old);
  if (!deepEqual(fixed, oldFixed))
    errors.forbidden(
      "spec",
      `${IMMUTABLE_SPEC_MESSAGE}\n${describeChanges("spec", oldFixed, fixed)}`,
    );
  for (const t of old.tolerations ?? []) {
    const { tolerationSeconds: _, ...key } = t;
    if (!(spec.tolerations ?? []).some(({ tolerationSeconds: __, ...k }) => deepEqual(k, key))) {
      errors.forbidden(
        "spec.tolerations",
        "existing toleration can not be modified except its tolerationSeconds",
      );
      break;
    }
  }

  const gates = new Set(old.schedulingGates?.map((g) => g.name));
  for (const [name, i] of new Map(spec.schedulingGates?.map((gate, i) => [gate.name, i])))
    if (!gates.has(name))
      errors.forbidden(
        `spec.schedulingGates[${i}].name`,
        `only deletion is allowed, but found new scheduling gate '${name}'`,
      );
}

/** An update through /ephemeralcontainers cannot change or remove existing containers. */
export function validateEphemeralContainersUpdate(
  { spec }: core.Pod,
  { spec: old, metadata, status }: core.Pod,
  errors: Errors,
): void {
  // Ratcheting validates the stored pod against itself and ignores the errors that it finds. Skip
  // that pass, so that the errors below are never ignored.
  if (spec === old) return;
  if (isMirrorPod({ metadata }))
    return errors.forbidden("[]", "static pods do not support ephemeral containers");
  for (const before of old.ephemeralContainers ?? []) {
    const next = spec.ephemeralContainers?.findLast((c) => c.name === before.name);
    const what = `existing ephemeral containers ${JSON.stringify(before.name)} may not be`;
    if (!next) errors.forbidden("spec.ephemeralContainers", `${what} removed`);
    else if (!deepEqual(next, before))
      errors.forbidden("spec.ephemeralContainers", `${what} changed`);
  }
  if (!errors.gates.has("EphemeralNameNotInStatus")) return;
  const namesOf = (...lists: (readonly { name: string }[] | undefined)[]) =>
    new Set(lists.flatMap((list = []) => list.map((c) => c.name)));
  const reported = namesOf(
    status?.initContainerStatuses,
    status?.containerStatuses,
    status?.ephemeralContainerStatuses,
  );
  const stale = reported.difference(
    namesOf(old.initContainers, old.containers, old.ephemeralContainers),
  );
  spec.ephemeralContainers?.forEach(({ name }, i) => {
    if (stale.has(name))
      errors.forbidden(
        `spec.ephemeralContainers[${i}].name`,
        `a status for container ${JSON.stringify(name)} is still present; the name may not be reused until the previous container's status is removed`,
      );
  });
}
