// Starts the nodes of this machine.

import type * as core from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { nodes } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { waitFor } from "../../client/wait-for.ts";
import { readMachineRecords } from "../control-plane/machines/records.ts";
import type { ControlPlane } from "../control-plane/start.ts";
import { fetchSettings, publishSettings } from "../credentials/tokens/published.ts";
import { roleOf } from "../model/cluster-file.ts";
import type { ClusterSettings } from "../model/cluster-settings.ts";
import { retryDuringElection } from "../model/election.ts";
import { firstNodeAddress, nodeHome, nodeHomes, nodeName } from "../model/node-layout.ts";
import { clusterSettings, type NodeSettings } from "../model/node-settings.ts";
import { labelsAndTaints } from "../model/node-spec.ts";
import { withoutOperation } from "../model/transitions.ts";
import { certificateSpecs } from "../node/credentials.ts";
import { checkNoPolicies } from "../node/policy-check.ts";
import { NodeProcesses } from "../node/processes.ts";
import { deleteNodeObjects, removeNodes } from "../node/removal.ts";
import { runtimeSocket } from "../node/runtime.ts";
import { type RunSetupStep, retryOnConnectionLoss } from "./setup-step.ts";
import type { PreparedMachine, StartupContext } from "./start.ts";

/** Milliseconds after which a node that is not Ready fails the start. */
const READY_TIMEOUT = 3_600_000;

/** Repeats a read while a replica of the API server restarts, or etcd elects a leader. */
const readThroughFailover = <T>(read: () => Promise<T>): Promise<T> =>
  retryOnConnectionLoss(() => retryDuringElection(read));

async function followMovedHosts(
  { dir, cluster: { hostCidr: from }, progress }: StartupContext,
  { hosts }: PreparedMachine,
  api: ApiTransport,
): Promise<void> {
  if (!from || !hosts || from === hosts.cidr) return;
  const { movePolicies } = await import("./moved-hosts.ts");
  const changed = await movePolicies(api, from, hosts.cidr);
  // The record must agree with the policies, even if the start fails.
  dir.set({ hostCidr: hosts.cidr });
  const note = `moved to ${hosts.cidr}: ${changed.join(", ")}`;
  if (changed.length > 0)
    progress.step({ name: "network policies", state: "ready", note, took: 0 });
}

/** Creates the API objects that nodes need, before the nodes start. */
export async function prepareNodes(
  context: StartupContext,
  machine: PreparedMachine,
  plane: ControlPlane,
  setup: RunSetupStep,
): Promise<void> {
  const { cluster } = context;
  const { network, firewallOpened } = machine;
  const { api } = plane;
  if (roleOf(cluster) === "control-plane") {
    machine.publishedSettings = await readThroughFailover(() => fetchSettings(api));
    // The first machine publishes the settings for as long as it belongs to the cluster.
    if (
      (await readThroughFailover(() => readMachineRecords(api))).has(
        machine.publishedSettings.firstNode,
      )
    )
      return;
  }
  await followMovedHosts(context, machine, api);
  const settings = nodeSettingsOf(context, machine).cluster;
  await Promise.all([
    firewallOpened,
    setup("node-settings", () =>
      publishSettings(api, settings, plane.pki.readLeaf("apiserver").cert),
    ),
  ]);
  await setup("network-objects", async () =>
    network?.install?.(api, {
      clusterId: settings.clusterId,
      clusterPodCidr: cluster.podCidr,
      wireguard: cluster.wireguard ?? false,
      ...(cluster.ipv6 ? { clusterPodCidrV6: cluster.ipv6.podCidr } : {}),
    }),
  );
}

/** The nodes beyond the spec's count. */
export interface SurplusNodes {
  indexes: readonly number[];
  /** Removes them with their data. The spec must be committed. */
  remove(): Promise<void>;
}

export function surplusNodesOf(
  { dir, cluster, progress }: StartupContext,
  { network, nodeHosts }: PreparedMachine,
  api: ApiTransport,
  setup: RunSetupStep,
): SurplusNodes | undefined {
  const { operation } = cluster;
  // After an interruption, a node's directory may be gone while its Node is not.
  const unfinished = operation?.kind === "remove-nodes" ? operation.indexes : [];
  const present = nodeHomes(dir, cluster).map(({ index }) => index);
  const indexes = [...new Set([...unfinished, ...present])].filter((i) => i >= cluster.nodes);
  // A start with --control-plane-only leaves the nodes unchanged.
  if (!network || indexes.length === 0) return undefined;
  const homes = indexes.map((index) => nodeHome(dir, cluster, index));
  return {
    indexes,
    async remove() {
      await progress.run("removing nodes", () => removeNodes(dir, cluster, nodeHosts, homes));
      await setup("node-removal", () => deleteNodeObjects(api, cluster, homes));
      dir.update((record) => withoutOperation(record, "remove-nodes"));
    },
  };
}

/**
 * The settings that describe the machine on which the cluster was created. They must be the same on
 * all nodes.
 */
const firstMachineSettings = ({
  clusterId,
  firstNode,
  hostCidr,
  hasNamespaces,
}: ClusterSettings) => ({
  clusterId,
  firstNode,
  hostCidr,
  hasNamespaces,
});

const nodeSettingsOf = (
  { cluster, nodeArguments }: StartupContext,
  { hosts, publishedSettings }: PreparedMachine,
): NodeSettings => ({
  cluster: {
    ...clusterSettings({ ...cluster, ...nodeArguments }, hosts?.cidr, cluster.nodes),
    ...(publishedSettings && firstMachineSettings(publishedSettings)),
  },
  ...labelsAndTaints(cluster),
  runtime: cluster.runtime,
  runtimeEndpoint: cluster.runtime === "external" ? cluster.runtimeEndpoint! : "",
});

/** Creates the node processes without starting them. They are stopped with the cluster. */
function nodeProcesses(
  context: StartupContext,
  machine: PreparedMachine,
  plane: ControlPlane,
  indexes: readonly number[],
): NodeProcesses {
  const processes = new NodeProcesses(context.dir, context.cluster, {
    indexes,
    hosts: machine.nodeHosts,
    settings: nodeSettingsOf(context, machine),
    server: plane.server,
    api: plane.api,
    verbosity: context.verbosity,
  });
  context.group.adopt(processes);
  return processes;
}

/** Issues the first node's certificates, and returns its process, not yet started. */
export function prepareFirstNode(
  context: StartupContext,
  machine: PreparedMachine,
  plane: ControlPlane,
): NodeProcesses {
  const { cluster, renewal } = context;
  for (const spec of Object.values(
    certificateSpecs(nodeName(cluster, 0), firstNodeAddress(cluster)),
  ))
    renewal.issue(plane.pki, spec);
  return nodeProcesses(context, machine, plane, [0]);
}

/**
 * Resolves when this machine's nodes are Ready.
 * @param early the first node's process, if that has started before the API server
 */
export async function startNodes(
  context: StartupContext,
  machine: PreparedMachine,
  plane: ControlPlane,
  early: NodeProcesses | undefined,
): Promise<NodeProcesses[]> {
  const first = startFirstNode(context, machine, plane, early);
  // Worker nodes must wait until the first node has set up the mounts that they share.
  if (machine.nodeHosts.sharesMounts) await first;
  const started = await Promise.all([first, startWorkerNodes(context, machine, plane)]);
  return started.filter((processes) => processes !== undefined);
}

async function startFirstNode(
  context: StartupContext,
  machine: PreparedMachine,
  plane: ControlPlane,
  early: NodeProcesses | undefined,
): Promise<NodeProcesses | undefined> {
  const { cluster, progress } = context;
  if (machine.nodeIp === undefined) return undefined;
  await checkNoPolicies(context.dir, () => plane.api);
  const name = nodeName(cluster, 0);
  const node = early ?? prepareFirstNode(context, machine, plane);
  await progress.interruptible(node.start(progress));
  if (!node.hasFailedKubelet(0))
    await progress.run(`node ${name}`, () => waitForNodeReady(context, plane, name));
  return node;
}

/** The CRI socket of the first node. */
export function runtimeEndpointOf({ dir, cluster }: StartupContext): string {
  const { runtime } = cluster;
  if (runtime === "none") return "";
  if (runtime === "external") return cluster.runtimeEndpoint!;
  return runtimeSocket({ runtime }, nodeHome(dir, cluster, 0));
}

/** Resolves when the worker nodes are Ready. Returns undefined if there are none. */
async function startWorkerNodes(
  context: StartupContext,
  machine: PreparedMachine,
  plane: ControlPlane,
): Promise<NodeProcesses | undefined> {
  const { cluster, progress } = context;
  if (cluster.nodes === 1 || cluster.runtime === "none") return undefined;
  const indexes = Array.from({ length: cluster.nodes - 1 }, (_, i) => i + 1);
  const workers = nodeProcesses(context, machine, plane, indexes);
  context.statusComponents.push(workers);
  await progress.run("worker nodes", () => workers.start());
  const names = indexes
    .filter((index) => !workers.hasFailedKubelet(index))
    .map((index) => nodeName(cluster, index));
  await Promise.all(
    names.map((name) => progress.run(`node ${name}`, () => waitForNodeReady(context, plane, name))),
  );
  return workers;
}

/**
 * Resolves when the apiserver says that the node is Ready, or only that it exists if it has no pod
 * network yet.
 */
async function waitForNodeReady(
  { cluster }: StartupContext,
  { api }: ControlPlane,
  name: string,
): Promise<void> {
  const isUsable = (node: core.Node) => cluster.network?.name === "none" || isReady(node);
  await readThroughFailover(() => waitFor(api, nodes, name, isUsable, { timeout: READY_TIMEOUT }));
}
