// Admission plugins for PVCs and PersistentVolumes.
import type * as core from "../../api/gen/core/v1.ts";
import type * as storage from "../../api/gen/storage/v1.ts";
import { compareQuantity } from "../../api/quantity.ts";
import { storageFinalizers } from "../../api/rules/well-known.ts";
import { forbidden } from "../../api/status.ts";
import type { AdmissionRequest } from "../registry/registry.ts";
import type { AdmissionPluginFactory } from "./model/admission.ts";
import { newestDefault } from "./topology.ts";

const CLASS_ANNOTATION = "volume.beta.kubernetes.io/storage-class";

const isClaim = ({ kind, subresource }: AdmissionRequest) =>
  kind.group === "" && kind.kind === "PersistentVolumeClaim" && !subresource;

/** Assigns the default StorageClass to a PVC without one. The newest default wins. */
export const defaultStorageClass: AdmissionPluginFactory = (source) => ({
  admit(request) {
    if (!isClaim(request) || request.operation !== "create") return;
    const { metadata, spec } = request.object as core.PersistentVolumeClaim;
    if (
      metadata.annotations?.[CLASS_ANNOTATION] !== undefined ||
      spec.storageClassName !== undefined
    )
      return;
    const found = newestDefault(source.list("storage.k8s.io", "storageclasses"), [
      "storageclass.kubernetes.io/is-default-class",
      "storageclass.beta.kubernetes.io/is-default-class",
    ]);
    if (found) spec.storageClassName = found.metadata.name;
  },
});

const classOf = ({ metadata, spec }: core.PersistentVolumeClaim) =>
  metadata.annotations?.[CLASS_ANNOTATION] ?? spec.storageClassName ?? "";

/** A PVC may grow only if its StorageClass allows volume expansion. */
export const persistentVolumeClaimResize: AdmissionPluginFactory = (source) => ({
  async validate(request) {
    if (!isClaim(request) || request.operation !== "update" || !request.old) return;
    const [claim, old] = [request.object, request.old] as core.PersistentVolumeClaim[];
    const size = (c: core.PersistentVolumeClaim | undefined) =>
      c?.spec.resources?.requests?.storage ?? "0";
    if (compareQuantity(size(claim), size(old)) <= 0) return;
    const refuse = (why: string) =>
      forbidden({ resource: "persistentvolumeclaims" }, claim!.metadata.name ?? "", why);
    if (old!.status?.phase !== "Bound")
      throw refuse("Only bound persistent volume claims can be expanded");
    const name = classOf(claim!);
    const found =
      name && name === classOf(old!)
        ? ((await source.get("storage.k8s.io", "storageclasses", undefined, name)) as
            | storage.StorageClass
            | undefined)
        : undefined;
    if (!found?.allowVolumeExpansion)
      throw refuse(
        "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize",
      );
  },
});

/** Adds the finalizers that protect PVCs and PersistentVolumes while they are in use. */
export const storageObjectInUseProtection: AdmissionPluginFactory = () => ({
  admit({ operation, kind, subresource, object }) {
    const finalizer = storageFinalizers[kind.plural as keyof typeof storageFinalizers];
    if (
      operation !== "create" ||
      subresource ||
      !finalizer ||
      (kind.group !== "" && kind.group !== "storage.k8s.io")
    )
      return;
    const { finalizers = [] } = object.metadata;
    if (!finalizers.includes(finalizer)) object.metadata.finalizers = [...finalizers, finalizer];
  },
});
