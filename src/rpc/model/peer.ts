/** The client of a connection. */
export interface Peer {
  /** "host:port", or "@" on a unix socket. */
  readonly address: string;
  /** The name that the client asked for in the TLS handshake (SNI). */
  readonly serverName?: string | undefined;
  /** The verified certificate in DER. */
  readonly certificate: Uint8Array | undefined;
  /** Why the client's certificate failed verification, if `admitUnverified` let it connect. */
  readonly certificateError: string | undefined;
  /** The unverified certificate in DER. The client holds its key, so the caller may verify it against another CA. */
  readonly unverified?: Uint8Array | undefined;
}

/** The IP in a peer's address. An IPv4 client of a dual-stack socket has its plain address. */
export const ipOf = (address: string): string =>
  address
    .replace(/:\d*$/, "")
    .replace(/^\[|\]$/g, "")
    .replace(/^::ffff:(?=\d+\.)/, "");
