/** Who is at the other end of a connection. */
export interface Peer {
  /** "host:port", or "@" on a unix socket. */
  readonly address: string;
  /** The name that the client asked for in the TLS handshake (SNI). */
  readonly serverName?: string | undefined;
  /** The verified certificate in DER. */
  readonly certificate: Uint8Array | undefined;
  /** What is wrong with the certificate of a client that was admitted all the same. */
  readonly certificateError: string | undefined;
  /** That certificate in DER. The client has its key; whether it says the truth is for another authority to tell. */
  readonly unverified?: Uint8Array | undefined;
}

/** The IP in a peer's address. An IPv4 client of a dual-stack socket has its plain address. */
export const ipOf = (address: string): string =>
  address
    .replace(/:\d*$/, "")
    .replace(/^\[|\]$/g, "")
    .replace(/^::ffff:(?=\d+\.)/, "");
