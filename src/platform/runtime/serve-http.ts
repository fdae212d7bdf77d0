// A plain HTTP/1.1 server for health and metrics. rpc/ serves HTTP/2 and long-lived connections.
import type { HttpHandler, HttpServer, ServerTlsOptions, SocketAddress } from "./model/sockets.ts";
import { runtime } from "./runtime.ts";

export type { HttpServer };

/**
 * The TCP idle timeout. A handler's running time counts as idle. Unix sockets have only trusted
 * clients, and no timeout.
 */
const IDLE_SECONDS = 90;
const MAX_BODY_BYTES = 16 * 2 ** 20;

/**
 * Answers requests until it is stopped. Throws an Error with a code, such as EADDRINUSE, where it
 * can't listen.
 */
export const serveHttp = (
  address: SocketAddress,
  handler: HttpHandler,
  tls?: ServerTlsOptions,
): HttpServer =>
  runtime.serveHttp(address, handler, {
    tls,
    maxBodyBytes: MAX_BODY_BYTES,
    idleTimeout: "unix" in address ? 0 : IDLE_SECONDS,
  });
