// The names under which a CSI volume is attached. A volume is identified by its driver and handle:
// several PVs can describe one.
import type * as core from "../../api/gen/core/v1.ts";
import { createHash } from "../../platform/hash.ts";

type Source = Pick<core.CSIPersistentVolumeSource, "driver" | "volumeHandle">;

const PREFIX = "kubernetes.io/csi/";

/**
 * Returns the name of a VolumeAttachment. The hash must match upstream's, because kubelets compute
 * the same name.
 */
export const attachmentName = ({ driver, volumeHandle }: Source, node: string): string =>
  `csi-${createHash("sha256").update(`${volumeHandle}${driver}${node}`).digest("hex")}`;

export const isAttachmentName = (name: string): boolean => /^csi-[0-9a-f]{64}$/.test(name);

/** The volume's name in a node's `volumesInUse` and `volumesAttached`. */
export const uniqueVolumeName = ({ driver, volumeHandle }: Source): string =>
  `${PREFIX}${driver}^${volumeHandle}`;

/** The inverse of `uniqueVolumeName`. Returns undefined for a volume of another plugin. */
export function sourceOf(uniqueName: string): Source | undefined {
  const separator = uniqueName.indexOf("^");
  if (!uniqueName.startsWith(PREFIX) || separator < 0) return undefined;
  return {
    driver: uniqueName.slice(PREFIX.length, separator),
    volumeHandle: uniqueName.slice(separator + 1),
  };
}
