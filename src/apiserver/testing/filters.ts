// Runs filters of the handler chain around a test's handler.
import type { ApiContext, Filter } from "../filters/context.ts";
import { withPanicRecovery } from "../filters/panic-recovery.ts";
import { withRequestInfo } from "../filters/request-info.ts";
import { Incoming } from "../http/incoming.ts";
import { type Reply, textReply } from "../http/reply.ts";
import { createRouter, dispatch } from "../routes/router.ts";

type Handler = (c: ApiContext) => Response | Promise<Response>;

const connect = { handles: ({ subresource }: { subresource?: string }) => subresource === "log" };

/**
 * A chain in which the filters follow request parsing, and the user is "alice" unless they decide
 * otherwise.
 */
export function chainOf(
  filters: readonly Filter[],
  handler: Handler = () => textReply(200, "ok"),
): (request: Incoming) => Promise<Reply> {
  const app = createRouter(connect);
  app.use(
    withPanicRecovery,
    withRequestInfo(connect, { isLongRunning: () => false }),
    (c, next) => {
      c.set("user", { name: "alice", groups: ["system:authenticated"] });
      return next();
    },
  );
  for (const filter of filters) app.use(filter);
  app.all("*", handler);
  return (request) => dispatch(app, request, "response") as Promise<Reply>;
}

/** @param line such as "GET /api" */
export function requestOf(line: string, headers: Record<string, string> = {}): Incoming {
  const [method, path] = line.split(" ") as [string, string];
  return new Incoming([":method", method, ":path", path, ...Object.entries(headers).flat()], true);
}
