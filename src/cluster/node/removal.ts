// Removes nodes other than the first from the machine and from the API.

import type { ApiTransport } from "../../client/transport.ts";
import { removeNode } from "../../controllers/nodejoin/removal.ts";
import { removeCgroup } from "../../platform/linux/cgroup.ts";
import { detachAllUnder } from "../../platform/linux/mount.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { hostNetwork } from "../hosts/addresses.ts";
import { clearHostFaults } from "../hosts/hosts.ts";
import { removeHost } from "../hosts/namespaces.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { hostCidrV6 } from "../model/dual-stack.ts";
import { type NodeHome, nodeName } from "../model/node-layout.ts";
import { listTokens, revokeToken } from "../tokens/secrets.ts";
import { terminateNodeProcesses } from "./processes.ts";
import { removeContainers } from "./remove-containers.ts";
import { stopPods } from "./stop-pods.ts";

/** Removes nodes from the machine: their processes, containers, network namespaces and data. */
export async function removeNodes(dir: DataDir, cluster: ClusterFile, homes: readonly NodeHome[]): Promise<void> {
  await terminateNodeProcesses(dir, Math.min(...homes.map((h) => h.index)));
  await stopPods(homes, cluster);
  for (const home of homes) {
    await removeContainers(home, cluster);
    await clearHostFaults(cluster, home.index);
    await removeHost(cluster.id, home.index, cluster.hostCidr ? hostNetwork(cluster.hostCidr, hostCidrV6(cluster.ipv6)) : undefined);
    await removeCgroup(home.cgroupRoot);
    detachAllUnder(home.runDir);
    for (const path of [home.runDir, home.runtimeDir, home.dir]) await removeTree(path);
  }
}

/** Deletes the Node objects, tokens and orphaned pods of removed nodes. */
export async function deleteNodeObjects(api: ApiTransport, cluster: ClusterFile, homes: readonly NodeHome[]): Promise<void> {
  const names = homes.map(({ index }) => nodeName(cluster, index));
  for (const token of await listTokens(api, true)) if (names.includes(token.nodeName!)) await revokeToken(api, token.id);
  for (const name of names) await removeNode(api, name);
}
