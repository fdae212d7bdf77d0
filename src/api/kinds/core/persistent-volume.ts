import { defaultVolumeSource } from "../../defaults/volume.ts";
import { deepEqual } from "../../equal.ts";
import type * as core from "../../gen/core/v1.ts";
import {
  accessModes,
  age,
  ageColumn,
  name,
  nameColumn,
  text,
  wide,
} from "../../printers/column.ts";
import { storageClassOf } from "../../rules/volumes.ts";
import { type Errors, IMMUTABLE } from "../../validation/errors.ts";
import { validatePersistentVolumeSpec } from "../../validation/persistent-volume.ts";
import { persistentTypes, persistentVolumeType } from "../../validation/volume-sources.ts";
import { nodeSelectorTermWarnings, stableLabel } from "../../warnings/node-labels.ts";
import { pluginWarnings } from "../../warnings/pod.ts";
import type { Rules } from "../model/kind.ts";
import { STORAGE_CLASS_ANNOTATION } from "./persistent-volume-claim.ts";

const sourceOf = (spec: core.PersistentVolumeSpec): object =>
  Object.fromEntries(Object.entries(spec).filter(([key]) => persistentTypes.includes(key)));

/**
 * Excludes controllerExpandSecretRef from the immutability check if the old PV had none, so that an
 * update can add it.
 */
const withoutNewExpandSecret = (
  spec: core.PersistentVolumeSpec,
  old: core.PersistentVolumeSpec,
): core.PersistentVolumeSpec =>
  spec.csi && !old.csi?.controllerExpandSecretRef
    ? { ...spec, csi: { ...spec.csi, controllerExpandSecretRef: undefined } }
    : spec;

const withStableLabels = (affinity: core.VolumeNodeAffinity | undefined): unknown =>
  affinity?.required?.nodeSelectorTerms?.map((term) => ({
    ...term,
    matchExpressions: term.matchExpressions?.map((requirement) => ({
      ...requirement,
      key: stableLabel(requirement.key),
    })),
  }));

function validateUpdate(
  { spec }: core.PersistentVolume,
  { spec: old }: core.PersistentVolume,
  errors: Errors,
): void {
  if (!deepEqual(sourceOf(withoutNewExpandSecret(spec, old)), sourceOf(old)))
    errors.forbidden(
      "spec.persistentvolumesource",
      "spec.persistentvolumesource is immutable after creation",
    );
  if (spec.volumeMode !== old.volumeMode) errors.invalid("volumeMode", spec.volumeMode, IMMUTABLE);
  const isMutable = !old.nodeAffinity || errors.gates.enabled("MutablePVNodeAffinity");
  if (
    !isMutable &&
    !deepEqual(withStableLabels(spec.nodeAffinity), withStableLabels(old.nodeAffinity))
  )
    errors.invalid(
      "nodeAffinity",
      spec.nodeAffinity,
      `${IMMUTABLE}, except for updating from beta label to GA`,
    );
  if (old.volumeAttributesClassName !== undefined && spec.volumeAttributesClassName === undefined)
    errors.forbidden(
      "spec.volumeAttributesClassName",
      "update from non-nil value to nil is forbidden",
    );
}

const MOUNT_OPTIONS = "volume.beta.kubernetes.io/mount-options";
/** The volume types that do not support the mount options annotation. */
const withoutMountOptions = [
  "hostPath",
  "flocker",
  "fc",
  "flexVolume",
  "portworxVolume",
  "scaleIO",
  "local",
  "storageos",
  "csi",
];

const deprecatedAnnotations: Readonly<Record<string, string>> = {
  [STORAGE_CLASS_ANNOTATION]: 'deprecated since v1.8; use "storageClassName" attribute instead',
  [MOUNT_OPTIONS]: 'deprecated since v1.31; use "mountOptions" attribute instead',
};

export const persistentVolume: Rules<core.PersistentVolume> = {
  returnDeletedObject: true,
  fields: {
    "spec.claimRef.name": (v) => v.spec?.claimRef?.name,
  },
  defaults(v) {
    v.status ??= {};
    v.status.phase ||= "Pending";
    v.spec.persistentVolumeReclaimPolicy ||= "Retain";
    v.spec.volumeMode ??= "Filesystem";
    defaultVolumeSource(v.spec);
  },
  validate(volume, errors, old) {
    validatePersistentVolumeSpec(volume.spec, volume.metadata.name ?? "", "spec", errors);
    if (
      volume.metadata.annotations?.[MOUNT_OPTIONS] !== undefined &&
      withoutMountOptions.includes(persistentVolumeType(volume.spec)!)
    )
      errors.forbidden(
        `metadata.annotations.${MOUNT_OPTIONS}`,
        "may not specify mount options for this volume type",
      );
    if (old) validateUpdate(volume, old, errors);
  },
  warnings: ({ metadata, spec }) => [
    ...Object.entries(deprecatedAnnotations).flatMap(([key, why]) =>
      metadata.annotations?.[key] === undefined ? [] : [`metadata.annotations[${key}]: ${why}`],
    ),
    ...(spec.persistentVolumeReclaimPolicy === "Recycle"
      ? [
          "spec.persistentVolumeReclaimPolicy: The Recycle reclaim policy is deprecated. Instead, the recommended approach is to use dynamic provisioning.",
        ]
      : []),
    ...(spec.nodeAffinity?.required?.nodeSelectorTerms ?? []).flatMap((term, i) =>
      nodeSelectorTermWarnings(term, `spec.nodeAffinity.required.nodeSelectorTerms[${i}]`),
    ),
    ...pluginWarnings(spec, "spec", [
      "cephfs",
      "photonPersistentDisk",
      "scaleIO",
      "storageos",
      "glusterfs",
      "rbd",
    ]),
  ],
  table: {
    columns: [
      nameColumn,
      text("Capacity"),
      text("Access Modes"),
      text("Reclaim Policy"),
      text("Status"),
      text("Claim"),
      text("StorageClass"),
      text("VolumeAttributesClass"),
      text("Reason"),
      ageColumn,
      wide("VolumeMode"),
    ],
    cells: (v) => [
      name(v),
      v.spec.capacity?.storage ?? "",
      accessModes(v.spec.accessModes),
      v.spec.persistentVolumeReclaimPolicy ?? "",
      v.metadata.deletionTimestamp ? "Terminating" : (v.status?.phase ?? ""),
      v.spec.claimRef ? `${v.spec.claimRef.namespace ?? ""}/${v.spec.claimRef.name ?? ""}` : "",
      storageClassOf(v),
      v.spec.volumeAttributesClassName ?? "<unset>",
      v.status?.reason ?? "",
      age(v),
      v.spec.volumeMode ?? "<unset>",
    ],
  },
};
