// The quota evaluator for PVCs
// (k8s.io/kubernetes/pkg/quota/v1/evaluator/core/persistent_volume_claims.go).
import type * as core from "../../gen/core/v1.ts";
import { compareQuantity, parseQuantity, type Quantity } from "../../quantity.ts";
import { type Evaluator, quantityOne } from "./evaluator.ts";
import { matchesScopeSelector } from "./scope.ts";

const names = ["persistentvolumeclaims", "requests.storage"];
/**
 * The quota "gold.storageclass.storage.k8s.io/requests.storage" limits the storage requested from
 * the StorageClass "gold".
 */
const CLASS_SUFFIX = ".storageclass.storage.k8s.io/";

const classOf = ({ metadata, spec }: core.PersistentVolumeClaim) =>
  metadata.annotations?.["volume.beta.kubernetes.io/storage-class"] ?? spec?.storageClassName;

/** The larger of the requested and the allocated storage, in whole bytes. */
function storageOf({ spec, status }: core.PersistentVolumeClaim): Quantity | undefined {
  const [requested, allocated] = [
    spec?.resources?.requests?.storage,
    status?.allocatedResources?.storage,
  ];
  if (requested === undefined) return undefined;
  const { nano, format } = parseQuantity(
    allocated !== undefined && compareQuantity(allocated, requested) > 0 ? allocated : requested,
  );
  const rest = nano % quantityOne.nano;
  return { nano: rest > 0n ? nano - rest + quantityOne.nano : nano, format };
}

/** The PVC's desired, current and target VolumeAttributesClasses. */
const attributeClasses = ({ spec, status }: core.PersistentVolumeClaim) =>
  [
    spec?.volumeAttributesClassName,
    status?.currentVolumeAttributesClassName,
    status?.modifyVolumeStatus?.targetVolumeAttributesClassName,
  ].filter((name) => !!name);

export const persistentVolumeClaims: Evaluator<core.PersistentVolumeClaim> = {
  matchesResourceName: (name) =>
    name === "count/persistentvolumeclaims" ||
    names.some((n) => name === n || name.endsWith(CLASS_SUFFIX + n)),
  usage(claim) {
    const [className, storage] = [classOf(claim), storageOf(claim)];
    const usage = new Map([
      ["count/persistentvolumeclaims", quantityOne],
      ["persistentvolumeclaims", quantityOne],
    ]);
    if (storage) usage.set("requests.storage", storage);
    if (className)
      for (const name of names)
        if (usage.has(name)) usage.set(className + CLASS_SUFFIX + name, usage.get(name)!);
    return usage;
  },
  matchesScope(scope, claim) {
    if (scope.scopeName !== "VolumeAttributesClass") return false;
    const classes = attributeClasses(claim);
    return classes.length === 0
      ? matchesScopeSelector(scope, undefined)
      : classes.some((name) => matchesScopeSelector(scope, name));
  },
  mayIncreaseUsage: (_next, _old, subresource) => !subresource || subresource === "status",
};
