// Serves the web console (src/console) at /console on the API server's port. The cluster startup
// code passes in the handler.

import type { Incoming } from "../http/incoming.ts";
import { Reply } from "../http/reply.ts";
import { createRoutes, type Routes } from "./routes.ts";

export type ConsoleHandler = (
  request: Pick<Incoming, "method" | "target" | "header">,
) => Promise<{ status: number; headers: Record<string, string>; body?: string | Uint8Array }>;

/** The console's files need no credentials: its page is a client of the API like any other. */
export const consoleRoutes = (serve: ConsoleHandler): Routes =>
  createRoutes().all("/console/*", async (c) => {
    const incoming = c.env;
    const { status, headers, body } = await serve({
      method: incoming.method,
      target: c.req.path,
      header: (name) => incoming.header(name),
    });
    return new Reply(status, headers, body);
  });
