// Starts the nodes of this machine.
import type * as core from "../../api/gen/core/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import type { ControlPlane } from "../control-plane/single.ts";
import { nodeName } from "../model/node-layout.ts";
import { type RunningNode, startNode } from "../node/node.ts";
import type { NodeProcesses } from "../node/processes.ts";
import { nodeSpec } from "../node/spec.ts";
import type { Machine } from "./machine.ts";
import type { Setup } from "./setup-step.ts";
import type { Start } from "./start.ts";

/** Writes what the API must have, and deletes what it must not have, before nodes start. */
export async function prepareNodes({ cluster }: Start, machine: Machine, plane: ControlPlane, setup: Setup): Promise<void> {
  const { network, removed, firewall } = machine;
  const api = plane.transport("system:kubun", "system:masters");
  if (removed.length > 0) await setup("node-removal", async () => (await import("../node/removal.ts")).forgetNodes(api, cluster, removed));
  await firewall;
  await setup("network-objects", async () =>
    network?.install?.(api, {
      clusterId: cluster.id,
      clusterPodCidr: cluster.podCidr,
      ...(cluster.ipv6 ? { clusterPodCidrV6: cluster.ipv6.podCidr } : {}),
    }),
  );
}

/** Resolves when it is Ready. Undefined for a control plane alone. */
export async function startFirstNode(start: Start, { nodeIp, hosts }: Machine, plane: ControlPlane): Promise<RunningNode | undefined> {
  const { options, dir, cluster, runtime, renewal, group, progress } = start;
  if (nodeIp === undefined) return undefined;
  const hostNetworks = hosts ? [hosts.cidr] : [];
  const spec = nodeSpec(dir, cluster, { index: 0, ip: nodeIp, runtime, endpoint: options.containerRuntimeEndpoint, hostNetworks });
  const node = await startNode(spec, plane.pki, renewal, plane.transport, progress);
  group.adopt(...node.components);
  await progress.run(`node ${spec.name}`, () => nodeReady(plane, spec.name));
  return node;
}

/** Resolves when they are Ready. Undefined if there are none. */
export async function startWorkerNodes(start: Start, { hosts }: Machine, plane: ControlPlane): Promise<NodeProcesses | undefined> {
  const { options, dir, cluster, runtime, progress } = start;
  const { nodes, verbosity } = options;
  if (!hosts || nodes === 1 || runtime === "none") return undefined;
  const { NodeProcesses } = await import("../node/processes.ts");
  const workers = new NodeProcesses(dir, cluster, { runtime, nodes, server: plane.server, hostCidr: hosts.cidr, verbosity });
  start.group.adopt(workers);
  start.shown.push(workers);
  await progress.run("worker nodes", () => workers.start());
  const names = Array.from({ length: nodes - 1 }, (_, i) => nodeName(cluster, i + 1));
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
