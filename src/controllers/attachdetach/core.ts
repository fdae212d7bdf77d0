// Decides which CSI volumes to attach to a node and which to detach
// (k8s.io/kubernetes/pkg/controller/volume/attachdetach). The driver's external attacher acts on
// the VolumeAttachments.
import type * as core from "../../api/gen/core/v1.ts";
import type * as storage from "../../api/gen/storage/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { nodes, pods, volumeAttachments } from "../../client/resources.ts";
import { createHash } from "../../platform/hash.ts";
import { create, event, patch, remove, type Write } from "../framework/write.ts";

/** Milliseconds to wait for an unready node to unmount a volume before it is force-detached. */
const MAX_WAIT_FOR_UNMOUNT = 360_000;
const OUT_OF_SERVICE = "node.kubernetes.io/out-of-service";
const CSI_VOLUME_PREFIX = "kubernetes.io/csi/";

/** Recognizes this controller's attachments after their PV is deleted. */
const ATTACHMENT_NAME_PATTERN = /^csi-[0-9a-f]{64}$/;

/**
 * Returns the name of a VolumeAttachment. The hash must match upstream's, because kubelets compute
 * the same name.
 */
export const attachmentName = (
  { driver, volumeHandle }: core.CSIPersistentVolumeSource,
  node: string,
): string => `csi-${createHash("sha256").update(`${volumeHandle}${driver}${node}`).digest("hex")}`;

/** The volume's name in a node's `volumesInUse` and `volumesAttached`. */
export const uniqueVolumeName = ({
  driver,
  volumeHandle,
}: core.CSIPersistentVolumeSource): string => `${CSI_VOLUME_PREFIX}${driver}^${volumeHandle}`;

export interface VolumeToAttach {
  volume: core.PersistentVolume;
  /** The pods on this node that use the volume. */
  pods: core.Pod[];
}

export interface NodeInput {
  name: string;
  /** Undefined if the node was deleted. */
  node: core.Node | undefined;
  /** Attachable volumes by the names of their attachments. */
  desired: ReadonlyMap<string, VolumeToAttach>;
  attachments: readonly storage.VolumeAttachment[];
  volume(name: string): core.PersistentVolume | undefined;
  /** The volume's attachments to other nodes. */
  otherAttachments(volume: core.PersistentVolume): readonly storage.VolumeAttachment[];
  /** When the attachment stopped being needed, in milliseconds. */
  unusedSince(attachment: string): number;
  now: number;
  /** Whether to detach from an unready node that has not reported the unmount. */
  forceDetachOnTimeout: boolean;
}

export interface NodePlan {
  /** Order matters: a volume leaves the node's status before it is detached. */
  writes: Write[];
  requeueAfter?: number;
}

const isMultiAttachAllowed = ({ spec }: core.PersistentVolume) =>
  !spec.accessModes?.length ||
  spec.accessModes.some((mode) => mode === "ReadWriteMany" || mode === "ReadOnlyMany");

export function reconcileNode(input: NodeInput): NodePlan {
  const { node, desired, attachments, now } = input;
  const inUse = new Set(node?.status?.volumesInUse);
  const isOutOfService = node?.spec?.taints?.some((t) => t.key === OUT_OF_SERVICE) ?? false;
  const attached: string[] = [];
  const detaches: Write[] = [];
  const attaches: Write[] = [];
  let nextCheck: number | undefined;
  for (const attachment of attachments) {
    const { name = "", deletionTimestamp } = attachment.metadata;
    const csi = input.volume(attachment.spec.source.persistentVolumeName ?? "")?.spec.csi;
    // The attachment belongs to another controller.
    if (csi ? name !== attachmentName(csi, input.name) : !ATTACHMENT_NAME_PATTERN.test(name))
      continue;
    if (desired.has(name) && !deletionTimestamp) {
      if (csi && attachment.status?.attached) attached.push(uniqueVolumeName(csi));
      continue;
    }
    const untilForceDetach = input.unusedSince(name) + MAX_WAIT_FOR_UNMOUNT - now;
    const isMounted = !node || (csi !== undefined && inUse.has(uniqueVolumeName(csi)));
    const isForced =
      isOutOfService ||
      (input.forceDetachOnTimeout && untilForceDetach <= 0 && !(node && isReady(node)));
    if (isMounted && !isForced) {
      if (csi && attachment.status?.attached) attached.push(uniqueVolumeName(csi));
      nextCheck = Math.min(nextCheck ?? MAX_WAIT_FOR_UNMOUNT, Math.max(1000, untilForceDetach));
    } else if (!deletionTimestamp) detaches.push(remove(volumeAttachments, attachment));
  }
  for (const [name, { volume, pods: users }] of desired) {
    if (!node || attachments.some((a) => a.metadata.name === name)) continue;
    if (!isMultiAttachAllowed(volume) && input.otherAttachments(volume).length > 0) {
      const reason =
        "Volume is already exclusively attached to one node and can't be attached to another";
      const message = `Multi-Attach error for volume ${JSON.stringify(volume.metadata.name)} ${reason}`;
      attaches.push(
        ...users.map((pod) => event(pods, pod, "Warning", "FailedAttachVolume", message)),
      );
    } else attaches.push(create(volumeAttachments, newAttachment(name, volume, input.name)));
  }
  return {
    writes: [...updateVolumesAttached(node, attached), ...detaches, ...attaches],
    ...(nextCheck === undefined ? {} : { requeueAfter: nextCheck }),
  };
}

const newAttachment = (
  name: string,
  { metadata, spec }: core.PersistentVolume,
  nodeName: string,
): storage.VolumeAttachment => ({
  apiVersion: "storage.k8s.io/v1",
  kind: "VolumeAttachment",
  metadata: { name },
  spec: { attacher: spec.csi!.driver, nodeName, source: { persistentVolumeName: metadata.name! } },
});

/** The kubelet mounts only the volumes in `status.volumesAttached`. */
function updateVolumesAttached(node: core.Node | undefined, names: readonly string[]): Write[] {
  if (!node) return [];
  const current = node.status?.volumesAttached ?? [];
  const others = current.filter((v) => !v.name.startsWith(CSI_VOLUME_PREFIX));
  const next = [...others, ...[...names].sort().map((name) => ({ name, devicePath: "" }))];
  const key = (list: readonly core.AttachedVolume[]) =>
    list
      .map((v) => v.name)
      .sort()
      .join("\n");
  if (key(next) === key(current)) return [];
  return [
    patch(
      nodes,
      node,
      "merge",
      { metadata: { uid: node.metadata.uid }, status: { volumesAttached: next } },
      "status",
    ),
  ];
}
