// Upstream controllers that kubun does not implement. --controllers accepts their names, and logs
// why they do not run.
import { eventsRule, READ, rule } from "../api/rules/rbac.ts";
import type { Permissions } from "./descriptors/descriptor.ts";

export interface UnimplementedController {
  readonly aliases?: readonly string[];
  /** Completes the message "NAME is not running: …". */
  readonly reason: string;
  /** The feature gates that upstream requires for this controller. */
  readonly requiredFeatureGates?: readonly string[];
  /** Upstream's kube-controller-manager needs these when it runs on kubun's API server. */
  readonly permissions?: Permissions;
}

const NO_CLOUD = "there are no cloud providers";

export const unimplementedControllers: Readonly<Record<string, UnimplementedController>> = {
  "validatingadmissionpolicy-status-controller": {
    reason: "the API server does its work",
    permissions: {
      serviceAccount: "validatingadmissionpolicy-status-controller",
      rules: [
        rule(READ, "admissionregistration.k8s.io", "validatingadmissionpolicies"),
        rule(
          "get update patch",
          "admissionregistration.k8s.io",
          "validatingadmissionpolicies/status",
        ),
        eventsRule,
      ],
    },
  },
  "node-route-controller": {
    aliases: ["route"],
    reason: NO_CLOUD,
    permissions: {
      serviceAccount: "route-controller",
      rules: [
        rule("list watch", "core", "nodes"),
        rule("patch", "core", "nodes/status"),
        eventsRule,
      ],
    },
  },
  "cloud-node-lifecycle-controller": { aliases: ["cloud-node-lifecycle"], reason: NO_CLOUD },
  "selinux-warning-controller": {
    reason: "volumes are not labelled for SELinux",
    permissions: {
      serviceAccount: "selinux-warning-controller",
      rules: [
        eventsRule,
        rule(READ, "core", "persistentvolumes"),
        rule(READ, "core", "persistentvolumeclaims"),
        rule(READ, "core", "pods"),
        rule(READ, "storage.k8s.io", "csidrivers"),
      ],
    },
  },
  "storageversion-garbage-collector-controller": {
    aliases: ["storage-version-gc"],
    reason: "StorageVersions are not served",
    requiredFeatureGates: ["StorageVersionAPI"],
  },
  "resourcepoolstatusrequest-controller": {
    reason: "ResourcePoolStatusRequests are not served",
    requiredFeatureGates: ["DRAResourcePoolStatus"],
  },
};
