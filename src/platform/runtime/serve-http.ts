// A plain HTTP/1.1 server for health and metrics. rpc/ serves HTTP/2 and long-lived connections.
import { runtime } from "./runtime.ts";

export type HttpAddress = { unix: string } | { host: string; port: number };

export interface HttpTls {
  /** PEM. */
  cert: string;
  key: string;
  /** The CA bundle that verifies client certificates, in PEM. */
  ca?: string;
  requestCert?: boolean;
  rejectUnauthorized?: boolean;
}

export interface HttpServer {
  /** 0 on a unix socket. */
  readonly port: number;
  /** Stops listening, and closes all connections. */
  stop(): Promise<void>;
}

/**
 * The TCP idle timeout. Bun counts a handler's running time as idle. Unix sockets have only trusted
 * clients, and no timeout.
 */
const IDLE_SECONDS = 90;
const MAX_BODY_BYTES = 16 * 2 ** 20;

/**
 * Answers requests until it is stopped. Throws an Error with a code, such as EADDRINUSE, where it
 * can't listen.
 */
export function serveHttp(
  address: HttpAddress,
  handler: (request: Request) => Response | Promise<Response>,
  tls?: HttpTls,
): HttpServer {
  const options = {
    fetch: handler,
    maxRequestBodySize: MAX_BODY_BYTES,
    idleTimeout: ("unix" in address ? 0 : IDLE_SECONDS) as never,
    ...(tls ? { tls } : {}),
  };
  const server =
    "unix" in address
      ? runtime.serve({ unix: address.unix, ...options })
      : runtime.serve({ hostname: address.host, port: address.port, ...options });
  return { port: server.port ?? 0, stop: () => server.stop(true) };
}
