// The nodes of a local cluster. As with `up --nodes`, the first is the machine, and each other one
// is a network namespace, which its components enter when they start.
import { statSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { UsageError } from "../../api/options/usage-error.ts";
import { nodeNameOf } from "../../api/rules/node-name.ts";
import { selfCommand } from "../../platform/program.ts";
import { runtime } from "../../platform/runtime/runtime.ts";
import { which } from "../../platform/runtime/which.ts";
import { hostNetwork } from "../machine/hosts/addresses.ts";
import { enterHostCommand, hostNamespaceFile } from "../machine/hosts/namespaces.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { firstNodeAddress, nodeNames, podCidrOf } from "../model/node-layout.ts";
import { originalArgs } from "../model/typed-words.ts";
import { changeCluster, type LocalCluster, type LocalPart } from "./directory.ts";
import { commandFor, sayChanges } from "./parts.ts";

export const nodeAddress = (cluster: ClusterFile, index: number): string =>
  index === 0 ? firstNodeAddress(cluster) : hostNetwork(cluster.hostCidr!).address(index);

/** Returns a node's index, and records the name if it is new. */
export async function reserveNode({ dir }: LocalCluster, name: string): Promise<number> {
  if (nodeNameOf(name) !== name)
    throw new UsageError(
      `${JSON.stringify(name)} is not a valid node name: try ${nodeNameOf(name)}`,
    );
  const changed = await changeCluster(dir, (cluster) => {
    const names = nodeNames(cluster);
    if (names.includes(name)) return {};
    // This throws if no pod CIDR is left.
    podCidrOf(cluster.podCidr, names.length);
    return { nodes: names.length + 1, perNode: [...names, name].map((each) => ({ name: each })) };
  });
  return nodeNames(changed).indexOf(name);
}

/** Returns a node's index. Only a kubelet adds a node, so that a mistyped name makes none. */
export async function waitForNode({ dir }: LocalCluster, name: string): Promise<number> {
  const report = sayChanges();
  for (;;) {
    const index = nodeNames(dir.read()!).indexOf(name);
    if (index >= 0) return index;
    report(`Waiting for the node ${name}: run ${commandFor("kubelet", name)}`);
    await delay(100);
  }
}

/** Whether `enterHost` has started this process. */
export const hasEnteredHost = ({ cluster }: LocalCluster): boolean =>
  nodeNames(cluster).some((_, index) => {
    const namespace = statSync(hostNamespaceFile(cluster.id, index), { throwIfNoEntry: false });
    return namespace !== undefined && namespace.ino === statSync("/proc/self/ns/net").ino;
  });

/** Runs this command again in its node's namespace. setns(2) would move only one thread. */
export function enterHost({ cluster, index }: LocalPart): never {
  const argv = [...enterHostCommand(cluster.id, index), ...selfCommand(...originalArgs())];
  // See cmd/parent-watch.ts.
  const env = { ...process.env, KUBUN_STARTER: `${process.pid} ${process.ppid}` };
  return runtime.execve(which(argv[0]!)!, argv, env);
}
