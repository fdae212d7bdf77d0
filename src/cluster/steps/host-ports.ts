import type { ControlPlane } from "../control-plane/single.ts";
import { boundAddress, isWildcard } from "../model/bind-address.ts";
import { nodeName, nodeNames } from "../model/node-layout.ts";
import { SpecError } from "../model/spec-error.ts";
import { isInClusterNamespaces } from "../model/user.ts";
import { describeRefusals, HostPorts } from "../rootless/host-ports.ts";
import { type Forward, MAPPINGS } from "../rootless/port-protocol.ts";
import type { Machine } from "./machine.ts";
import type { Start } from "./start.ts";

async function publishMappings({ cluster }: Start, ports: HostPorts, addressOf: (index: number) => string): Promise<void> {
  const forwards = (cluster.portMappings ?? []).map(
    ({ node, nodePort, hostPort = 0, listenAddress = "127.0.0.1", ...mapping }): Forward => {
      const protocol = mapping.protocol === "UDP" ? "UDP" : undefined;
      const host = addressOf(node === undefined ? 0 : nodeNames(cluster).indexOf(node));
      return { from: { host: listenAddress, port: hostPort, protocol }, to: { host, port: nodePort, protocol } };
    },
  );
  const problem = describeRefusals(await ports.publish(MAPPINGS, forwards));
  if (problem) throw new SpecError(`{nodes.portMappings}: ${problem}: choose another hostPort or listenAddress`);
}

/** Forwards ports from the machine to a cluster that has its own network. Returns undefined for any other cluster. */
export async function publishPorts(start: Start, { nodeIp, hosts }: Machine, plane: ControlPlane): Promise<HostPorts | undefined> {
  if (!isInClusterNamespaces()) return undefined;
  const { runDir, bindAddress = "" } = start.cluster;
  const ports = new HostPorts(runDir, isWildcard(bindAddress) ? bindAddress : "127.0.0.1");
  start.group.adopt(ports);
  start.shown.push(ports);
  await ports.start();
  const port = Number(new URL(plane.server).port);
  if (!(await ports.publishPort("apiserver", port, "127.0.0.1", [ports.address, boundAddress(start.cluster) ?? ports.address])))
    throw new SpecError(`{apiServer.port} ${port} is in use by another process, or needs root: choose another port`);
  if (start.cluster.isolateNodes) await publishMappings(start, ports, (index) => (index === 0 ? nodeIp! : hosts!.address(index)));
  else if (nodeIp) ports.follow(plane.transport("system:kubun", "system:masters"), nodeName(start.cluster, 0), nodeIp);
  return ports;
}
