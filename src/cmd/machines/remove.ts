// `kubun machines remove`
import { adminApi, etcdMembersOf } from "../../cluster/control-plane/machines/admin.ts";
import { deleteRecord, readRecords } from "../../cluster/control-plane/machines/records.ts";
import { removeMember, untilEndpointGone } from "../../cluster/control-plane/machines/removal.ts";
import { nodeHomes, nodeName } from "../../cluster/model/node-layout.ts";
import { remedy } from "../../cluster/model/remedy.ts";
import { checkMayChange } from "../../cluster/model/sudo.ts";
import { removeNode } from "../../controllers/nodejoin/removal.ts";
import { clusterFlags } from "../model/find-cluster.ts";
import { command, UsageError } from "../model/flags.ts";
import { runningControlPlane } from "./common.ts";

export default command({
  name: "machines remove",
  working: "removing the machine",
  summary: "Removes a machine that can no longer run 'kubun leave' from the cluster",
  usage: "MACHINE",
  examples: [["kubun machines remove node-2", "Remove a dead machine; run it on a control plane machine"]],
  maxArguments: 1,
  flags: clusterFlags,
  async run(values, [name]) {
    if (name === undefined) throw new UsageError(`expected the name of the machine, as ${remedy("machines list")} shows it`);
    const { dir, cluster, status } = await runningControlPlane(values);
    checkMayChange(cluster);
    if (name === nodeName(cluster, 0)) throw new UsageError(`${name} is this machine: run ${remedy("leave")}`);
    if (nodeHomes(dir, cluster).some(({ index }) => nodeName(cluster, index) === name))
      throw new UsageError(`${name} is a node on this machine: restart the cluster with fewer --nodes`);
    const noQuorum = status.problems?.find(({ code }) => code === "QuorumLost");
    if (noQuorum) throw new UsageError(`${noQuorum.message}: ${noQuorum.remedy}`);
    const member = status.members?.find((m) => m.name === name);
    if (!member && !status.nodes.some((node) => node.name === name))
      throw new UsageError(`the cluster has no machine named ${name}: see ${remedy("machines list")}`);
    if (member?.healthy) throw new UsageError(`the control plane on ${name} is running: run 'kubun leave' there, or stop it first`);
    using api = adminApi(dir, cluster, [cluster.server]);
    const records = await readRecords(api);
    if (member) {
      const etcd = etcdMembersOf(dir, records);
      if (etcd) await removeMember(etcd, name);
      await deleteRecord(api, name);
    }
    await removeNode(api, name);
    const address = records.get(name)?.endpoint;
    if (address)
      await untilEndpointGone(api, address).catch(() =>
        process.stderr.write(`warning: ${address} is still an endpoint of the kubernetes Service: make sure that ${name} is stopped\n`),
      );
    process.stdout.write(`removed ${name}\n`);
    if (member)
      process.stdout.write("Its disk has the cluster's CA keys and Secrets: erase it, or run 'kubun leave' there if it comes back.\n");
  },
});
