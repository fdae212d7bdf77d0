// Connections that change their protocol: exec, attach, port forwarding, proxied WebSockets and the
// tunnels of nodes.

import type { Duplex } from "node:stream";
import { StatusError } from "../../api/status.ts";
import { TUNNEL_PATH } from "../../rpc/tunnel.ts";
import type { AggregationProxy } from "../aggregation/proxy.ts";
import { errorResponse } from "../filters/panic-recovery.ts";
import type { Incoming } from "../http/incoming.ts";
import { type Reply, UpgradeReply } from "../http/reply.ts";
import { parseRequestInfo, wantsWebSocket } from "../http/request-info.ts";
import type { ConnectHandler } from "../kubelet/connect.ts";
import { acceptTunnel, checkKubelet } from "../kubelet/tunnel-endpoint.ts";
import type { Api } from "../verbs/api.ts";
import { unknownPath } from "../verbs/served.ts";
import { UPGRADE_ROUTE } from "./route-path.ts";
import { createRoutes, type Routes } from "./routes.ts";

/** Whether a request's Upgrade header has a meaning. As upstream, other requests ignore it. */
export function canUpgrade(
  incoming: Incoming,
  connect: Pick<ConnectHandler, "handles">,
  aggregation: Pick<AggregationProxy, "apiServiceForPath">,
): boolean {
  const requestInfo = parseRequestInfo(incoming);
  if (requestInfo instanceof StatusError) return false;
  const { path, target } = requestInfo;
  if (path === TUNNEL_PATH || wantsWebSocket(incoming, requestInfo)) return true;
  if (target && connect.handles(target)) return target.subresource !== "log";
  return aggregation.apiServiceForPath(path) !== undefined;
}

export const upgradeRoutes = (api: Api, connect: ConnectHandler): Routes =>
  createRoutes()
    .get(TUNNEL_PATH, (c) => checkKubelet(api.registry.resources, c.env.state.user))
    .all(UPGRADE_ROUTE, (c) => {
      const incoming = c.env;
      const { requestInfo, user, audit } = incoming.state;
      const { path, target, query } = requestInfo;
      if (path === TUNNEL_PATH) return acceptTunnel(api.registry.resources, user);
      if (!target || !connect.handles(target)) throw unknownPath();
      return connect.upgrade({ incoming, context: { user, audit }, target, query });
    });

/** Runs the session of an accepted upgrade on its socket, or writes the refusal. Never rejects. */
export async function answerUpgrade(
  incoming: Incoming,
  reply: Reply,
  socket: Duplex,
  head: Uint8Array,
): Promise<void> {
  const { rejectUpgrade } = await import("../../rpc/remotecommand/mod.ts");
  const upgrade = { request: incoming.nodeRequest, socket, head };
  const refuseWith = ({ code, headerFields, payload }: Reply): void => {
    if (socket.writable)
      rejectUpgrade(upgrade, code, String(payload), {
        "Content-Type": String(headerFields["content-type"]),
      });
  };
  const { subscribeToRevocation } = incoming.state;
  if (subscribeToRevocation && !socket.destroyed) {
    const unsubscribe = subscribeToRevocation(() => socket.destroy());
    socket.once("close", unsubscribe);
  }
  try {
    if (reply instanceof UpgradeReply) await reply.session(upgrade);
    else refuseWith(reply);
  } catch (error) {
    refuseWith(errorResponse(error, incoming));
  }
  incoming.done();
}
