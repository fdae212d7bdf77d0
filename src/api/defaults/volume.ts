// Defaults of the volume types that both pods and PersistentVolumes have.
import type * as core from "../gen/core/v1.ts";

export function defaultVolumeSource({
  azureDisk,
  hostPath,
  iscsi,
  rbd,
  scaleIO,
}: core.Volume | core.PersistentVolumeSpec): void {
  if (azureDisk) {
    azureDisk.cachingMode ??= "ReadWrite";
    azureDisk.fsType ??= "ext4";
    azureDisk.readOnly ??= false;
    azureDisk.kind ??= "Shared";
  }
  if (hostPath) hostPath.type ??= "";
  if (iscsi) iscsi.iscsiInterface ||= "default";
  if (rbd) {
    rbd.pool ||= "rbd";
    rbd.user ||= "admin";
    rbd.keyring ||= "/etc/ceph/keyring";
  }
  if (scaleIO) {
    scaleIO.storageMode ||= "ThinProvisioned";
    scaleIO.fsType ||= "xfs";
  }
}
