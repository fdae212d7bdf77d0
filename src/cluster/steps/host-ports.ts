// Forwards ports from the machine to a cluster that has a network of its own.

import { SpecError } from "../../components/model/spec-error.ts";
import { urlPort } from "../../platform/url-port.ts";
import type { PublishedPorts } from "../addons/addon.ts";
import type { ControlPlane } from "../control-plane/start.ts";
import { hostCidrOf } from "../machine/hosts/addresses.ts";
import { HostPorts } from "../machine/namespaces/host-ports.ts";
import {
  describeListenErrors,
  type Forward,
  PORT_MAPPINGS_HOLDER,
} from "../machine/namespaces/port-protocol.ts";
import { UPLINK_CIDR } from "../machine/namespaces/uplink.ts";
import { boundAddress, isWildcard } from "../model/bind-address.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { cidrsOf } from "../model/dual-stack.ts";
import { nodeName, nodeNames } from "../model/node-layout.ts";
import type { StartupContext } from "./start.ts";

const clusterCidrs = (cluster: ClusterFile): string[] => [
  ...cidrsOf(cluster, "podCidr"),
  ...cidrsOf(cluster, "serviceCidr"),
  cluster.hostCidr ?? hostCidrOf(cluster),
  UPLINK_CIDR,
];

async function publishMappings(
  { cluster }: StartupContext,
  ports: HostPorts,
  addressOf: (index: number) => string,
): Promise<void> {
  const forwards = (cluster.portMappings ?? []).map(
    ({ node, nodePort, hostPort = 0, listenAddress = "127.0.0.1", ...mapping }): Forward => {
      const protocol = mapping.protocol === "UDP" ? "UDP" : undefined;
      const host = addressOf(node === undefined ? 0 : nodeNames(cluster).indexOf(node));
      return ports.keepingClients({
        from: { host: listenAddress, port: hostPort, protocol },
        to: { host, port: nodePort, protocol },
      });
    },
  );
  const problem = describeListenErrors(await ports.publish(PORT_MAPPINGS_HOLDER, forwards));
  if (problem)
    throw new SpecError(
      `{nodes.portMappings}: ${problem}: choose another hostPort or listenAddress`,
    );
}

async function publishApiServer(context: StartupContext, plane: ControlPlane): Promise<HostPorts> {
  const { runDir, bindAddress = "" } = context.cluster;
  const ports = new HostPorts(
    runDir,
    isWildcard(bindAddress) ? bindAddress : "127.0.0.1",
    clusterCidrs(context.dir.read()!),
  );
  context.group.adopt(ports);
  context.statusComponents.push(ports);
  await ports.start();
  const port = urlPort(plane.clientServer);
  const to = { host: "127.0.0.1", port: urlPort(plane.server) };
  const forwards = [ports.address, boundAddress(context.cluster) ?? ports.address].map((host) => ({
    from: { host, port },
    to,
  }));
  if ((await ports.publish("apiserver", forwards))[port])
    throw new SpecError(
      `{apiServer.port} ${port} is in use by another process, or needs root: choose another port`,
    );
  return ports;
}

/** Publishes the API server, and every port that pods and Services open on the first node. */
export async function publishNodePorts(
  context: StartupContext,
  plane: ControlPlane,
  nodeIp: string | undefined,
): Promise<PublishedPorts> {
  const hostPorts = await publishApiServer(context, plane);
  if (nodeIp) hostPorts.watchWorkloadPorts(plane.api, nodeName(context.cluster, 0), nodeIp);
  return { hostPorts, gatewayPorts: hostPorts };
}

/**
 * Publishes the API server and the spec's port mappings. Ingresses are served on the first node,
 * where only a mapping leads.
 */
export async function publishMappedPorts(
  context: StartupContext,
  plane: ControlPlane,
  addressOf: (index: number) => string,
): Promise<PublishedPorts> {
  const hostPorts = await publishApiServer(context, plane);
  await publishMappings(context, hostPorts, addressOf);
  return { hostPorts, ingressAddress: [addressOf(0)] };
}
