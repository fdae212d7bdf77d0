// Runs filters of the handler chain around a test's handler.
import type { Filter } from "../filters/context.ts";
import { withPanicRecovery } from "../filters/panic-recovery.ts";
import { withRequestInfo } from "../filters/request-info.ts";
import { type ApiPeer, Incoming } from "../http/incoming.ts";
import { type Reply, textReply } from "../http/reply.ts";
import type { Purpose } from "../http/request-state.ts";
import { Router } from "../routes/router.ts";
import type { RouteHandler } from "../routes/routes.ts";

const connect = { handles: ({ subresource }: { subresource?: string }) => subresource === "log" };

/**
 * A chain in which the filters follow request parsing, and the user is "alice" unless they decide
 * otherwise.
 */
export function chainOf(
  filters: readonly Filter[],
  handler: RouteHandler = () => textReply(200, "ok"),
  purpose: Purpose = "response",
): (request: Incoming) => Promise<Reply> {
  const router = new Router(connect);
  const app = router.routes;
  app.use(withPanicRecovery);
  app.use(withRequestInfo(connect, { isLongRunning: () => false }));
  for (const filter of filters) app.use(filter);
  app.all("*", handler);
  return (request) => {
    request.state.user = { name: "alice", groups: ["system:authenticated"] };
    return router.dispatch(request, purpose) as Promise<Reply>;
  };
}

/** @param line such as "GET /api" */
export function requestOf(
  line: string,
  headers: Record<string, string> = {},
  peer?: ApiPeer,
): Incoming {
  const [method, path] = line.split(" ") as [string, string];
  return new Incoming(
    [":method", method, ":path", path, ...Object.entries(headers).flat()],
    true,
    peer,
  );
}
