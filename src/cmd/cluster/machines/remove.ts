// `kubun machines remove`

import type * as core from "../../../api/gen/core/v1.ts";
import { nodes, persistentVolumes, resource } from "../../../client/resources.ts";
import type { ApiTransport } from "../../../client/transport.ts";
import { adminApi, PROBE_TIMEOUT } from "../../../cluster/control-plane/machines/admin.ts";
import { etcdMembersOf } from "../../../cluster/control-plane/machines/etcd-admin.ts";
import {
  deleteRecord,
  readMachineRecords,
} from "../../../cluster/control-plane/machines/records.ts";
import {
  removeMember,
  waitForEndpointRemoval,
} from "../../../cluster/control-plane/machines/removal.ts";
import { checkDeletion, describeTarget } from "../../../cluster/deletion.ts";
import { nodeHomes, nodeName } from "../../../cluster/model/node-layout.ts";
import { remedy } from "../../../cluster/model/remedy.ts";
import { checkMayChange } from "../../../cluster/model/sudo.ts";
import { ignoreNotFound, removeNode } from "../../../controllers/nodejoin/removal.ts";
import { waitAtMost } from "../../../platform/time/wait.ts";
import { isOnNode } from "../../../provisioner/core.ts";
import { clusterFlags } from "../../model/find-cluster.ts";
import { command, UsageError } from "../../model/flags.ts";
import { runningControlPlane } from "./common.ts";

async function volumesOn(api: ApiTransport, node: core.Node): Promise<string[]> {
  const { items } = await resource(api, persistentVolumes).list();
  return items
    .filter((volume) => volume.spec.local && isOnNode(volume, node))
    .map(({ metadata }) => metadata.name!);
}

/**
 * Whether the node's kubelet responds. The Node's condition is not enough: it stays Ready for
 * almost a minute after its machine has failed.
 */
async function responds(api: ApiTransport, name: string): Promise<boolean> {
  const health = api.raw(`/api/v1/nodes/${name}/proxy/healthz`).catch(() => undefined);
  return (await waitAtMost(health, PROBE_TIMEOUT)) !== undefined;
}

export default command({
  name: "machines remove",
  progressMessage: "removing the machine",
  usage: "MACHINE",
  examples: [
    ["kubun machines remove node-2", "Remove a dead machine; run it on a control plane machine"],
  ],
  maxArguments: 1,
  async validArgs(values) {
    const { nodes, members = [] } = (await runningControlPlane(values)).status;
    return [...new Set([...members, ...nodes].map(({ name }) => name))];
  },
  flags: clusterFlags,
  async run(values, [name]) {
    if (name === undefined)
      throw new UsageError(
        `expected the name of the machine, as ${remedy("machines list")} shows it`,
      );
    const { dir, cluster, status } = await runningControlPlane(values);
    checkMayChange(cluster);
    if (name === nodeName(cluster, 0))
      throw new UsageError(`${name} is this machine: run ${remedy("leave")}`);
    if (nodeHomes(dir, cluster).some(({ index }) => nodeName(cluster, index) === name))
      throw new UsageError(
        `${name} is a node on this machine: restart the cluster with fewer --nodes`,
      );
    const noQuorum = status.problems?.find(({ code }) => code === "QuorumLost");
    if (noQuorum) throw new UsageError(`${noQuorum.message}: ${noQuorum.remedy}`);
    const member = status.members?.find((m) => m.name === name);
    if (!member && !status.nodes.some((node) => node.name === name))
      throw new UsageError(
        `the cluster has no machine named ${name}: see ${remedy("machines list")}`,
      );
    using api = adminApi(dir, cluster, [cluster.server]);
    const records = await readMachineRecords(api);
    const node = await resource(api, nodes).get(name).catch(ignoreNotFound);
    const volumes = node ? await volumesOn(api, node) : [];
    if (member ? member.healthy : volumes.length > 0 && (await responds(api, name))) {
      const peers = member ? [...records.keys()].filter((other) => other !== name) : [];
      const advice = "it is running, so run 'kubun leave' there, or stop it first";
      checkDeletion({ machine: name, peers, volumes }, { peers: advice, volumes: advice });
    }
    if (member) {
      const etcd = etcdMembersOf(dir, records);
      if (etcd) await removeMember(etcd, name);
      await deleteRecord(api, name);
    }
    await removeNode(api, name);
    const address = records.get(name)?.endpoint;
    if (address)
      await waitForEndpointRemoval(api, address).catch(() =>
        process.stderr.write(
          `warning: ${address} is still an endpoint of the kubernetes Service: make sure that ${name} is stopped\n`,
        ),
      );
    process.stdout.write(`removed ${name} from ${describeTarget(dir, cluster)}\n`);
    if (volumes.length > 0)
      process.stdout.write(
        `The data of the PersistentVolumes ${volumes.join(", ")} stays on it, and their pods wait until it joins again.\n`,
      );
    if (member)
      process.stdout.write(
        `Its disk has the cluster's CA keys and Secrets: erase it, or run 'kubun leave' there if it comes back. If it is lost or stolen, run ${remedy("rotate")}.\n`,
      );
  },
});
