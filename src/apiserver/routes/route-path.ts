// Chooses the path that Hono's router matches. Hono never sees a request's URL, which it would
// decode and split differently from Go. It routes by the RequestInfo that the request is also
// authorized with.
import type { Incoming } from "../http/incoming.ts";
import { documentPath } from "../http/path.ts";
import { wantsWebSocket } from "../http/request-info.ts";
import type { ConnectHandler } from "../kubelet/connect.ts";

// No client can name these routes: `encodeURI` escapes the angle brackets in its path.
export const RESOURCE_ROUTES = "/<resource>";
export const UPGRADE_ROUTE = "/<upgrade>";
export const AUTHORIZATION_ROUTE = "/<authorization>";
const UNKNOWN_ROUTE = "/<unknown>";

/**
 * A resource request is routed by its verb, as in "/<resource>/list", and any other request by its
 * path.
 */
export function routePath(incoming: Incoming, connect: Pick<ConnectHandler, "handles">): string {
  const { requestInfoIfValid: requestInfo, purpose } = incoming.state;
  if (!requestInfo) return UNKNOWN_ROUTE;
  if (purpose === "authorization") return AUTHORIZATION_ROUTE;
  if (purpose === "upgrade" && !wantsWebSocket(incoming, requestInfo)) return UPGRADE_ROUTE;
  const { target, verb = "unsupported", path } = requestInfo;
  if (target) return `${RESOURCE_ROUTES}/${connect.handles(target) ? "connect" : verb}`;
  if (!path.startsWith("/")) return UNKNOWN_ROUTE;
  // Escaping also keeps `c.req.param` from decoding a segment twice, and a line break from ending
  // the wildcard of the filters.
  return encodeURI(documentPath(path).toWellFormed());
}
