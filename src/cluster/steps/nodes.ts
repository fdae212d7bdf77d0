// Starts the nodes of this machine.

import type * as core from "../../api/gen/core/v1.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { MACHINE_LABEL } from "../../api/rules/node-join.ts";
import { nodes } from "../../client/resources.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { waitFor } from "../../client/wait-for.ts";
import { readRecords } from "../control-plane/machines/records.ts";
import type { ControlPlane } from "../control-plane/single.ts";
import { roleOf } from "../model/cluster-file.ts";
import { type ClusterSettings, multiMachineConflict } from "../model/cluster-settings.ts";
import { firstNodeAddress, nodeHome, nodeHomes, nodeName } from "../model/node-layout.ts";
import { clusterSettings, type NodeSettings } from "../model/node-settings.ts";
import { labelsAndTaints } from "../model/node-spec.ts";
import { SpecError } from "../model/spec-error.ts";
import { certificateSpecs } from "../node/credentials.ts";
import { NodeProcesses } from "../node/processes.ts";
import { forgetNodes, removeNodes } from "../node/removal.ts";
import { runtimeSocket } from "../node/runtime.ts";
import { fetchSettings, publishSettings } from "../tokens/published.ts";
import type { Machine } from "./machine.ts";
import type { Setup } from "./setup-step.ts";
import { retryOnConnectionLoss } from "./setup-step.ts";
import type { Start } from "./start.ts";

/** Milliseconds after which a node that is not Ready fails the start. */
const READY_TIMEOUT = 3_600_000;

const hasOtherMachines = async (api: ApiTransport): Promise<boolean> =>
  (await retryOnConnectionLoss(() => api.list(nodes, { labelSelector: MACHINE_LABEL }))).items.length > 0;

/** Creates the API objects that nodes need and deletes obsolete ones, before the nodes start. */
export async function prepareNodes(start: Start, machine: Machine, plane: ControlPlane, setup: Setup): Promise<void> {
  const { cluster } = start;
  const { network, firewall } = machine;
  const api = plane.transport("system:kubun", "system:masters");
  if (start.takenPort && (await hasOtherMachines(api)))
    throw new SpecError(
      `port ${start.takenPort} is in use by another process, and the machines that joined connect to it: free it, or set {apiServer.port} and join them to the new URL`,
    );
  // A start with --control-plane-only leaves the nodes unchanged.
  if (network) await removeSurplusNodes(start, api, setup);
  if (roleOf(cluster) === "control-plane") {
    machine.published = await fetchSettings(api);
    // The first machine publishes the settings for as long as it belongs to the cluster.
    if ((await readRecords(api)).has(machine.published.firstNode)) return;
  }
  const settings = nodeSettingsOf(start, machine).cluster;
  const conflict = multiMachineConflict(settings);
  if (conflict && (await hasOtherMachines(api))) throw new UsageError(conflict);
  await Promise.all([firewall, setup("node-settings", () => publishSettings(api, settings, plane.pki.stored("apiserver").cert))]);
  await setup("network-objects", async () =>
    network?.install?.(api, {
      clusterId: settings.clusterId,
      clusterPodCidr: cluster.podCidr,
      wireguard: cluster.wireguard ?? false,
      ...(cluster.ipv6 ? { clusterPodCidrV6: cluster.ipv6.podCidr } : {}),
    }),
  );
}

/** Removes the nodes beyond the spec's count, with their data. Call this only after the API server has started with the new spec. */
async function removeSurplusNodes({ dir, cluster, progress }: Start, api: ApiTransport, setup: Setup): Promise<void> {
  const surplus = nodeHomes(dir, cluster).filter(({ index }) => index >= cluster.nodes);
  if (surplus.length === 0) return;
  await progress.run("removing nodes", () => removeNodes(dir, cluster, surplus));
  await setup("node-removal", () => forgetNodes(api, cluster, surplus));
}

/** The settings that describe the machine on which the cluster was created. They must be the same on all nodes. */
const originOf = ({ clusterId, firstNode, hostCidr, hasNamespaces }: ClusterSettings) => ({
  clusterId,
  firstNode,
  hostCidr,
  hasNamespaces,
});

const nodeSettingsOf = ({ cluster, nodeArguments }: Start, { hosts, published }: Machine): NodeSettings => ({
  cluster: { ...clusterSettings({ ...cluster, ...nodeArguments }, hosts?.cidr, cluster.nodes), ...(published && originOf(published)) },
  ...labelsAndTaints(cluster),
  runtime: cluster.runtime,
  runtimeEndpoint: cluster.runtime === "external" ? cluster.runtimeEndpoint! : "",
});

/** Creates the node processes without starting them. They are stopped with the cluster. */
function nodeProcesses(start: Start, machine: Machine, plane: ControlPlane, indexes: readonly number[]): NodeProcesses {
  const processes = new NodeProcesses(start.dir, start.cluster, {
    indexes,
    settings: nodeSettingsOf(start, machine),
    server: plane.server,
    api: plane.transport("system:kubun", "system:masters"),
    verbosity: start.verbosity,
  });
  start.group.adopt(processes);
  return processes;
}

/** Resolves when the node is Ready. Returns undefined for a control plane without nodes. */
export async function startFirstNode(start: Start, machine: Machine, plane: ControlPlane): Promise<NodeProcesses | undefined> {
  const { cluster, renewal, progress } = start;
  if (machine.nodeIp === undefined) return undefined;
  const name = nodeName(cluster, 0);
  for (const spec of Object.values(certificateSpecs(name, firstNodeAddress(cluster)))) renewal.issue(plane.pki, spec);
  const node = nodeProcesses(start, machine, plane, [0]);
  await progress.interruptible(node.start(progress));
  await progress.run(`node ${name}`, () => nodeReady(start, plane, name));
  return node;
}

/** The CRI socket of the first node. */
export function runtimeEndpointOf({ dir, cluster }: Start): string {
  const { runtime } = cluster;
  if (runtime === "none") return "";
  if (runtime === "external") return cluster.runtimeEndpoint!;
  return runtimeSocket({ runtime }, nodeHome(dir, cluster, 0));
}

/** Resolves when the worker nodes are Ready. Returns undefined if there are none. */
export async function startWorkerNodes(start: Start, machine: Machine, plane: ControlPlane): Promise<NodeProcesses | undefined> {
  const { cluster, progress } = start;
  if (cluster.nodes === 1 || cluster.runtime === "none") return undefined;
  const indexes = Array.from({ length: cluster.nodes - 1 }, (_, i) => i + 1);
  const workers = nodeProcesses(start, machine, plane, indexes);
  start.shown.push(workers);
  await progress.run("worker nodes", () => workers.start());
  const names = indexes.map((index) => nodeName(cluster, index));
  await Promise.all(names.map((name) => progress.run(`node ${name}`, () => nodeReady(start, plane, name))));
  return workers;
}

/** Resolves when the apiserver says that the node is Ready, or only that it exists if it has no pod network yet. */
async function nodeReady({ cluster }: Start, plane: ControlPlane, name: string): Promise<void> {
  const api = plane.transport("system:kubun", "system:masters");
  const isUsable = (node: core.Node) => cluster.network?.name === "none" || isReady(node);
  await retryOnConnectionLoss(() => waitFor(api, nodes, name, isUsable, { timeout: READY_TIMEOUT }));
}
