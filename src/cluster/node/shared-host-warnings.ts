// What goes wrong for a node agent where nodes are not isolated. They have the machine's
// directories then, and the kubelet translates only a few paths for each node.

import { resolve } from "node:path";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { initAndRegularContainers } from "../../api/rules/pods.ts";
import type { NodePaths } from "../../kubelet/model/node-paths.ts";
import type { PodWarning } from "../../kubelet/pod/context.ts";
import { isWithin } from "../../platform/is-within.ts";

export interface SharedHost {
  paths: NodePaths;
  /** Whether other nodes of the cluster run on the same machine. */
  hasOtherNodes: boolean;
}

const REMEDY = "A cluster that is created with --isolate-nodes gives each node its own.";

/** Where agents keep a node's sockets, state and configuration. */
const STATE_DIRS: readonly string[] = ["/etc", "/opt", "/run", "/var/lib", "/var/run"];
/** The kernel's files are the same on all nodes of a machine, isolated or not. */
const KERNEL_DIRS: readonly string[] = ["/dev", "/proc", "/sys", "/lib/modules"];
/** A pod does not create what has one of the other types. */
const CREATING_TYPES: readonly string[] = ["", "Directory", "DirectoryOrCreate", "FileOrCreate"];

function writableHostPaths(pod: coreV1.Pod): string[] {
  const mounts = initAndRegularContainers(pod.spec).flatMap(
    ({ volumeMounts = [] }) => volumeMounts,
  );
  const writable = new Set(mounts.filter(({ readOnly }) => !readOnly).map(({ name }) => name));
  return (pod.spec.volumes ?? []).flatMap(({ name, hostPath }) =>
    hostPath && writable.has(name) && CREATING_TYPES.includes(hostPath.type ?? "")
      ? [resolve("/", hostPath.path)]
      : [],
  );
}

function collidingPaths(pod: coreV1.Pod, paths: NodePaths): string[] {
  const isOnEveryNode = pod.metadata.ownerReferences?.some(({ kind }) => kind === "DaemonSet");
  return [...new Set(writableHostPaths(pod))].filter((path) => {
    const isIn = (dir: string): boolean => isWithin(path, dir);
    if (paths.mappingOf(path) || KERNEL_DIRS.some(isIn)) return false;
    return isOnEveryNode || STATE_DIRS.some(isIn);
  });
}

/** setns(2) needs CAP_SYS_ADMIN, and the machine's /proc or PID namespace. */
function canEnterMountsOfInit(pod: coreV1.Pod): boolean {
  const mountsProc = pod.spec.volumes?.some(
    ({ hostPath }) => hostPath && isWithin(resolve("/", hostPath.path), "/proc"),
  );
  if (!pod.spec.hostPID && !mountsProc) return false;
  return initAndRegularContainers(pod.spec).some(
    ({ securityContext }) =>
      securityContext?.privileged ||
      securityContext?.capabilities?.add?.some((name) => /^(CAP_)?(SYS_ADMIN|ALL)$/.test(name)),
  );
}

export function sharedHostWarnings(pod: coreV1.Pod, host: SharedHost): PodWarning[] {
  const warnings: PodWarning[] = [];
  const colliding = host.hasOtherNodes ? collidingPaths(pod, host.paths) : [];
  if (colliding.length > 0)
    warnings.push({
      reason: "SharedHostPath",
      message: `The nodes of this machine share the hostPath ${colliding.join(", ")}, so their pods can overwrite each other's files and sockets. ${REMEDY}`,
    });
  if (canEnterMountsOfInit(pod))
    warnings.push({
      reason: "SharedMountNamespace",
      message: `The mount namespace of PID 1 is the machine's. It lacks this node's directories, such as /opt/cni/bin and /var/lib/kubelet. ${REMEDY}`,
    });
  return warnings;
}
