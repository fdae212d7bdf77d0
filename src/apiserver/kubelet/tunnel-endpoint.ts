// The handlers of the tunnel endpoint for node agents.
import type * as core from "../../api/gen/core/v1.ts";
import { badRequest, notFound } from "../../api/status.ts";
import { canConnect } from "../../platform/runtime/can-connect.ts";
import { urlPort } from "../../platform/url-port.ts";
import { NodeChannel } from "../../rpc/remotecommand/node.ts";
import { TUNNEL_PROTOCOL } from "../../rpc/tunnel.ts";
import { nodeNameOfAgent } from "../auth/node-identity.ts";
import { jsonReply, type Reply, UpgradeReply } from "../http/reply.ts";
import type { UserInfo } from "../model/request.ts";
import type { Resources } from "../registry/registry.ts";
import { kubeletOrigin } from "./location.ts";
import { isGlobalUnicast } from "./proxy-target.ts";

/**
 * Returns the agent's node name. It comes from the client certificate, so a node cannot intercept
 * another node's traffic.
 */
function nodeOf(user: UserInfo): string {
  const node = nodeNameOfAgent(user);
  if (!node) throw badRequest("only the agent of a node can use its tunnel");
  return node;
}

export function acceptTunnel({ tunnels }: Resources, user: UserInfo): UpgradeReply {
  const node = nodeOf(user);
  return new UpgradeReply(async ({ socket, head }) => {
    socket.write(
      `HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: ${TUNNEL_PROTOCOL}\r\n\r\n`,
    );
    tunnels.accept(node, new NodeChannel(socket, head));
  });
}

/** Answers whether this server reaches the node's kubelet without the tunnel. */
export async function checkKubelet(resources: Resources, user: UserInfo): Promise<Reply> {
  const name = nodeOf(user);
  const node = resources.mustFind("", "v1", "nodes").watchCache.get(name)?.object as
    | core.Node
    | undefined;
  if (!node) throw notFound({ resource: "nodes" }, name);
  const url = new URL(kubeletOrigin(node, resources.settings));
  const { hostname } = url;
  const port = urlPort(url);
  const reachable = isGlobalUnicast(hostname) && (await canConnect({ host: hostname, port }));
  return jsonReply(200, { kubelet: `${hostname}:${port}`, reachable });
}
