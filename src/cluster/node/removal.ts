// Takes nodes after the first away, from the machine and from the API.
import type * as core from "../../api/gen/core/v1.ts";
import { isNotFound } from "../../api/status.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { detachAllUnder } from "../../platform/linux/mount.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { forgetHost } from "../hosts/hosts.ts";
import { removeHost } from "../hosts/namespaces.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { nodeV6 } from "../model/dual-stack.ts";
import { type NodeHome, nodeName, podCidrOf } from "../model/node-layout.ts";
import { endPrograms } from "./end-programs.ts";
import { endNodeProcesses } from "./processes.ts";
import { removeContainers } from "./remove-containers.ts";

/** Takes nodes away from the machine: processes, containers, hosts and data. */
export async function removeNodes(dir: DataDir, cluster: ClusterFile, homes: readonly NodeHome[]): Promise<void> {
  const { removeCgroup } = await import("../../platform/linux/cgroup.ts");
  await endNodeProcesses(dir, Math.min(...homes.map((h) => h.index)));
  await endPrograms(homes, cluster);
  for (const home of homes) {
    await removeContainers(home, cluster);
    await forgetHost(cluster, home.index);
    await removeHost(cluster.id, home.index, [
      podCidrOf(cluster.podCidr, home.index),
      ...(cluster.ipv6?.podCidr ? [nodeV6(cluster.ipv6.podCidr, home.index).podCidr] : []),
    ]);
    await removeCgroup(home.cgroupRoot);
    detachAllUnder(home.runDir);
    for (const path of [home.runDir, home.runtimeDir, home.dir]) await removeTree(path);
  }
}

/** Deletes the Node objects of nodes that were taken away, and their pods, which nobody runs any more. */
export async function forgetNodes(api: ApiTransport, cluster: ClusterFile, homes: readonly NodeHome[]): Promise<void> {
  const absent = (e: unknown) => {
    if (!isNotFound(e)) throw e;
  };
  const pods = { group: "", version: "v1", resource: "pods" };
  for (const { index } of homes) {
    const name = nodeName(cluster, index);
    await api.delete({ group: "", version: "v1", resource: "nodes", name }).catch(absent);
    const { items } = await api.list<core.Pod>(pods, { fieldSelector: `spec.nodeName=${name}` });
    await Promise.all(
      items.map((p) =>
        api.delete({ ...pods, namespace: p.metadata.namespace!, name: p.metadata.name! }, { gracePeriodSeconds: 0 }).catch(absent),
      ),
    );
  }
}
