// Upstream controllers that kubun does not implement. --controllers accepts their names, and logs why they do not run.
export interface UnimplementedController {
  readonly aliases?: readonly string[];
  /** Completes the message "NAME is not running: …". */
  readonly why: string;
  /** The feature gates that upstream requires for this controller. */
  readonly requiredFeatureGates?: readonly string[];
}

const NO_CLOUD = "there are no cloud providers";

export const unimplementedControllers: Readonly<Record<string, UnimplementedController>> = {
  "validatingadmissionpolicy-status-controller": { why: "the API server does its work" },
  "node-route-controller": { aliases: ["route"], why: NO_CLOUD },
  "cloud-node-lifecycle-controller": { aliases: ["cloud-node-lifecycle"], why: NO_CLOUD },
  "selinux-warning-controller": { why: "volumes are not labelled for SELinux" },
  "storageversion-garbage-collector-controller": {
    aliases: ["storage-version-gc"],
    why: "StorageVersions are not served",
    requiredFeatureGates: ["StorageVersionAPI"],
  },
  "podgroup-protection-controller": { why: "PodGroups are not served", requiredFeatureGates: ["GenericWorkload"] },
  "resourcepoolstatusrequest-controller": {
    why: "ResourcePoolStatusRequests are not served",
    requiredFeatureGates: ["DRAResourcePoolStatus"],
  },
};
