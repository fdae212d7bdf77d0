import type { ControlPlane } from "../control-plane/single.ts";
import { isWildcard } from "../model/bind-address.ts";
import { nodeName } from "../model/node-layout.ts";
import { isRootless } from "../model/owner.ts";
import { SpecError } from "../model/spec-error.ts";
import { HostPorts } from "../rootless/host-ports.ts";
import type { Machine } from "./machine.ts";
import type { Start } from "./start.ts";

/** Forwards a rootless cluster's ports from the machine. Returns undefined for any other cluster. */
export async function publishPorts(start: Start, { nodeIp }: Machine, plane: ControlPlane): Promise<HostPorts | undefined> {
  if (!isRootless()) return undefined;
  const { runDir, bindAddress = "" } = start.cluster;
  const ports = new HostPorts(runDir, isWildcard(bindAddress) ? bindAddress : "127.0.0.1");
  start.group.adopt(ports);
  start.shown.push(ports);
  await ports.start();
  const port = Number(new URL(plane.server).port);
  if (!(await ports.publishPort("apiserver", port, "127.0.0.1")))
    throw new SpecError(`{apiServer.port} ${port} is in use by another process, or needs root: choose another port`);
  if (nodeIp) ports.follow(plane.transport("system:kubun", "system:masters"), nodeName(start.cluster, 0), nodeIp);
  return ports;
}
