// Checks a node's attach limit for each CSI driver (upstream's NodeVolumeLimits).
import type * as core from "../api/gen/core/v1.ts";
import type * as storage from "../api/gen/storage/v1.ts";
import { pvcNameOf } from "../api/rules/pod-references.ts";
import { storageClassOf } from "../api/rules/volumes.ts";
import type { Lister } from "../client/store.ts";
import type { NodeInfo } from "./node-info.ts";

export interface LimitListers {
  claims: Lister<core.PersistentVolumeClaim>;
  volumes: Lister<core.PersistentVolume>;
  classes: Lister<storage.StorageClass>;
  drivers: Lister<storage.CSIDriver>;
  csiNodes: Lister<storage.CSINode>;
  /** A volume can stay attached after its pod is deleted. */
  attachments: Lister<storage.VolumeAttachment>;
}

/** Why a node cannot attach a pod's volumes; undefined if it can. */
export type VolumeLimitFilter = (nodeInfo: NodeInfo) => string | undefined;

const REASON_MAX_VOLUME_COUNT = "node(s) exceed max volume count";

const uniqueVolumeName = ({ driver, volumeHandle }: core.CSIPersistentVolumeSource) =>
  `${driver}^${volumeHandle}`;

/**
 * Maps the unique names of the pod's CSI volumes to their drivers. An unprovisioned volume is named
 * after its PVC.
 */
function volumesOf(pod: core.Pod, { claims, volumes, classes }: LimitListers): Map<string, string> {
  const driverByVolume = new Map<string, string>();
  for (const volume of pod.spec.volumes ?? []) {
    const name = pvcNameOf(pod, volume);
    const claim = name === undefined ? undefined : claims.get(`${pod.metadata.namespace}/${name}`);
    if (!claim) continue;
    const bound = claim.spec.volumeName ? volumes.get(claim.spec.volumeName) : undefined;
    if (bound?.spec.csi)
      driverByVolume.set(uniqueVolumeName(bound.spec.csi), bound.spec.csi.driver);
    if (bound) continue;
    const provisioner = classes.get(storageClassOf(claim))?.provisioner;
    if (provisioner)
      driverByVolume.set(`${provisioner}^claim ${pod.metadata.namespace}/${name}`, provisioner);
  }
  return driverByVolume;
}

/**
 * Returns a filter that rejects nodes on which a CSI driver of the pod is not installed. Only
 * drivers that set `preventPodSchedulingIfMissing` are checked. Returns undefined if the pod uses
 * no such driver.
 */
export function missingDrivers(
  pod: core.Pod,
  listers: LimitListers,
): VolumeLimitFilter | undefined {
  const required = [...volumesOf(pod, listers).values()].filter(
    (name) => listers.drivers.get(name)?.spec.preventPodSchedulingIfMissing,
  );
  if (required.length === 0) return undefined;
  return (nodeInfo) => {
    const missing = required.find(
      (name) =>
        !listers.csiNodes.get(nodeInfo.name)?.spec.drivers?.some((driver) => driver.name === name),
    );
    return missing && `${missing} CSI driver is not installed on the node`;
  };
}

/** Returns a filter for the attach limits, or undefined if no node limits the pod's drivers. */
export function volumeLimits(pod: core.Pod, listers: LimitListers): VolumeLimitFilter | undefined {
  if (listers.csiNodes.size === 0) return undefined;
  const podVolumes = volumesOf(pod, listers);
  if (podVolumes.size === 0) return undefined;
  const drivers = new Set(podVolumes.values());
  const limits = new Map<string, Map<string, number>>();
  for (const { metadata, spec } of listers.csiNodes.list())
    for (const { name, allocatable } of spec.drivers ?? [])
      if (drivers.has(name) && allocatable?.count !== undefined) {
        const byDriver = limits.get(metadata.name!) ?? new Map<string, number>();
        limits.set(metadata.name!, byDriver.set(name, allocatable.count));
      }
  if (limits.size === 0) return undefined;
  return (nodeInfo) => {
    const nodeLimits = limits.get(nodeInfo.name);
    if (!nodeLimits) return undefined;
    const attached = new Map<string, string>();
    for (const { hasPvcs, pod: other } of nodeInfo.pods.values())
      if (hasPvcs)
        for (const [name, driver] of volumesOf(other, listers)) attached.set(name, driver);
    for (const { spec } of listers.attachments.list()) {
      const csi =
        spec.nodeName === nodeInfo.name
          ? listers.volumes.get(spec.source.persistentVolumeName ?? "")?.spec.csi
          : undefined;
      if (csi) attached.set(uniqueVolumeName(csi), csi.driver);
    }
    const countFor = (volumes: Iterable<string>, driver: string) =>
      [...volumes].filter((d) => d === driver).length;
    // A volume that several pods use counts once.
    const added = [...podVolumes].flatMap(([name, driver]) => (attached.has(name) ? [] : [driver]));
    const exceeds = (driver: string) =>
      countFor(attached.values(), driver) + countFor(added, driver) >
      (nodeLimits.get(driver) ?? Number.POSITIVE_INFINITY);
    return added.some(exceeds) ? REASON_MAX_VOLUME_COUNT : undefined;
  };
}
