// Builds the fields of CSI requests (upstream's pkg/volume/csi). Pure.
import type { MessageInitShape } from "@bufbuild/protobuf";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as storageV1 from "../../api/gen/storage/v1.ts";
import {
  VolumeCapability_AccessMode_Mode as Mode,
  type VolumeCapabilitySchema,
} from "../../rpc/gen/csi/v1_pb.ts";

type Capability = MessageInitShape<typeof VolumeCapabilitySchema>;

export interface CapabilityInput {
  accessModes?: readonly coreV1.PersistentVolumeAccessMode[];
  volumeMode?: string;
  fsType?: string;
  mountOptions?: readonly string[];
  /** The fsGroup, for drivers with VOLUME_MOUNT_GROUP. */
  group?: number;
  /** Whether the driver supports SINGLE_NODE_MULTI_WRITER. */
  supportsMultiWriter: boolean;
}

function accessMode(mode: coreV1.PersistentVolumeAccessMode, supportsMultiWriter: boolean): Mode {
  switch (mode) {
    case "ReadWriteMany":
      return Mode.MULTI_NODE_MULTI_WRITER;
    case "ReadOnlyMany":
      return Mode.MULTI_NODE_READER_ONLY;
    case "ReadWriteOncePod":
      return supportsMultiWriter ? Mode.SINGLE_NODE_SINGLE_WRITER : Mode.SINGLE_NODE_WRITER;
    default:
      return supportsMultiWriter ? Mode.SINGLE_NODE_MULTI_WRITER : Mode.SINGLE_NODE_WRITER;
  }
}

export function capability(input: CapabilityInput): Capability {
  const {
    accessModes = [],
    volumeMode,
    fsType = "",
    mountOptions = [],
    group,
    supportsMultiWriter,
  } = input;
  const mount = {
    fsType,
    mountFlags: [...mountOptions],
    volumeMountGroup: group === undefined ? "" : String(group),
  };
  const accessType: Capability["accessType"] =
    volumeMode === "Block" ? { case: "block", value: {} } : { case: "mount", value: mount };
  return {
    accessType,
    accessMode: { mode: accessMode(accessModes[0] ?? "ReadWriteOnce", supportsMultiWriter) },
  };
}

/** The volume context for drivers with podInfoOnMount. */
export function podInfo({ metadata, spec }: coreV1.Pod, isInline: boolean): Record<string, string> {
  return {
    "csi.storage.k8s.io/pod.name": metadata.name ?? "",
    "csi.storage.k8s.io/pod.namespace": metadata.namespace ?? "",
    "csi.storage.k8s.io/pod.uid": metadata.uid ?? "",
    "csi.storage.k8s.io/serviceAccount.name": spec.serviceAccountName ?? "",
    "csi.storage.k8s.io/ephemeral": String(isInline),
  };
}

export interface GroupInput {
  fsType?: string;
  readOnly: boolean;
  accessModes?: readonly string[];
  isInline: boolean;
}

/** Whether the kubelet applies fsGroup, according to the driver's fsGroupPolicy. */
export function supportsFsGroup(
  driver: storageV1.CSIDriver | undefined,
  { fsType, readOnly, accessModes, isInline }: GroupInput,
): boolean {
  const policy = driver?.spec.fsGroupPolicy ?? "ReadWriteOnceWithFSType";
  if (readOnly || policy === "None") return false;
  if (policy === "File") return true;
  const isReadWriteOnce =
    isInline ||
    (accessModes ?? []).some((mode) => mode === "ReadWriteOnce" || mode === "ReadWriteOncePod");
  return Boolean(fsType) && isReadWriteOnce;
}
