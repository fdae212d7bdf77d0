// Plain HTTP/1.1, for health, metrics and the like. What speaks HTTP/2 or keeps
// connections open for long is served by rpc/.
import { runtime } from "./runtime.ts";

export type HttpAddress = { unix: string } | { host: string; port: number };

export interface HttpTls {
  /** PEM. */
  cert: string;
  key: string;
  /** PEM of the authorities whose client certificates are accepted. */
  ca?: string;
  requestCert?: boolean;
  rejectUnauthorized?: boolean;
}

export interface HttpServer {
  /** 0 on a unix socket. */
  readonly port: number;
  /** Ends connections too. */
  stop(): Promise<void>;
}

/** Answers requests until it is stopped. Throws an Error with a code, such as EADDRINUSE, where it can't listen. */
export function serveHttp(address: HttpAddress, answer: (request: Request) => Response | Promise<Response>, tls?: HttpTls): HttpServer {
  const options = { fetch: answer, ...(tls ? { tls } : {}) };
  const server =
    "unix" in address
      ? runtime.serve({ unix: address.unix, ...options })
      : runtime.serve({ hostname: address.host, port: address.port, ...options });
  return { port: server.port ?? 0, stop: () => server.stop(true) };
}
