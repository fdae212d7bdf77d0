// Controllers of Kubernetes that are not here, so that lists which name them still
// work, and say why.
export interface Absent {
  readonly aliases?: readonly string[];
  /** Ends the sentence "NAME does not run: …". */
  readonly why: string;
  /** Feature gates without which upstream does not run it either. */
  readonly needs?: readonly string[];
}

const NO_CLOUD = "there are no cloud providers";

export const absent: Readonly<Record<string, Absent>> = {
  "validatingadmissionpolicy-status-controller": { why: "the API server does its work" },
  "node-route-controller": { aliases: ["route"], why: NO_CLOUD },
  "cloud-node-lifecycle-controller": { aliases: ["cloud-node-lifecycle"], why: NO_CLOUD },
  "selinux-warning-controller": { why: "volumes are not labelled for SELinux" },
  "storageversion-garbage-collector-controller": {
    aliases: ["storage-version-gc"],
    why: "StorageVersions are not served",
    needs: ["StorageVersionAPI"],
  },
  "podgroup-protection-controller": { why: "PodGroups are not served", needs: ["GenericWorkload"] },
  "resourcepoolstatusrequest-controller": { why: "ResourcePoolStatusRequests are not served", needs: ["DRAResourcePoolStatus"] },
};
