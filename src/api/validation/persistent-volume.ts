// Validates the spec of a PersistentVolume (pkg/apis/core/validation,
// ValidatePersistentVolumeSpec).
import type * as core from "../gen/core/v1.ts";
import { dns1123Subdomain } from "../names.ts";
import { validateAccessModes, validatePositiveQuantity } from "./claim.ts";
import type { Errors } from "./errors.ts";
import { validateNodeSelector } from "./node-selector.ts";
import { persistentVolumeType, validatePersistentVolumeSource } from "./volume-sources.ts";

/** @param name of the PersistentVolume; undefined for a spec inline in a VolumeAttachment */
export function validatePersistentVolumeSpec(
  spec: core.PersistentVolumeSpec,
  name: string | undefined,
  field: string,
  errors: Errors,
): void {
  if (!spec.accessModes?.length) errors.required(`${field}.accessModes`);
  validateAccessModes(spec.accessModes, `${field}.accessModes`, errors);
  if (name === undefined) validateInlineSpec(spec, field, errors);
  else validateStandaloneSpec(spec, field, errors);
  validatePersistentVolumeSource(name ?? "", spec, field, errors);
  if (persistentVolumeType(spec) === "local" && (!spec.nodeAffinity || name === undefined))
    errors.required(`${field}.nodeAffinity`, "Local volume requires node affinity");
  if (
    /^(\/\.{0,2})+$/.test(spec.hostPath?.path ?? "") &&
    spec.persistentVolumeReclaimPolicy === "Recycle"
  )
    errors.forbidden(
      `${field}.persistentVolumeReclaimPolicy`,
      "may not be 'recycle' for a hostPath mount of '/'",
    );
  const attributes = spec.volumeAttributesClassName;
  if (attributes === undefined || name === undefined) return;
  if (attributes === "")
    errors.required(`${field}.volumeAttributesClassName`, "an empty string is disallowed");
  else
    errors.invalidEach(
      `${field}.volumeAttributesClassName`,
      attributes,
      dns1123Subdomain(attributes),
    );
  if (!spec.csi)
    errors.required(`${field}.csi`, "has to be specified when using volumeAttributesClassName");
}

function validateInlineSpec(spec: core.PersistentVolumeSpec, field: string, errors: Errors): void {
  const forbid = (key: string, what: string): void =>
    errors.forbidden(`${field}.${key}`, `${what} in the context of inline volumes`);
  for (const key of ["claimRef", "capacity", "nodeAffinity", "storageClassName"] as const)
    if (spec[key]) forbid(key, "may not be specified");
  errors.skip(`${field}.persistentVolumeReclaimPolicy`);
  errors.skip(`${field}.volumeMode`);
  if ((spec.persistentVolumeReclaimPolicy || "Retain") !== "Retain")
    forbid("persistentVolumeReclaimPolicy", "may only be Retain");
  if ((spec.volumeMode ?? "Filesystem") !== "Filesystem")
    forbid("volumeMode", "may not specify volumeMode other than Filesystem");
  if (!spec.csi)
    errors.required(`${field}.csi`, "has to be specified in the context of inline volumes");
}

function validateStandaloneSpec(
  spec: core.PersistentVolumeSpec,
  field: string,
  errors: Errors,
): void {
  const capacity = Object.entries(spec.capacity ?? {});
  if (capacity.length === 0) errors.required(`${field}.capacity`);
  if (capacity.length !== 1 || capacity[0]![0] !== "storage")
    errors.notSupported(`${field}.capacity`, spec.capacity ?? null, ["storage"]);
  for (const [name, quantity] of capacity) {
    const at = `${field}.capacity[${name}]`;
    if (quantity.startsWith("-")) errors.invalid(at, quantity, "must be a valid resource quantity");
    validatePositiveQuantity(quantity, at, errors);
  }
  if (spec.nodeAffinity?.required)
    validateNodeSelector(spec.nodeAffinity.required, `${field}.nodeAffinity.required`, errors);
  else if (spec.nodeAffinity)
    errors.required(`${field}.nodeAffinity.required`, "must specify required node constraints");
  if (spec.storageClassName)
    errors.invalidEach(
      `${field}.storageClassName`,
      spec.storageClassName,
      dns1123Subdomain(spec.storageClassName),
    );
}
