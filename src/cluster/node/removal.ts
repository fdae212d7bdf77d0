// Removes nodes other than the first from the machine and from the API.

import type { ApiTransport } from "../../client/transport.ts";
import { removeNode } from "../../controllers/nodejoin/removal.ts";
import { removeCgroup } from "../../platform/linux/cgroup.ts";
import { detachAllUnder } from "../../platform/linux/mount.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { listTokens, revokeToken } from "../credentials/tokens/secrets.ts";
import { hostNetworkOf } from "../machine/hosts/addresses.ts";
import { clearHostFaults } from "../machine/hosts/hosts.ts";
import { removeHost } from "../machine/hosts/namespaces.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { type NodeHome, nodeName } from "../model/node-layout.ts";
import type { NodeHosts } from "./node-hosts.ts";
import { terminateNodeProcesses } from "./processes.ts";

/** Removes nodes from the machine: their processes, containers, network namespaces and data. */
export async function removeNodes(
  dir: DataDir,
  cluster: ClusterFile,
  hosts: NodeHosts,
  homes: readonly NodeHome[],
): Promise<void> {
  await terminateNodeProcesses(dir, Math.min(...homes.map((h) => h.index)));
  await hosts.stop(homes);
  for (const home of homes) {
    await clearHostFaults(cluster, home.index);
    await removeHost(
      cluster,
      home.index,
      cluster.hostCidr ? hostNetworkOf(cluster, cluster.hostCidr) : undefined,
    );
    await removeCgroup(home.cgroupRoot);
    detachAllUnder(home.runDir);
    for (const path of [home.runDir, home.runtimeDir, home.dir]) await removeTree(path);
  }
}

/** Deletes the Node objects, tokens and orphaned pods of removed nodes. */
export async function deleteNodeObjects(
  api: ApiTransport,
  cluster: ClusterFile,
  homes: readonly NodeHome[],
): Promise<void> {
  const names = homes.map(({ index }) => nodeName(cluster, index));
  for (const token of await listTokens(api, true))
    if (names.includes(token.nodeName!)) await revokeToken(api, token.id);
  for (const name of names) await removeNode(api, name);
}
