import type { Http2Listener } from "../../rpc/transport/server.ts";

export interface ServingTls {
  /** The serving certificate, in PEM. */
  cert: string;
  key: string;
  /** The client CA in PEM. Without it, only tokens authenticate. */
  clientCa?: string;
}

/** Where the kubelet's own API is served. */
export interface ServingOptions {
  host: string;
  /** With 0, the kernel picks a free port. */
  port: number;
  tls: ServingTls;
  /** A port that serves pods, statistics and metrics to anyone, over plain HTTP. */
  readOnlyPort?: number | undefined;
  /** Take another port when this one is in use. */
  fallbackToFreePort?: boolean;
  /**
   * Called once the server listens, to set up certificate rotation.
   * @param hosts returns the node's current names and addresses
   */
  onListening?(
    hosts: () => readonly string[],
    listener: Pick<Http2Listener, "address" | "useCertificate" | "useClientCa">,
  ): void;
}
