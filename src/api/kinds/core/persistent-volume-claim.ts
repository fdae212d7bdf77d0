import { deepEqual } from "../../equal.ts";
import type * as core from "../../gen/core/v1.ts";
import { qualifiedName } from "../../names.ts";
import {
  accessModes,
  age,
  ageColumn,
  name,
  nameColumn,
  text,
  wide,
} from "../../printers/column.ts";
import { compareQuantity, toValue } from "../../quantity.ts";
import { isNativeResource } from "../../rules/resources.ts";
import { storageClassOf } from "../../rules/volumes.ts";
import { validatePersistentVolumeClaimSpec } from "../../validation/claim.ts";
import { type Errors, IMMUTABLE } from "../../validation/errors.ts";
import { claimWarnings } from "../../warnings/pod.ts";
import type { Rules } from "../model/kind.ts";

/** The predecessor of storageClassName. */
export const STORAGE_CLASS_ANNOTATION = "volume.beta.kubernetes.io/storage-class";

/** Also applies to a StatefulSet's volumeClaimTemplates. */
export function claimDefaults(c: core.PersistentVolumeClaim): void {
  c.status ??= {};
  c.status.phase ||= "Pending";
  c.spec.volumeMode ??= "Filesystem";
}

/**
 * Binding may set volumeName and the default StorageClass. A bound PVC may change its size and its
 * VolumeAttributesClass.
 */
function validateUpdate(
  { metadata, spec }: core.PersistentVolumeClaim,
  old: core.PersistentVolumeClaim,
  errors: Errors,
): void {
  const [annotation, oldAnnotation] = [metadata, old.metadata].map(
    ({ annotations }) => annotations?.[STORAGE_CLASS_ANNOTATION],
  );
  const setsStorageClass =
    old.spec.storageClassName === undefined &&
    spec.storageClassName !== undefined &&
    (oldAnnotation ?? spec.storageClassName) === spec.storageClassName;
  if (
    (annotation ?? "") !== (oldAnnotation ?? "") &&
    !(setsStorageClass && annotation === undefined)
  )
    errors.invalid(`metadata.annotations.${STORAGE_CLASS_ANNOTATION}`, annotation ?? "", IMMUTABLE);
  const immutablePart = (spec: core.PersistentVolumeClaimSpec): object => ({
    ...spec,
    // A PVC from before dataSourceRef existed gets it with its next update.
    dataSourceRef: spec.dataSourceRef ?? spec.dataSource,
    ...(!old.spec.volumeName && { volumeName: undefined }),
    ...(setsStorageClass && { storageClassName: undefined }),
    ...(old.status?.phase === "Bound" && {
      volumeAttributesClassName: undefined,
      resources: {
        ...spec.resources,
        requests: { ...spec.resources?.requests, storage: undefined },
      },
    }),
  });
  if (!deepEqual(immutablePart(spec), immutablePart(old.spec)))
    errors.forbidden(
      "spec",
      "spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims",
    );
  // A request can be lowered after an expansion has failed, but a volume never shrinks.
  const size = spec.resources?.requests?.storage ?? "0";
  if (
    compareQuantity(size, old.spec.resources?.requests?.storage ?? "0") < 0 &&
    compareQuantity(size, old.status?.capacity?.storage ?? "0") <= 0
  )
    errors.forbidden(
      "spec.resources.requests.storage",
      "field can not be less than status.capacity",
    );
  if (spec.volumeMode !== old.spec.volumeMode)
    errors.invalid("volumeMode", spec.volumeMode, IMMUTABLE);
  const attributes = spec.volumeAttributesClassName;
  if (
    !attributes &&
    attributes !== old.spec.volumeAttributesClassName &&
    old.status?.currentVolumeAttributesClassName !== undefined
  )
    errors.forbidden(
      "spec.volumeAttributesClassName",
      `update to ${attributes === "" ? "empty string" : "nil"} is forbidden when status.currentVolumeAttributesClassName is not nil`,
    );
}

const resizeStatuses = [
  "ControllerResizeInProgress",
  "ControllerResizeInfeasible",
  "NodeResizePending",
  "NodeResizeInProgress",
  "NodeResizeInfeasible",
];

const isVolumeResource = (name: string): boolean =>
  name === "storage" || (qualifiedName(name).length === 0 && !isNativeResource(name));

function validateStatus(status: core.PersistentVolumeClaimStatus, errors: Errors): void {
  const statusesPath = errors.gates.has("ResizeStatusesErrorPath")
    ? "status.allocatedResourceStatuses"
    : "status.allocatedResourceStatus";
  for (const [field, map] of [
    ["status.allocatedResources", status.allocatedResources],
    [statusesPath, status.allocatedResourceStatuses],
  ] as const)
    for (const name in map) {
      errors.invalidEach(field, name, qualifiedName(name));
      if (qualifiedName(name).length === 0 && isNativeResource(name) && name !== "storage")
        errors.notSupported(field, name, ["storage"]);
    }
  for (const [name, value] of Object.entries(status.allocatedResourceStatuses ?? {}))
    if (!resizeStatuses.includes(value)) errors.notSupported(statusesPath, name, resizeStatuses);
  for (const key of ["capacity", "allocatedResources"] as const)
    for (const [name, quantity] of Object.entries(status[key] ?? {}))
      if (toValue(quantity) < 0 && (key === "capacity" || isVolumeResource(name)))
        errors.invalid(
          `status.${key}[${name}]`,
          toValue(quantity),
          "must be a valid resource quantity",
        );
}

export const persistentVolumeClaim: Rules<core.PersistentVolumeClaim> = {
  returnDeletedObject: true,
  defaults: claimDefaults,
  validate(claim, errors, old, subresource) {
    if (subresource === "status") return validateStatus(claim.status ?? {}, errors);
    validatePersistentVolumeClaimSpec(claim.spec, "spec", errors, old?.spec);
    if (old) validateUpdate(claim, old, errors);
  },
  warnings: ({ metadata, spec }) => [
    ...(metadata.annotations?.[STORAGE_CLASS_ANNOTATION] === undefined
      ? []
      : [
          `metadata.annotations[${STORAGE_CLASS_ANNOTATION}]: deprecated since v1.8; use "storageClassName" attribute instead`,
        ]),
    ...claimWarnings(spec, "spec"),
  ],
  table: {
    columns: [
      nameColumn,
      text("Status"),
      text("Volume"),
      text("Capacity"),
      text("Access Modes"),
      text("StorageClass"),
      text("VolumeAttributesClass"),
      ageColumn,
      wide("VolumeMode"),
    ],
    cells: (c) => [
      name(c),
      c.metadata.deletionTimestamp ? "Terminating" : (c.status?.phase ?? ""),
      c.spec.volumeName ?? "",
      c.spec.volumeName ? (c.status?.capacity?.storage ?? "0") : "",
      c.spec.volumeName ? accessModes(c.status?.accessModes) : "",
      storageClassOf(c),
      c.spec.volumeAttributesClassName ?? "<unset>",
      age(c),
      c.spec.volumeMode ?? "<unset>",
    ],
  },
};
