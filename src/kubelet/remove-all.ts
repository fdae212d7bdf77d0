// Undoes what kubelets did: for `kubun down`, also after a crash.

import { join } from "node:path";
import { namesIn } from "../platform/files.ts";
import { cgroupPids } from "../platform/linux/cgroup.ts";
import { releaseCgroup } from "../platform/linux/cgroup-limits.ts";
import { detachAllUnder } from "../platform/linux/mount.ts";
import { isSamePath, realPath } from "../platform/real-path.ts";
import { removeEmpty, removeTree } from "../platform/remove-tree.ts";
import { CLAIMS_FILE } from "./claims/checkpoint.ts";
import { removeDeadLinks } from "./container-log-links.ts";
import { type Cri, dial, ignoreNotFound } from "./cri/client.ts";
import { IMAGES_FOLDER } from "./images/pull-records.ts";
import { cgroupDrivers, podsCgroup, rootCgroup } from "./model/cgroup-names.ts";
import { OWNER_ANNOTATION } from "./model/labels.ts";
import { DEVICES_FILE } from "./plugins/device-checkpoint.ts";
import { removeLogs } from "./pod/log-folders.ts";
import { SHUTDOWN_FILE } from "./shutdown/manager.ts";
import { ASSIGNMENTS_FILE } from "./topology/checkpoint.ts";
import { removePodDir } from "./volumes/manager.ts";

export interface RemoveAllOptions {
  rootDir: string;
  /** Without one only what stands below rootDir is removed. */
  runtimeEndpoint?: string;
  /** Of a kubelet whose logs are not below rootDir. */
  podLogsDir?: string;
  /** Of a kubelet whose links to the logs are not below rootDir. */
  containerLogsDir?: string;
  /** Of a kubelet whose cgroups nobody else removes. */
  cgroupRoot?: string;
  /** Also what the same pods need when they start again: which credentials have pulled an image, and which devices they have. */
  purge?: boolean;
}

async function removeSandboxes(cri: Cri, rootDir: string): Promise<void> {
  const { items } = await cri.runtime.listPodSandbox({});
  await Promise.all(
    items
      .filter(({ annotations: { [OWNER_ANNOTATION]: owner } }) => owner !== undefined && isSamePath(owner, rootDir))
      .map(async (s) => {
        await cri.runtime.stopPodSandbox({ podSandboxId: s.id }).catch(ignoreNotFound);
        await cri.runtime.removePodSandbox({ podSandboxId: s.id }).catch(ignoreNotFound);
      }),
  );
}

/**
 * Ends and removes all pods of the kubelet with this root directory, their
 * mounts and their folders. The directory itself may be a disk of the user's:
 * it goes where it is an empty folder.
 */
export async function removeAllPods(options: RemoveAllOptions): Promise<void> {
  const rootDir = realPath(options.rootDir);
  const { runtimeEndpoint } = options;
  if (runtimeEndpoint !== undefined) {
    const cri = await dial(runtimeEndpoint);
    try {
      await removeSandboxes(cri, rootDir);
    } finally {
      await cri.close();
    }
  }
  const uids = await namesIn(join(rootDir, "pods"));
  await Promise.all(uids.map((uid) => removePodDir(rootDir, uid)));
  // What storage drivers have staged is theirs.
  detachAllUnder(join(rootDir, "plugins"));
  await Promise.all(
    [
      "pods",
      "logs",
      "container-logs",
      "plugins",
      "plugins_registry",
      "device-plugins",
      "pod-resources",
      CLAIMS_FILE,
      ASSIGNMENTS_FILE,
      SHUTDOWN_FILE,
    ].map((d) => removeTree(join(rootDir, d))),
  );
  if (options.purge) for (const name of [IMAGES_FOLDER, DEVICES_FILE]) await removeTree(join(rootDir, name));
  removeEmpty(rootDir);
  if (options.podLogsDir !== undefined) {
    await removeLogs(options.podLogsDir, uids);
    removeEmpty(options.podLogsDir);
    const { podLogsDir, containerLogsDir } = options;
    if (containerLogsDir !== undefined) {
      await removeDeadLinks({ podLogsDir, containerLogsDir });
      removeEmpty(containerLogsDir);
    }
  }
  const { cgroupRoot } = options;
  if (cgroupRoot === undefined) return;
  // The runtime may be gone, and with it the answer which driver it had.
  const groups = cgroupDrivers.map((cgroupDriver) => ({ cgroupRoot, cgroupDriver })).flatMap((l) => [podsCgroup(l), rootCgroup(l)]);
  // Another kubelet of the machine may have pods there.
  for (const group of groups) if (group !== "/" && cgroupPids(group).length === 0) await releaseCgroup(group);
}
