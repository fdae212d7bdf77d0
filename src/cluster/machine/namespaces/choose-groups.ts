import { cgroupsError } from "../../../platform/linux/cgroup.ts";
import { type ClusterFile, namespacesOf } from "../../model/cluster-file.ts";
import { isRoot } from "../../model/user.ts";
import { cgroupGroups, configuredCgroupParent, hasDelegatedCgroup } from "./delegation.ts";
import type { Groups } from "./groups.ts";
import { markedGroups } from "./marked-groups.ts";

/** The groups that this user gets for new namespaces. */
export function groupsForNewNamespaces(): Groups {
  const hasCgroups = isRoot()
    ? cgroupsError() === undefined
    : configuredCgroupParent() !== undefined || hasDelegatedCgroup();
  return hasCgroups ? cgroupGroups : markedGroups;
}

/** The groups with which a cluster's namespaces were created. */
export const groupsOf = (cluster: ClusterFile): Groups =>
  namespacesOf(cluster).withoutCgroups ? markedGroups : cgroupGroups;
