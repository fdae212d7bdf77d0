/** @jsxImportSource preact */
// Summaries of PVCs, PersistentVolumes and StorageClasses.
import type * as core from "../../../api/gen/core/v1.ts";
import type * as storage from "../../../api/gen/storage/v1.ts";
import { chips, keyValueChips, objectLink } from "../ui/parts.tsx";
import { Diagnosis } from "./diagnosis.tsx";
import { UsedBy } from "./pod-list.tsx";
import type { Summary } from "./summary-parts.ts";

export const pvc: Summary<core.PersistentVolumeClaim> = {
  Banner: Diagnosis,
  details: ({ spec, status }) => [
    ["Requested", spec?.resources?.requests?.storage],
    ["Capacity", status?.capacity?.storage],
    ["Access modes", spec?.accessModes?.join(", ")],
    ["Volume mode", spec?.volumeMode],
    ["StorageClass", objectLink("StorageClass", spec?.storageClassName)],
    ["PersistentVolume", objectLink("PersistentVolume", spec?.volumeName)],
  ],
  Sections: UsedBy,
};

export const persistentVolume: Summary<core.PersistentVolume> = {
  details: ({ spec = {}, status }) => [
    ["Capacity", spec.capacity?.storage],
    ["Access modes", spec.accessModes?.join(", ")],
    ["Reclaim policy", spec.persistentVolumeReclaimPolicy],
    ["StorageClass", objectLink("StorageClass", spec.storageClassName)],
    ["PVC", objectLink("PersistentVolumeClaim", spec.claimRef?.name, spec.claimRef?.namespace)],
    ["Path", (spec.local ?? spec.hostPath)?.path],
    ["NFS export", spec.nfs && `${spec.nfs.server}:${spec.nfs.path}`],
    ["CSI volume", spec.csi && `${spec.csi.volumeHandle} (${spec.csi.driver})`],
    [
      "Node affinity",
      chips(
        spec.nodeAffinity?.required?.nodeSelectorTerms.flatMap(
          ({ matchExpressions = [], matchFields = [] }) =>
            [...matchExpressions, ...matchFields].map(
              ({ key, operator, values = [] }) => `${key} ${operator} ${values.join(", ")}`,
            ),
        ),
      ),
    ],
    ["Message", status?.message],
  ],
};

export const storageClass: Summary<storage.StorageClass> = {
  details: (object) => [
    [
      "Default",
      object.metadata.annotations?.["storageclass.kubernetes.io/is-default-class"] === "true"
        ? "Yes"
        : "No",
    ],
    ["Provisioner", object.provisioner],
    ["Reclaim policy", object.reclaimPolicy],
    ["Binding mode", object.volumeBindingMode],
    ["Volume expansion", object.allowVolumeExpansion ? "Allowed" : "Not allowed"],
    ["Parameters", keyValueChips(object.parameters)],
    ["Mount options", chips(object.mountOptions)],
  ],
};
