import { deepEqual } from "../../equal.ts";
import type * as core from "../../gen/core/v1.ts";
import { accessModes, age, ageColumn, name, nameColumn, text, wide } from "../../printers/column.ts";
import { storageClassOf } from "../../rules/volumes.ts";
import { claimSpec } from "../../validation/claim.ts";
import { claimWarnings } from "../../warnings/pod.ts";
import type { Rules } from "../model/kind.ts";

/** What came before the field storageClassName. */
export const STORAGE_CLASS_ANNOTATION = "volume.beta.kubernetes.io/storage-class";

/** Those of a StatefulSet's templates too. */
export function claimDefaults(c: core.PersistentVolumeClaim): void {
  c.status ??= {};
  c.status.phase ||= "Pending";
  c.spec.volumeMode ??= "Filesystem";
}

export const persistentVolumeClaim: Rules<core.PersistentVolumeClaim> = {
  returnsDeleted: true,
  defaults: claimDefaults,
  /** Of a claim that is bound more can be asked for; and binding names the volume. */
  validate(claim, errors, old) {
    claimSpec(claim.spec, "spec", errors);
    if (!old) return;
    const fixed = ({ spec }: core.PersistentVolumeClaim) => ({
      ...spec,
      ...(old.spec.volumeName ? {} : { volumeName: undefined }),
      ...(old.spec.storageClassName === undefined ? { storageClassName: undefined } : {}),
      ...(old.status?.phase === "Bound"
        ? {
            volumeAttributesClassName: undefined,
            resources: { ...spec.resources, requests: { ...spec.resources?.requests, storage: undefined } },
          }
        : {}),
    });
    if (!deepEqual(fixed(claim), fixed(old)))
      errors.forbidden("spec", "spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims");
  },
  warnings: ({ metadata, spec }) => [
    ...(metadata.annotations?.[STORAGE_CLASS_ANNOTATION] === undefined
      ? []
      : [`metadata.annotations[${STORAGE_CLASS_ANNOTATION}]: deprecated since v1.8; use "storageClassName" attribute instead`]),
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
      c.spec.volumeName ? (c.status?.capacity?.storage ?? "") : "",
      c.spec.volumeName ? accessModes(c.status?.accessModes) : "",
      storageClassOf(c),
      c.spec.volumeAttributesClassName ?? "<unset>",
      age(c),
      c.spec.volumeMode ?? "<unset>",
    ],
  },
};
