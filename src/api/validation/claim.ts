// Validates the spec of a PVC (pkg/apis/core/validation, ValidatePersistentVolumeClaimSpec).
import type * as core from "../gen/core/v1.ts";
import { dns1123Label, dns1123Subdomain } from "../names.ts";
import { compareQuantity } from "../quantity.ts";
import type { Errors } from "./errors.ts";
import { validateLabelSelector } from "./meta.ts";

const modes = ["ReadOnlyMany", "ReadWriteMany", "ReadWriteOnce", "ReadWriteOncePod"];

export function validateAccessModes(
  list: readonly string[] | undefined,
  field: string,
  errors: Errors,
): void {
  for (const mode of list ?? []) if (!modes.includes(mode)) errors.notSupported(field, mode, modes);
  if (
    list?.includes("ReadWriteOncePod") &&
    list.some((m) => m !== "ReadWriteOncePod" && modes.includes(m))
  )
    errors.forbidden(field, "may not use ReadWriteOncePod with other access modes");
}

export function validatePositiveQuantity(quantity: string, field: string, errors: Errors): void {
  if (compareQuantity(quantity, "0") <= 0)
    errors.invalid(field, quantity, "must be greater than zero");
}

function validateDataSource(
  ref: core.TypedObjectReference | core.TypedLocalObjectReference,
  at: string,
  errors: Errors,
  checksGroup: boolean,
): void {
  if (!ref.name) errors.required(`${at}.name`);
  if (!ref.kind) errors.required(`${at}.kind`);
  if (ref.apiGroup && checksGroup)
    errors.invalidEach(`${at}.apiGroup`, ref.apiGroup, dns1123Subdomain(ref.apiGroup));
  if (!ref.apiGroup && ref.kind !== "PersistentVolumeClaim")
    errors.invalid(
      at,
      ref.kind ?? "",
      "must be 'PersistentVolumeClaim' when referencing the default apiGroup",
    );
  const { namespace } = ref as core.TypedObjectReference;
  if (namespace) errors.invalidEach(`${at}.namespace`, namespace, dns1123Label(namespace));
}

export const isSameSource = (
  a: core.TypedLocalObjectReference,
  b: core.TypedObjectReference,
): boolean =>
  (["apiGroup", "kind", "name"] as const).every(
    (key) => (a[key] ?? undefined) === (b[key] ?? undefined),
  );

export function validatePersistentVolumeClaimSpec(
  spec: core.PersistentVolumeClaimSpec,
  field: string,
  errors: Errors,
  old?: core.PersistentVolumeClaimSpec,
): void {
  if (!spec.accessModes?.length)
    errors.required(`${field}.accessModes`, "at least 1 access mode is required");
  validateLabelSelector(spec.selector, `${field}.selector`, errors);
  validateAccessModes(spec.accessModes, `${field}.accessModes`, errors);
  const storage = spec.resources?.requests?.storage;
  if (storage === undefined) errors.required(`${field}.resources[storage]`);
  else validatePositiveQuantity(storage, `${field}.resources[storage]`, errors);
  const checkClassName = (key: "storageClassName" | "volumeAttributesClassName"): void => {
    if (spec[key]) errors.invalidEach(`${field}.${key}`, spec[key], dns1123Subdomain(spec[key]));
  };
  checkClassName("storageClassName");
  // A template keeps this field while its gate is off.
  if (errors.gates.enabled("VolumeAttributesClass") || old?.volumeAttributesClassName !== undefined)
    checkClassName("volumeAttributesClassName");
  const { dataSource, dataSourceRef } = spec;
  // Older Kubernetes versions did not validate apiGroup, so skip the check if the stored PVC
  // already has an apiGroup.
  const checksGroup =
    typeof (old?.dataSource?.apiGroup ?? old?.dataSourceRef?.apiGroup) !== "string";
  if (dataSource) validateDataSource(dataSource, `${field}.dataSource`, errors, checksGroup);
  if (dataSourceRef)
    validateDataSource(dataSourceRef, `${field}.dataSourceRef`, errors, checksGroup);
  if (!dataSource || !dataSourceRef) return;
  if (dataSourceRef.namespace)
    errors.invalid(
      field,
      `${field}.dataSource`,
      "may not be specified when dataSourceRef.namespace is specified",
    );
  else if (!isSameSource(dataSource, dataSourceRef))
    errors.invalid(field, `${field}.dataSource`, "must match dataSourceRef");
}
