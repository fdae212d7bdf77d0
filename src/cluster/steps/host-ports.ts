import { urlPort } from "../../platform/url-port.ts";
import type { ControlPlane } from "../control-plane/single.ts";
import { boundAddress, isWildcard } from "../model/bind-address.ts";
import { nodeName, nodeNames } from "../model/node-layout.ts";
import { SpecError } from "../model/spec-error.ts";
import { isInClusterNamespaces } from "../model/user.ts";
import type { HostPorts } from "../namespaces/host-ports.ts";
import { type Forward, PORT_MAPPINGS_HOLDER } from "../namespaces/port-protocol.ts";
import type { PreparedMachine } from "./prepared-machine.ts";
import type { StartupContext } from "./start.ts";

const loadHostPorts = () => import("../namespaces/host-ports.ts");

async function publishMappings(
  { cluster }: StartupContext,
  ports: HostPorts,
  addressOf: (index: number) => string,
): Promise<void> {
  const forwards = (cluster.portMappings ?? []).map(
    ({ node, nodePort, hostPort = 0, listenAddress = "127.0.0.1", ...mapping }): Forward => {
      const protocol = mapping.protocol === "UDP" ? "UDP" : undefined;
      const host = addressOf(node === undefined ? 0 : nodeNames(cluster).indexOf(node));
      return {
        from: { host: listenAddress, port: hostPort, protocol },
        to: { host, port: nodePort, protocol },
      };
    },
  );
  const { describeListenErrors } = await loadHostPorts();
  const problem = describeListenErrors(await ports.publish(PORT_MAPPINGS_HOLDER, forwards));
  if (problem)
    throw new SpecError(
      `{nodes.portMappings}: ${problem}: choose another hostPort or listenAddress`,
    );
}

/**
 * Forwards ports from the machine to a cluster that has its own network. Returns undefined for any
 * other cluster.
 */
export async function publishPorts(
  context: StartupContext,
  { nodeIp, hosts }: PreparedMachine,
  plane: ControlPlane,
): Promise<HostPorts | undefined> {
  if (!isInClusterNamespaces()) return undefined;
  const { runDir, bindAddress = "" } = context.cluster;
  const { HostPorts } = await loadHostPorts();
  const ports = new HostPorts(runDir, isWildcard(bindAddress) ? bindAddress : "127.0.0.1");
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
  if (context.cluster.isolateNodes)
    await publishMappings(context, ports, (index) =>
      index === 0 ? nodeIp! : hosts!.address(index),
    );
  else if (nodeIp)
    ports.watchWorkloadPorts(
      plane.transport("system:kubun", "system:masters"),
      nodeName(context.cluster, 0),
      nodeIp,
    );
  return ports;
}
