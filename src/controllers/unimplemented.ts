// Upstream controllers that kubun does not implement. --controllers accepts their names, and logs
// why they do not run.
export interface UnimplementedController {
  readonly aliases?: readonly string[];
  /** Completes the message "NAME is not running: …". */
  readonly reason: string;
  /** The feature gates that upstream requires for this controller. */
  readonly requiredFeatureGates?: readonly string[];
}

const NO_CLOUD = "there are no cloud providers";

export const unimplementedControllers: Readonly<Record<string, UnimplementedController>> = {
  "validatingadmissionpolicy-status-controller": { reason: "the API server does its work" },
  "node-route-controller": { aliases: ["route"], reason: NO_CLOUD },
  "cloud-node-lifecycle-controller": { aliases: ["cloud-node-lifecycle"], reason: NO_CLOUD },
  "selinux-warning-controller": { reason: "volumes are not labelled for SELinux" },
  "storageversion-garbage-collector-controller": {
    aliases: ["storage-version-gc"],
    reason: "StorageVersions are not served",
    requiredFeatureGates: ["StorageVersionAPI"],
  },
  "podgroup-protection-controller": {
    reason: "PodGroups are not served",
    requiredFeatureGates: ["GenericWorkload"],
  },
  "resourcepoolstatusrequest-controller": {
    reason: "ResourcePoolStatusRequests are not served",
    requiredFeatureGates: ["DRAResourcePoolStatus"],
  },
};
