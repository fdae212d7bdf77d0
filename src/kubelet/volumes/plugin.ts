// What the kubelet has to know of one kind of volume. A new kind is a file with
// its plugin, and a line in plugins.ts.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as storageV1 from "../../api/gen/storage/v1.ts";
import type { ObjectCache } from "../config/objects.ts";
import type { PodCertificates } from "../config/pod-certificates.ts";
import type { TokenManager } from "../config/tokens.ts";
import type { CsiDriver } from "../model/csi-driver.ts";
import type { Allocatable, PodAddresses } from "../model/field-path.ts";
import type { NodePaths } from "../model/node-paths.ts";
import type { VolumeUsage } from "./usage.ts";

/** What only a PersistentVolume can be. */
interface Persistent {
  localDevice?: coreV1.LocalVolumeSource;
}

/** All that a volume can come from, by the field that says so, such as "configMap". */
export type VolumeSources = Omit<coreV1.Volume, "name"> & Persistent;

export type VolumeType = keyof VolumeSources;

export type VolumeSource<T extends VolumeType> = NonNullable<VolumeSources[T]>;

/** A volume can't be set up. */
export class VolumeError extends Error {
  override name = "VolumeError";
}

/** The Secret or ConfigMap that a volume shows does not exist. */
export class MissingSourceError extends VolumeError {}

/** The node can have no more volumes of a driver, though the scheduler thought so: the pod has to go elsewhere. */
export class AttachLimitError extends VolumeError {
  override name = "AttachLimitError";
}

/** What plugins may ask of the node and the API. */
export interface VolumeHost {
  objects: Pick<ObjectCache, "configMap" | "secret">;
  tokens: Pick<TokenManager, "get">;
  /** Absent where the cluster has no ClusterTrustBundles. */
  trustBundles?: ObjectCache["trustBundles"] | undefined;
  /** Absent where it has no PodCertificateRequests. */
  certificates?: PodCertificates | undefined;
  allocatable(): Allocatable;
  addresses(podUid: string): PodAddresses;
  claim(namespace: string, name: string): Promise<coreV1.PersistentVolumeClaim>;
  persistentVolume(name: string): Promise<coreV1.PersistentVolume>;
  csi: CsiHost;
  /** Whether CSI volumes are mounted with the SELinux label of their pod. */
  labelsMounts?: boolean;
  /** Without it, every path that a pod names is the machine's. */
  paths?: NodePaths | undefined;
  localVolumesDir?: string | undefined;
}

/** What volumes of storage drivers need besides. */
export interface CsiHost {
  rootDir: string;
  nodeName: string;
  /** Throws for one that is not registered. */
  driver(name: string): CsiDriver;
  /** What the cluster says of a driver, if anything. */
  object(name: string): Promise<storageV1.CSIDriver | undefined>;
  attachment(name: string): Promise<storageV1.VolumeAttachment | undefined>;
  secret(namespace: string, name: string): Promise<coreV1.Secret>;
  token(pod: coreV1.Pod, request: storageV1.TokenRequest): Promise<{ token: string; expirationTimestamp: string }>;
  /** Changes a claim's status by a merge patch. */
  tellClaim(claim: coreV1.PersistentVolumeClaim, status: object): Promise<unknown>;
  /** Asks a driver anew how many volumes the node can have, and tells the cluster. */
  recount(driver: string): Promise<void>;
  /** The node uses other volumes than before. */
  changed(): void;
}

/** The folder of a volume below its pod's. What is mounted there goes with the pod, whatever the plugin. */
export interface VolumePlace {
  readonly pod: coreV1.Pod;
  /** As the pod calls it. */
  readonly name: string;
  /** Behind the pod's claim. */
  readonly volume?: coreV1.PersistentVolume;
  /** The pod uses that claim only for reading. */
  readonly readOnly?: boolean;
  readonly path: string;
  readonly host: VolumeHost;
  /** Aborted when the pod's volumes are taken down. */
  readonly signal?: AbortSignal;
}

export interface MountPlugin<T extends VolumeType = VolumeType> {
  readonly type: T;
  /** Of its part in a folder's name: upstream's name of the plugin behind "kubernetes.io/". */
  readonly folder: string;
  /** It shows API objects: setting it up again brings it up to date, and containers can't write to it. */
  readonly live?: boolean;
  /** Where a volume stands that has no folder below its pod's, as the pod names it. */
  path?(source: VolumeSource<T>): string;
  /** The place that is mounted, in the volume's folder; the folder itself without it. */
  readonly inner?: string;
  /** Sets it up, also where it is already. Throws what keeps it from that. */
  setUp(source: VolumeSource<T>, place: VolumePlace): Promise<void>;
  /** Takes down what it set up at a path, going by what it left there. Without it, everything is unmounted and deleted. */
  tearDown?(path: string, host: VolumeHost): Promise<void>;
  /** How full it is, where the file system that holds the path does not tell. */
  usage?(path: string, host: VolumeHost): Promise<VolumeUsage>;
  /** Called now and then while a pod has it. */
  upkeep?(source: VolumeSource<T>, place: VolumePlace): Promise<void>;
}

/** A volume that stands for another, as a claim does. */
export interface ClaimPlugin<T extends VolumeType = VolumeType> {
  readonly type: T;
  /** Throws why there is nothing behind it yet. */
  resolve(source: VolumeSource<T>, pod: coreV1.Pod, host: VolumeHost): Promise<Claimed>;
}

export interface Claimed {
  source: VolumeSources;
  /** Of the PersistentVolumeClaim. */
  claim: string;
  volume?: coreV1.PersistentVolume;
  /** No container may write to it. */
  readOnly?: boolean;
  /** It belongs to the group that its pod names. */
  fsGroup?: boolean;
}

export type VolumePlugin<T extends VolumeType = VolumeType> = MountPlugin<T> | ClaimPlugin<T>;
