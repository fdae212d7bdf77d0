// Starts the nodes of this machine.
import type * as core from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { AGENT_GROUP, AGENT_PREFIX, NODE_GROUP, NODE_PREFIX } from "../../api/rules/node-join.ts";
import type { ControlPlane } from "../control-plane/single.ts";
import { publishSettings } from "../join/published.ts";
import { nodeName } from "../model/node-layout.ts";
import { clusterSettings, type NodeSettings } from "../model/node-settings.ts";
import { certificateSpecs, type NodeCredentials } from "../node/credentials.ts";
import { firstHost } from "../node/host.ts";
import { type RunningNode, startNode } from "../node/node.ts";
import type { NodeProcesses } from "../node/processes.ts";
import type { Machine } from "./machine.ts";
import type { Setup } from "./setup-step.ts";
import type { Start } from "./start.ts";

/** Writes what the API must have, and deletes what it must not have, before nodes start. */
export async function prepareNodes({ cluster }: Start, machine: Machine, plane: ControlPlane, setup: Setup): Promise<void> {
  const { network, removed, firewall } = machine;
  const api = plane.transport("system:kubun", "system:masters");
  if (removed.length > 0) await setup("node-removal", async () => (await import("../node/removal.ts")).forgetNodes(api, cluster, removed));
  const settings = clusterSettings(cluster, machine.hosts?.cidr);
  await Promise.all([firewall, setup("node-settings", () => publishSettings(api, settings, plane.pki.stored("apiserver").cert))]);
  await setup("network-objects", async () =>
    network?.install?.(api, {
      clusterId: cluster.id,
      clusterPodCidr: cluster.podCidr,
      ...(cluster.ipv6 ? { clusterPodCidrV6: cluster.ipv6.podCidr } : {}),
    }),
  );
}

const nodeSettingsOf = ({ options, cluster, runtime }: Start, { hosts }: Machine): NodeSettings => ({
  cluster: clusterSettings(cluster, hosts?.cidr),
  runtime,
  runtimeEndpoint: options.containerRuntimeEndpoint,
});

/** Resolves when it is Ready. Undefined for a control plane alone. */
export async function startFirstNode(start: Start, machine: Machine, plane: ControlPlane): Promise<RunningNode | undefined> {
  const { dir, cluster, renewal, group, progress } = start;
  if (machine.nodeIp === undefined) return undefined;
  const name = nodeName(cluster, 0);
  const host = firstHost(dir, cluster, machine.hosts ? [machine.hosts.cidr] : []);
  const credentials: NodeCredentials = {
    nodeName: name,
    ca: plane.pki.ca.cert,
    kubelet: plane.transport(NODE_PREFIX + name, NODE_GROUP),
    agent: plane.transport(AGENT_PREFIX + name, AGENT_GROUP),
    serving: renewal.issue(plane.pki, certificateSpecs(name, host.address).serving),
  };
  const node = await startNode(credentials, host, nodeSettingsOf(start, machine), progress);
  group.adopt(...node.components);
  await progress.run(`node ${name}`, () => nodeReady(plane, name));
  return node;
}

/** Resolves when they are Ready. Undefined if there are none. */
export async function startWorkerNodes(start: Start, machine: Machine, plane: ControlPlane): Promise<NodeProcesses | undefined> {
  const { options, dir, cluster, runtime, progress } = start;
  const { nodes, verbosity } = options;
  if (nodes === 1 || runtime === "none") return undefined;
  const { NodeProcesses } = await import("../node/processes.ts");
  const indexes = Array.from({ length: nodes - 1 }, (_, i) => i + 1);
  const api = plane.transport("system:kubun", "system:masters");
  const workers = new NodeProcesses(dir, cluster, {
    indexes,
    settings: nodeSettingsOf(start, machine),
    server: plane.server,
    api,
    verbosity,
  });
  start.group.adopt(workers);
  start.shown.push(workers);
  await progress.run("worker nodes", () => workers.start());
  const names = indexes.map((index) => nodeName(cluster, index));
  await Promise.all(names.map((name) => progress.run(`node ${name}`, () => nodeReady(plane, name))));
  return workers;
}

/** Resolves when the apiserver says that the node is Ready. */
async function nodeReady(plane: ControlPlane, name: string): Promise<void> {
  const target = { group: "", version: "v1", resource: "nodes" };
  const end = new AbortController();
  const api = plane.transport("system:kubun", "system:masters");
  for await (const event of api.watch<core.Node>(
    target,
    { fieldSelector: `metadata.name=${name}`, sendInitialEvents: true, allowWatchBookmarks: true, resourceVersionMatch: "NotOlderThan" },
    end.signal,
  )) {
    if (event.type !== "BOOKMARK" && isReady(event.object)) break;
  }
  end.abort();
}
