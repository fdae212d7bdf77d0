// How a node that joined reaches its cluster's API servers.
import type { ServerPool } from "../../client/failover.ts";
import { HttpTransport, type RestConfig } from "../../client/http.ts";

/**
 * Every API server's certificate has this name, and no node's can. It is used as the TLS server
 * name, so that verification succeeds at any address, such as that of a NAT gateway.
 */
export const API_SERVER_NAME = "kubernetes.default.svc";

export class ClusterConnection {
  readonly pool: ServerPool;
  /** PEM of the CA certificate. */
  readonly ca: string;

  constructor(pool: ServerPool, ca: string) {
    this.pool = pool;
    this.ca = ca;
  }

  transport(user: Pick<RestConfig, "cert" | "key" | "token" | "tokenFile">): HttpTransport {
    return new HttpTransport(
      { server: this.pool.current, ca: this.ca, tlsServerName: API_SERVER_NAME, ...user },
      { fetch: this.pool.fetch },
    );
  }
}
