// How many volumes of a CSI driver a node can have (upstream's NodeVolumeLimits).
import type * as core from "../api/gen/core/v1.ts";
import type * as storage from "../api/gen/storage/v1.ts";
import { claimOf } from "../api/rules/pod-references.ts";
import { storageClassOf } from "../api/rules/volumes.ts";
import type { Lister } from "../client/store.ts";
import type { NodeInfo } from "./node-info.ts";

export interface LimitListers {
  claims: Lister<core.PersistentVolumeClaim>;
  volumes: Lister<core.PersistentVolume>;
  classes: Lister<storage.StorageClass>;
  drivers: Lister<storage.CSIDriver>;
  /** What nodes say of their drivers. */
  csiNodes: Lister<storage.CSINode>;
  /** Volumes that are on nodes, also after their pods. */
  attachments: Lister<storage.VolumeAttachment>;
}

/** Why a node cannot attach a pod's volumes; undefined if it can. */
export type Limits = (at: NodeInfo) => string | undefined;

const FULL = "node(s) exceed max volume count";

const ownName = ({ driver, volumeHandle }: core.CSIPersistentVolumeSource) => `${driver}^${volumeHandle}`;

/** Volumes of drivers that a pod uses, by their own name; one that isn't made yet has its claim's. */
function volumesOf(pod: core.Pod, { claims, volumes, classes }: LimitListers): Map<string, string> {
  const found = new Map<string, string>();
  for (const volume of pod.spec.volumes ?? []) {
    const name = claimOf(pod, volume);
    const claim = name === undefined ? undefined : claims.get(`${pod.metadata.namespace}/${name}`);
    if (!claim) continue;
    const bound = claim.spec.volumeName ? volumes.get(claim.spec.volumeName) : undefined;
    if (bound?.spec.csi) found.set(ownName(bound.spec.csi), bound.spec.csi.driver);
    if (bound) continue;
    const provisioner = classes.get(storageClassOf(claim))?.provisioner;
    if (provisioner) found.set(`${provisioner}^claim ${pod.metadata.namespace}/${name}`, provisioner);
  }
  return found;
}

/** Refuses nodes without a driver that sets `preventPodSchedulingIfMissing`; undefined if the pod uses no such driver. */
export function missingDrivers(pod: core.Pod, listers: LimitListers): Limits | undefined {
  const required = [...volumesOf(pod, listers).values()].filter((name) => listers.drivers.get(name)?.spec.preventPodSchedulingIfMissing);
  if (required.length === 0) return undefined;
  return (at) => {
    const missing = required.find((name) => !listers.csiNodes.get(at.name)?.spec.drivers?.some((driver) => driver.name === name));
    return missing && `${missing} CSI driver is not installed on the node`;
  };
}

/** Says of a node whether the pod's volumes are too many there; undefined where no node has a limit for them. */
export function volumeLimits(pod: core.Pod, listers: LimitListers): Limits | undefined {
  if (listers.csiNodes.size === 0) return undefined;
  const wanted = volumesOf(pod, listers);
  const drivers = new Set(wanted.values());
  const limits = new Map<string, Map<string, number>>();
  for (const { metadata, spec } of listers.csiNodes.list())
    for (const { name, allocatable } of spec.drivers ?? [])
      if (drivers.has(name) && allocatable?.count !== undefined) {
        const of = limits.get(metadata.name!) ?? new Map<string, number>();
        limits.set(metadata.name!, of.set(name, allocatable.count));
      }
  if (limits.size === 0) return undefined;
  return (at) => {
    const most = limits.get(at.name);
    if (!most) return undefined;
    const there = new Map<string, string>();
    for (const { hasClaims, pod: other } of at.pods.values())
      if (hasClaims) for (const [name, driver] of volumesOf(other, listers)) there.set(name, driver);
    for (const { spec } of listers.attachments.list()) {
      const csi = spec.nodeName === at.name ? listers.volumes.get(spec.source.persistentVolumeName ?? "")?.spec.csi : undefined;
      if (csi) there.set(ownName(csi), csi.driver);
    }
    const of = (volumes: Iterable<string>, driver: string) => [...volumes].filter((d) => d === driver).length;
    // A volume that several pods use counts once.
    const more = [...wanted].flatMap(([name, driver]) => (there.has(name) ? [] : [driver]));
    const exceeds = (driver: string) => of(there.values(), driver) + of(more, driver) > (most.get(driver) ?? Number.POSITIVE_INFINITY);
    return more.some(exceeds) ? FULL : undefined;
  };
}
