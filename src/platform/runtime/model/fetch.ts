import type { ClientTlsOptions } from "./sockets.ts";

/** The options of `fetch`, and those that a client of Kubernetes needs as well. */
export interface FetchOptions extends RequestInit {
  /** The path of a socket to connect to, in place of the URL's host. */
  unix?: string;
  tls?: Omit<ClientTlsOptions, "protocols">;
  /** A proxy's URL, or false to connect directly. */
  proxy?: string | false;
  /** Asks Bun for HTTP/2. A server without it fails with HTTP2Unsupported or EPROTO. */
  protocol?: "http2" | undefined;
  /**
   * On Bun, also checks the certificates that a server sends beside a leaf which needs none of them,
   * as Go does. This loads node:http for the first request.
   */
  checksExtraCertificates?: boolean;
  /** Requests with different numbers share no connection. */
  pool?: number | undefined;
  /** False for a response that may stay open for hours: see fetch-budget.ts. */
  timeout?: boolean;
}
