// Serves the web console (src/console) at /console on the API server's port. The cluster startup code passes in the handler.
import type { Incoming } from "./incoming.ts";
import { Reply } from "./reply.ts";

export type ConsoleHandler = (
  request: Pick<Incoming, "method" | "target" | "header">,
) => Promise<{ status: number; headers: Record<string, string>; body?: string | Uint8Array }>;

type Handler = (request: Incoming) => Response | Promise<Response>;

/** Routes /console to its handler, if there is one, and all other requests to the API. */
export function withConsole(serve: ConsoleHandler | undefined, api: Handler): Handler {
  if (!serve) return api;
  return (request) =>
    /^\/console([/?]|$)/.test(request.target)
      ? serve(request).then(({ status, headers, body }) => new Reply(status, headers, body))
      : api(request);
}
