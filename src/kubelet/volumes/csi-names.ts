// Names derived from a CSI volume. They must match upstream's, because other programs compute them
// too.
import { createHash } from "node:crypto";

const sha256 = (text: string) => createHash("sha256").update(text).digest("hex");

export const attachmentName = (handle: string, driver: string, node: string): string =>
  `csi-${sha256(`${handle}${driver}${node}`)}`;
export const inlineHandle = (podUid: string, volume: string): string =>
  `csi-${sha256(`${podUid}${volume}`)}`;
export const stagingDir = (driver: string, handle: string): string => `${driver}/${sha256(handle)}`;
/** The name in the Node's volumesInUse. */
export const uniqueVolumeName = (driver: string, handle: string): string =>
  `kubernetes.io/csi/${driver}^${handle}`;
