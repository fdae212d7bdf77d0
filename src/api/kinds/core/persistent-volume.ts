import { deepEqual } from "../../equal.ts";
import type * as core from "../../gen/core/v1.ts";
import { accessModes, age, ageColumn, name, nameColumn, text, wide } from "../../printers/column.ts";
import { storageClassOf } from "../../rules/volumes.ts";
import { IMMUTABLE } from "../../validation/errors.ts";
import { volumeSpec } from "../../validation/persistent-volume.ts";
import { nodeSelectorTerm } from "../../warnings/node-labels.ts";
import { pluginWarnings } from "../../warnings/pod.ts";
import type { Rules } from "../model/kind.ts";
import { STORAGE_CLASS_ANNOTATION } from "./persistent-volume-claim.ts";

/** Everything else of a PersistentVolume says where its data is. */
const ofVolume = [
  "accessModes",
  "capacity",
  "claimRef",
  "mountOptions",
  "nodeAffinity",
  "persistentVolumeReclaimPolicy",
  "storageClassName",
  "volumeAttributesClassName",
  "volumeMode",
];

const annotations: Readonly<Record<string, string>> = {
  [STORAGE_CLASS_ANNOTATION]: 'deprecated since v1.8; use "storageClassName" attribute instead',
  "volume.beta.kubernetes.io/mount-options": 'deprecated since v1.31; use "mountOptions" attribute instead',
};

export const persistentVolume: Rules<core.PersistentVolume> = {
  returnsDeleted: true,
  fields: {
    "spec.claimRef.name": (v) => v.spec?.claimRef?.name,
  },
  defaults(v) {
    v.status ??= {};
    v.status.phase ||= "Pending";
    v.spec.persistentVolumeReclaimPolicy ||= "Retain";
    v.spec.volumeMode ??= "Filesystem";
    if (v.spec.hostPath) v.spec.hostPath.type ??= "";
  },
  validate(volume, errors, old) {
    volumeSpec(volume.spec, "spec", errors);
    if (!old) return;
    const source = ({ spec }: core.PersistentVolume) => Object.fromEntries(Object.entries(spec).filter(([key]) => !ofVolume.includes(key)));
    if (!deepEqual(source(volume), source(old)))
      errors.forbidden("spec.persistentvolumesource", "spec.persistentvolumesource is immutable after creation");
    if (volume.spec.volumeMode !== old.spec.volumeMode) errors.invalid("spec.volumeMode", volume.spec.volumeMode, IMMUTABLE);
    if (old.spec.nodeAffinity && !deepEqual(volume.spec.nodeAffinity, old.spec.nodeAffinity))
      errors.invalid("spec.nodeAffinity", volume.spec.nodeAffinity, IMMUTABLE);
  },
  warnings: ({ metadata, spec }) => [
    ...Object.entries(annotations).flatMap(([key, why]) =>
      metadata.annotations?.[key] === undefined ? [] : [`metadata.annotations[${key}]: ${why}`],
    ),
    ...(spec.persistentVolumeReclaimPolicy === "Recycle"
      ? [
          "spec.persistentVolumeReclaimPolicy: The Recycle reclaim policy is deprecated. Instead, the recommended approach is to use dynamic provisioning.",
        ]
      : []),
    ...(spec.nodeAffinity?.required?.nodeSelectorTerms ?? []).flatMap((term, i) =>
      nodeSelectorTerm(term, `spec.nodeAffinity.required.nodeSelectorTerms[${i}]`),
    ),
    ...pluginWarnings(spec, "spec", ["cephfs", "photonPersistentDisk", "scaleIO", "storageos", "glusterfs", "rbd"]),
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
