// Makes in-process CNI plugins callable as executables: a script forwards each call over a socket.
import { rmSync } from "node:fs";
import type { CniCall, InProcessCniPlugins } from "../../network/cni.ts";
import { type HttpServer, serveHttp } from "../../platform/runtime/serve-http.ts";
import { shellQuote } from "../../platform/shell-word.ts";

/** Returns the command that forwards a call to the socket. */
export type ForwardingCommand = (socket: string) => readonly string[];

export const forwardingScript = (command: ForwardingCommand, socket: string): string =>
  `#!/bin/sh\nexec ${command(socket).map(shellQuote).join(" ")}\n`;

/** Serves the calls until the server is stopped. */
export function serveCniCalls(socket: string, programs: InProcessCniPlugins): HttpServer {
  rmSync(socket, { force: true });
  return serveHttp({ unix: socket }, async (request) => {
    const call = (await request.json()) as CniCall;
    try {
      const program = programs.get(call.config.type);
      if (!program) throw new Error(`plugin ${JSON.stringify(call.config.type)} not found`);
      return Response.json({ result: await program(call) });
    } catch (error) {
      return Response.json({ error: (error as Error).message });
    }
  });
}
