// Validates a pod's /resize subresource. A resize may change, but not remove, CPU and memory
// resources, and may change the sizeLimit of memory-backed volumes (pkg/apis/core/validation,
// ValidatePodResize).
import { deepEqual } from "../equal.ts";
import type * as core from "../gen/core/v1.ts";
import { compareQuantity } from "../quantity.ts";
import { sizeLimitBytes } from "../rules/memory-volumes.ts";
import { isMirrorPod, isSidecar } from "../rules/pods.ts";
import { assignedQosClass, podQos } from "../rules/qos.ts";
import type { Errors } from "./errors.ts";

type Resources = core.ResourceRequirements | undefined;

const parts = ["requests", "limits"] as const;
const ONLY_CPU_AND_MEMORY = "only cpu and memory resources";

const isSet = (resources: Resources) =>
  Object.keys({ ...resources?.requests, ...resources?.limits }).length > 0;

const changesOtherResources = (next: Resources, before: Resources): boolean =>
  parts.some((part) =>
    Object.keys({ ...next?.[part], ...before?.[part] }).some(
      (name) =>
        name !== "cpu" && name !== "memory" && next?.[part]?.[name] !== before?.[part]?.[name],
    ),
  );

/** @param what "resource", or "pod-level resource" */
function validateNothingRemoved(
  next: Resources,
  before: Resources,
  what: string,
  field: string,
  errors: Errors,
): void {
  for (const part of parts)
    if (Object.keys(before?.[part] ?? {}).some((name) => next?.[part]?.[name] === undefined))
      errors.forbidden(`${field}.${part}`, `${what} ${part} cannot be removed`);
}

/**
 * Whether two containers differ only in CPU and memory. Before 1.37, always false if the old one
 * has resource claims, as upstream.
 */
function isResizeOf(
  { resources: next, ...rest }: core.Container,
  { resources: before, ...restBefore }: core.Container,
  errors: Errors,
): boolean {
  const keepsClaims = deepEqual(
    errors.gates.has("ResizeKeepsClaims") ? (next?.claims ?? []) : [],
    before?.claims ?? [],
  );
  return keepsClaims && deepEqual(rest, restBefore) && !changesOtherResources(next, before);
}

/** Reports an error and returns false if containers were added, removed or reordered. */
function keepsOrder(
  name: "containers" | "initContainers",
  next: readonly core.Container[],
  before: readonly core.Container[],
  errors: Errors,
): boolean {
  if (next.length !== before.length) {
    errors.forbidden(`spec.${name}`, `${name} may not be added or removed on resize`);
    return false;
  }
  const moved = before.flatMap((c, i) => (next[i]!.name === c.name ? [] : [i]));
  for (const i of moved)
    errors.forbidden(
      `spec.${name}[${i}].name`,
      `${name} may not be renamed or reordered on resize`,
    );
  return moved.length === 0;
}

function validatePodLevelResize(next: Resources, before: Resources, errors: Errors): void {
  if (before && !next)
    return errors.forbidden("spec.resources", "pod-level resources cannot be removed");
  validateNothingRemoved(next, before, "pod-level resource", "spec.resources", errors);
  if (changesOtherResources(next, before))
    errors.forbidden("spec", `${ONLY_CPU_AND_MEMORY} are mutable at pod-level`);
}

function validateInitContainer(
  next: core.Container,
  before: core.Container,
  field: string,
  errors: Errors,
): void {
  if (!isSidecar(before) && !errors.gates.enabled("InPlacePodVerticalScalingInitContainers")) {
    if (!deepEqual(next, before))
      errors.forbidden("spec", "resources for non-sidecar init containers are immutable");
    return;
  }
  validateNothingRemoved(
    next.resources,
    before.resources,
    "resource",
    `${field}.resources`,
    errors,
  );
  if (!isResizeOf(next, before, errors)) {
    if (errors.gates.has("InitContainerResize"))
      errors.forbidden(field, `${ONLY_CPU_AND_MEMORY} for init or sidecar containers are mutable`);
    else errors.forbidden("spec", `${ONLY_CPU_AND_MEMORY} for sidecar containers are mutable`);
  }
  if (
    !isSidecar(before) &&
    !deepEqual(next, before) &&
    next.resizePolicy?.some((p) => p.restartPolicy === "RestartContainer")
  )
    errors.forbidden(
      field,
      "non-sidecar init containers with a resize policy of RestartContainer cannot be resized",
    );
}

function validateSizeLimit(
  next: core.EmptyDirVolumeSource,
  before: core.EmptyDirVolumeSource,
  field: string,
  errors: Errors,
): void {
  if (!errors.gates.has("ResizeAddsSizeLimit") && !sizeLimitBytes(next) !== !sizeLimitBytes(before))
    return errors.forbidden(
      field,
      "adding or removing sizeLimit on an existing volume is not allowed",
    );
  const isSame =
    next.sizeLimit && before.sizeLimit
      ? compareQuantity(next.sizeLimit, before.sizeLimit) === 0
      : next.sizeLimit === before.sizeLimit;
  if (!isSame && next.medium !== "Memory")
    errors.forbidden(field, "sizeLimit is only mutable for memory-backed emptyDir volumes");
}

const withoutSizeLimit = (v: core.Volume): core.Volume =>
  v.emptyDir ? { ...v, emptyDir: { ...v.emptyDir, sizeLimit: undefined } } : v;

function validateVolumes(
  list: readonly core.Volume[],
  old: readonly core.Volume[],
  errors: Errors,
): void {
  if (list.length !== old.length)
    return errors.forbidden("spec.volumes", "volumes may not be added or removed on resize");
  old.forEach((before, i) => {
    const [next, field] = [list[i]!, `spec.volumes[${i}]`];
    if (next.name !== before.name)
      errors.forbidden(`${field}.name`, "volumes may not be renamed or reordered on resize");
    else if (!deepEqual(withoutSizeLimit(next), withoutSizeLimit(before)))
      errors.forbidden(
        field,
        "only sizeLimit of memory-backed emptyDir volumes is mutable on resize",
      );
    else if (next.emptyDir)
      validateSizeLimit(next.emptyDir, before.emptyDir!, `${field}.emptyDir.sizeLimit`, errors);
  });
}

export function validatePodResize({ spec }: core.Pod, oldPod: core.Pod, errors: Errors): void {
  const { spec: old } = oldPod;
  // Ratcheting validates the stored pod against itself and ignores the errors that it finds. Skip
  // that pass, so that resize errors are never ignored.
  if (spec === old) return;
  if (isMirrorPod(oldPod)) return errors.forbidden("[]", "static pods cannot be resized");
  if (old.os?.name === "windows") return errors.forbidden("[]", "windows pods cannot be resized");
  if (assignedQosClass(spec, errors.gates) !== podQos(oldPod))
    errors.invalid("spec", podQos(oldPod), "Pod QOS Class may not change as a result of resizing");
  // A kubelet that can resize containers reports their resources.
  const running = oldPod.status?.containerStatuses?.find(({ state }) => state?.running);
  if (running && !running.resources)
    errors.forbidden("spec", "Pod running on node without support for resize");
  if (isSet(spec.resources) || isSet(old.resources)) {
    if (!errors.gates.enabled("InPlacePodLevelResourcesVerticalScaling"))
      return errors.forbidden(
        "[]",
        errors.gates.has("PodLevelResizeGateNamed")
          ? "resize of pods with pod-level resources is forbidden when InPlacePodLevelResourcesVerticalScalingEnabled feature gate is disabled"
          : "pods with pod-level resources cannot be resized",
      );
    validatePodLevelResize(spec.resources, old.resources, errors);
  }
  if (
    (["containers", "initContainers"] as const).filter(
      (list) => !keepsOrder(list, spec[list] ?? [], old[list] ?? [], errors),
    ).length
  )
    return;
  old.initContainers?.forEach((before, i) =>
    validateInitContainer(spec.initContainers![i]!, before, `spec.initContainers[${i}]`, errors),
  );
  old.containers.forEach((before, i) => {
    const next = spec.containers[i]!;
    validateNothingRemoved(
      next.resources,
      before.resources,
      "resource",
      `spec.containers[${i}].resources`,
      errors,
    );
    if (!isResizeOf(next, before, errors))
      errors.forbidden("spec", `${ONLY_CPU_AND_MEMORY} are mutable`);
  });
  if (errors.gates.enabled("InPlacePodVerticalScalingMemoryBackedVolumes"))
    validateVolumes(spec.volumes ?? [], old.volumes ?? [], errors);
}
