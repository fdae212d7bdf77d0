// The steps that differ for isolated nodes. This process shares the network namespace of the first
// node, and nothing else.

import { once } from "node:events";
import { connect, createServer } from "node:net";
import { joinHostPort } from "../../api/rules/ip.ts";
import { IpRoute } from "../../network/iproute.ts";
import { backgroundComponent, type Component } from "../../platform/component.ts";
import { writeAtomic } from "../../platform/files.ts";
import { splice } from "../../platform/splice.ts";
import { startControlPlaneOnNode } from "../control-plane/on-node.ts";
import type { ControlPlane, ControlPlaneNode } from "../control-plane/start.ts";
import { ensurePodBridge } from "../machine/bridge.ts";
import { freePort } from "../machine/choose-port.ts";
import { claimListeners, listenersOf } from "../machine/cluster-listeners.ts";
import { type HostNetwork, hostNetworkOf } from "../machine/hosts/addresses.ts";
import { ensureHostNamespaces, enterBridgeHostCommand } from "../machine/hosts/namespaces.ts";
import { nodeHostsFile } from "../machine/namespaces/port-protocol.ts";
import { prepareForPods } from "../machine/prepare.ts";
import { BIND_LOCAL, boundAddress, listenHosts } from "../model/bind-address.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { podNetwork } from "../model/network-choice.ts";
import { firstNodeAddress, firstPodCidrs, nodeName, nodeNames } from "../model/node-layout.ts";
import { IsolatedHosts } from "../node/isolated-hosts.ts";
import type { NodeHosts } from "../node/node-hosts.ts";
import { nodeRootOf } from "../node/node-root.ts";
import { publishMappedPorts } from "./host-ports.ts";
import { preloadProcess } from "./preload.ts";
import type { PreparedMachine, StartupContext } from "./start.ts";

/** As in kind, only the machine's side of the API server's port varies. */
export const API_SERVER_PORT = 6443;

const addressOf = (cluster: ClusterFile, net: HostNetwork, index: number): string =>
  index === 0 ? firstNodeAddress(cluster) : net.address(index);

/**
 * Gives the nodes' names to the DNS server that the nodes use, as Docker's has those of its
 * containers.
 */
function publishNodeNames(cluster: ClusterFile, net: HostNetwork): void {
  const lines = nodeNames(cluster).flatMap((name, index) =>
    [addressOf(cluster, net, index), cluster.firstNodeIp && net.v6?.address(index)].flatMap((ip) =>
      ip ? `${ip} ${name}\n` : [],
    ),
  );
  writeAtomic(nodeHostsFile(cluster.runDir), lines.join(""));
}

async function connectFirstNode(cluster: ClusterFile, net: HostNetwork): Promise<void> {
  await ensureHostNamespaces(cluster, net, [{ index: 0 }]);
  if (cluster.firstNodeIp) return;
  // Without an address of its own, this node has one on its pod bridge.
  const address = firstNodeAddress(cluster);
  await ensurePodBridge(cluster, { address, podCidrs: firstPodCidrs(cluster) });
  await new IpRoute(enterBridgeHostCommand(cluster)).applyOrThrow("ip", [
    `route replace ${address} via ${net.address(0)}`,
  ]);
}

async function bootFirstNode(context: StartupContext, hosts: NodeHosts): Promise<void> {
  await hosts.boot(0);
  if (context.cluster.controlPlanes === 1)
    preloadProcess(context, "control-plane", 0, hosts.enterCommand(0, { cgroup: "control-plane" }));
}

async function bootWorkers(
  context: StartupContext,
  net: HostNetwork,
  nodeHosts: NodeHosts,
): Promise<void> {
  const { cluster } = context;
  const [, ...workers] = nodeNames(cluster).map((_, index) => ({ index }));
  if (workers.length === 0) return;
  await ensureHostNamespaces(cluster, net, workers);
  await Promise.all(workers.map(({ index }) => nodeHosts.boot(index)));
  for (const { index } of workers)
    preloadProcess(context, "node", index, nodeHosts.enterCommand(index));
}

/**
 * Makes the kubeconfig of the machine work in the first node too, as this process's commands and
 * `kubun hosts exec` need.
 */
async function forwardLoopbackPort(port: number, to: number): Promise<Component> {
  const host = "127.0.0.1";
  const server = createServer({ allowHalfOpen: true }, (client) =>
    splice(client, connect({ host, port: to, allowHalfOpen: true })),
  );
  await once(server.listen({ host, port }), "listening");
  return backgroundComponent("API server port", async () => void server.close());
}

async function startControlPlane(
  context: StartupContext,
  net: HostNetwork,
  hosts: NodeHosts,
): Promise<ControlPlane> {
  const { cluster } = context;
  const clientPort = cluster.port || (await freePort("127.0.0.1", 0));
  const port = cluster.firstNodeIp ? API_SERVER_PORT : clientPort;
  if (port !== clientPort) context.group.adopt(await forwardLoopbackPort(clientPort, port));
  const { clientHost } = context.distribution.controlPlane(context.dir);
  const node: ControlPlaneNode = {
    enterCommand: (netns) => hosts.enterCommand(0, { cgroup: "control-plane", netns }),
    root: nodeRootOf(0),
    clientServer: `https://${joinHostPort(clientHost, clientPort)}`,
  };
  const address = firstNodeAddress(cluster);
  const links = [address, net.address(0)];
  const ips = [...links, nodeName(cluster, 0), boundAddress(cluster) ?? address];
  const addresses = { ips, listen: listenHosts({ bindAddress: BIND_LOCAL }, links), address };
  const options = { ...context, cluster: { ...cluster, port } };
  if (cluster.controlPlanes === 1) return startControlPlaneOnNode(options, addresses, node);
  return (await import("../control-plane/high-availability.ts")).startControlPlanes(
    options,
    net,
    addresses,
    node,
  );
}

/**
 * Boots the first node. The machine's firewall and routes need no change, because no link of the
 * cluster is on it.
 */
export async function prepareIsolatedNodes(context: StartupContext): Promise<PreparedMachine> {
  const { dir, cluster, group, progress } = context;
  const network = await podNetwork(cluster);
  await prepareForPods(dir, cluster, network, progress);
  const port = cluster.firstNodeIp ? API_SERVER_PORT : cluster.port;
  const bindAddress = BIND_LOCAL;
  claimListeners(cluster, listenersOf({ ...cluster, port, bindAddress }, [network]));
  const net = hostNetworkOf(cluster, cluster.hostCidr!);
  publishNodeNames(cluster, net);
  const nodeAddress = (index: number) => addressOf(cluster, net, index);
  const nodeHosts = new IsolatedHosts(dir, cluster, nodeAddress);
  group.adopt(backgroundComponent("isolated nodes", () => nodeHosts.settled()));
  await Promise.all([
    connectFirstNode(cluster, net),
    bootFirstNode(context, nodeHosts),
    // An RSA key takes a while, and the control plane cannot start without it.
    context.distribution.controlPlane(dir).pregenerateKeys(dir),
  ]);
  return {
    network,
    nodeIp: firstNodeAddress(cluster),
    hosts: net,
    nodeHosts,
    firewallOpened: undefined,
    startControlPlane() {
      // The control plane starts on one CPU. Each worker's start repeats its boot if that failed,
      // and reports the error.
      const booted = bootWorkers(context, net, nodeHosts).catch(() => {});
      return startControlPlane(context, net, nodeHosts).finally(() => booted);
    },
    publishPorts: (plane) => publishMappedPorts(context, plane, nodeAddress),
  };
}
