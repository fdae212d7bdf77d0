import { setPodDefaults } from "../../defaults/pod.ts";
import type * as core from "../../gen/core/v1.ts";
import { dns1123Subdomain } from "../../names.ts";
import { pod as podTable } from "../../printers/pod.ts";
import { isMirrorPod } from "../../rules/pods.ts";
import { withoutEmptyFields } from "../../validation/empty-fields.ts";
import type { Errors } from "../../validation/errors.ts";
import { validatePodSpec } from "../../validation/pod.ts";
import {
  validateAnnotationsMatchFields,
  validatePodAnnotations,
  validatePodAnnotationsUpdate,
} from "../../validation/pod-annotations.ts";
import { validatePodResize } from "../../validation/pod-resize.ts";
import { validatePodStatusUpdate } from "../../validation/pod-status.ts";
import {
  validateEphemeralContainersUpdate,
  validatePodUpdate,
} from "../../validation/pod-update.ts";
import { volumeType } from "../../validation/volume-sources.ts";
import { ipWarnings } from "../../warnings/addresses.ts";
import { nameWarnings } from "../../warnings/names.ts";
import { podWarnings } from "../../warnings/pod.ts";
import type { Rules } from "../model/kind.ts";

/**
 * Rejects whitespace around image names. Pod templates are exempt, because they may have a blank
 * image that a tool fills in later.
 */
function validateImages(spec: core.PodSpec, errors: Errors): void {
  for (const key of ["containers", "initContainers"] as const)
    (spec[key] ?? []).forEach(({ image = "" }, i) => {
      if (image !== image.trim())
        errors.invalid(
          `spec.${key}[${i}].image`,
          image,
          "must not have leading or trailing whitespace",
        );
    });
}

/**
 * Volume validation that applies to pods but not to pod templates. An ephemeral volume's PVC is
 * named "<pod>-<volume>".
 */
function validatePodOnlyVolumeRules(
  { metadata, spec: { volumes = [] } }: core.Pod,
  errors: Errors,
): void {
  const claimOf = ({ name }: core.Volume): string => `${metadata.name}-${name}`;
  volumes.forEach((volume, i) => {
    const type = volume.image || volume.ephemeral ? volumeType(volume) : undefined;
    if (
      type === "image" &&
      !volume.image!.reference &&
      !errors.gates.has("ImageReferenceInTemplates")
    )
      errors.required(`spec.volumes[${i}].image.reference`);
    for (const problem of type === "ephemeral" && volume.name
      ? dns1123Subdomain(claimOf(volume))
      : [])
      errors.invalid(
        `spec.volumes[${i}].name`,
        volume.name,
        `PVC name ${JSON.stringify(claimOf(volume))}: ${problem}`,
      );
  });
}

function validateEphemeralClaims(
  { metadata, spec: { volumes = [] } }: core.Pod,
  errors: Errors,
): void {
  const generated = new Set(
    volumes.filter(({ ephemeral }) => ephemeral).map(({ name }) => `${metadata.name}-${name}`),
  );
  volumes.forEach((volume, i) => {
    const claim = volume.persistentVolumeClaim?.claimName;
    if (claim && generated.has(claim))
      errors.invalid(
        `spec.volumes[${i}].persistentVolumeClaim.claimName`,
        claim,
        "must not reference a PVC that gets created for an ephemeral volume",
      );
  });
}

export const pod: Rules<core.Pod> = {
  subresourceKinds: { proxy: { group: "", version: "v1", kind: "PodProxyOptions" } },
  returnDeletedObject: true,
  generation: ["spec"],
  fields: {
    "spec.nodeName": (p) => p.spec?.nodeName,
    "spec.restartPolicy": (p) => p.spec?.restartPolicy,
    "spec.schedulerName": (p) => p.spec?.schedulerName,
    "spec.serviceAccountName": (p) => p.spec?.serviceAccountName,
    "spec.hostNetwork": (p) => String(p.spec?.hostNetwork ?? false),
    "status.phase": (p) => p.status?.phase,
    "status.podIP": (p) => p.status?.podIPs?.[0]?.ip ?? p.status?.podIP,
    "status.podIPs": (p) => p.status?.podIPs?.[0]?.ip ?? p.status?.podIP,
    "status.nominatedNodeName": (p) => p.status?.nominatedNodeName,
  },
  indexes: ["spec.nodeName"],
  resetFields: { status: ["spec", "metadata.deletionTimestamp", "metadata.ownerReferences"] },

  defaults: setPodDefaults,
  validate(p, errors, old, subresource) {
    // A binding changes only the status and fields that the registry writes.
    if (subresource === "binding") return;
    validatePodAnnotations(p.metadata.annotations, p.spec, "metadata.annotations", errors);
    if (old && subresource !== "resize")
      validatePodAnnotationsUpdate(p.metadata.annotations, old.metadata.annotations, errors);
    if (subresource === "status") return validatePodStatusUpdate(p, old!, errors);
    validatePodOnlyVolumeRules(p, errors);
    // An update is not refused for the errors that the stored spec has too.
    if (p === old || p.spec !== old?.spec) validatePodSpec(p.spec, "spec", errors);
    validateImages(p.spec, errors);
    validateEphemeralClaims(p, errors);
    if (p.spec.resourceClaims?.length && isMirrorPod(p))
      errors.forbidden("[]", "static pods do not support resource claims");
    if (!p.spec.serviceAccountName)
      (p.spec.volumes ?? []).forEach((v, i) => {
        (v.projected?.sources ?? []).forEach((s, j) => {
          if (s.serviceAccountToken)
            errors.forbidden(
              `spec.volumes[${i}].projected.sources[${j}].serviceAccountToken`,
              "must not be specified when serviceAccountName is not set",
            );
        });
      });
    if (!old) {
      if (p.spec.ephemeralContainers?.length)
        errors.forbidden("spec.ephemeralContainers", "cannot be set on create");
      if (p.spec.nodeName && p.spec.schedulingGates?.length)
        errors.forbidden(
          "spec.nodeName",
          "cannot be set until all schedulingGates have been cleared",
        );
      validateAnnotationsMatchFields(p.metadata.annotations, p.spec, "spec", errors);
    } else if (subresource === "ephemeralcontainers")
      validateEphemeralContainersUpdate(withoutEmptyFields(p), old, errors);
    else if (subresource === "resize") validatePodResize(p, old, errors);
    else validatePodUpdate(withoutEmptyFields(p), old, errors);
  },
  // Updates get no warnings, because they are frequent and come from controllers.
  warnings: (p, old) =>
    old ? [] : [...nameWarnings(p, "the Pod's hostname"), ...podWarnings(p.spec, p.metadata)],
  statusWarnings: ({ status }) =>
    (["podIPs", "hostIPs"] as const).flatMap(
      (list) =>
        status?.[list]?.flatMap(({ ip }, i) => ipWarnings(`status.${list}[${i}].ip`, ip)) ?? [],
    ),
  table: podTable,
};
