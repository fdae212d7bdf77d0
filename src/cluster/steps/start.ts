// What the steps of one start share, and what is recorded before the first and after the last.

import type { Component } from "../../platform/component.ts";
import { ComponentGroup } from "../../platform/component-group.ts";
import { Renewal } from "../certificates/renewal.ts";
import type { NodeArguments } from "../components/node.ts";
import { planeDir } from "../control-plane/several.ts";
import { markGrowing } from "../control-plane/store-growth.ts";
import { noteKubeconfig } from "../kubeconfig/kubeconfig.ts";
import { nodeAddress } from "../machine/address.ts";
import { withMtu } from "../machine/mtu.ts";
import { tellNeighbours } from "../machine/neighbours.ts";
import { uplinkWith } from "../machine/uplink.ts";
import type { ClusterFile, RunState } from "../model/cluster-file.ts";
import { DataDir, processStartTime } from "../model/data-dir.ts";
import { chooseRuntime } from "../model/kept-settings.ts";
import type { UpOptions } from "../model/up-options.ts";
import type { Progress } from "../progress/progress.ts";
import { nodeArgumentsOf, prepareSpec } from "./spec.ts";

export interface Start {
  options: UpOptions;
  dir: DataDir;
  cluster: ClusterFile;
  runtime: RunState["runtime"];
  /** As nodes get them: see `expandNodeArguments`. */
  nodeArguments: NodeArguments;
  progress: Progress;
  renewal: Renewal;
  /** Everything that has to be stopped. */
  group: ComponentGroup;
  /** The members of `group` that `status` shows without a node's name. */
  shown: Component[];
}

const thisProcess = () => ({ pid: process.pid, startTime: processStartTime(process.pid)! });

export async function beginStart(wanted: UpOptions, given: ReadonlySet<string>, progress: Progress): Promise<Start> {
  const dir = new DataDir(wanted.dataDir);
  const before = dir.read()?.controlPlanes ?? 1;
  const opened = await prepareSpec(noteKubeconfig(dir.open(wanted, given), wanted.kubeconfig), dir);
  const cluster = await withMtu(dir, await withJoinedAddress(opened), wanted, given);
  const nodes = given.has("nodes") ? wanted.nodes : (cluster.nodes ?? wanted.nodes);
  const options = { ...wanted, nodes, controlPlanes: cluster.controlPlanes ?? 1 };
  if (options.controlPlanes > before && !cluster.etcd) {
    markGrowing(dir, planeDir(0));
  }
  // Before the first component starts, so that `down` finds everything after a crash.
  dir.write({ ...cluster, ...thisProcess() });
  const runtime = options.controlPlaneOnly ? "none" : chooseRuntime(options);
  const nodeArguments = await nodeArgumentsOf(cluster, dir);
  return {
    options,
    dir,
    cluster,
    runtime,
    nodeArguments,
    progress,
    renewal: new Renewal(),
    group: new ComponentGroup(progress),
    shown: [],
  };
}

/** A machine that joined may have another address than at its last start. */
async function withJoinedAddress(cluster: ClusterFile): Promise<ClusterFile> {
  if (!cluster.joinedControlPlane) return cluster;
  const before = cluster.joinedControlPlane.address;
  const address = cluster.nodeIp ?? ((await uplinkWith(before)) ? before : (nodeAddress() ?? before));
  return { ...cluster, joinedControlPlane: { address } };
}

/** Records what the start came to, such as the port where any free one would do. */
export function recordStart(
  { options, dir, cluster, runtime }: Start,
  { server, runtimeEndpoint = "", hostCidr = cluster.hostCidr }: Pick<RunState, "server"> & Partial<RunState>,
): void {
  const port = Number(new URL(server).port);
  if (runtime !== "none") {
    const { id, podCidr, serviceCidr, ipv6 } = cluster;
    tellNeighbours(cluster.runDir, { id, dataDir: dir.path, podCidr, serviceCidr, ...(ipv6 ? { ipv6 } : {}), port });
  }
  dir.write({
    ...cluster,
    ...thisProcess(),
    server,
    port,
    kubeconfig: options.kubeconfig,
    runtime,
    runtimeEndpoint,
    nodes: options.controlPlaneOnly ? cluster.nodes : options.nodes,
    simulatedNodes: options.simulatedNodes,
    hostCidr,
  });
}
