// Verified connections of node:tls.
import type { LookupFunction } from "node:net";
import type { Duplex } from "node:stream";
import type { TLSSocket } from "node:tls";
import { explainHandshakeError, presentedChain } from "./handshake.ts";
import { verifyServer } from "./verify.ts";
import { bytesOfIp } from "./x509/addresses.ts";

export interface TlsTarget {
  readonly host: string;
  readonly port: number;
  readonly lookup?: LookupFunction | undefined;
  /** An open connection to the server, such as a tunnel through a proxy. */
  readonly socket?: Duplex | undefined;
  /** Aborts the attempt. It has no effect on an established connection. */
  readonly signal?: AbortSignal | null | undefined;
}

/** Certificates and keys are in PEM. */
export interface TlsSettings {
  /** The trust anchors. Default: the machine's CAs. */
  readonly ca?: string | undefined;
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
  /** The name or IP address that the server's certificate must have. Default: the host. */
  readonly serverName?: string | undefined;
  /** The protocols for ALPN, the preferred first. */
  readonly protocols?: readonly string[] | undefined;
  /** Only false skips the verification. */
  readonly rejectUnauthorized?: boolean | undefined;
}

/** The name that is sent by SNI and verified. It has no final dot. */
export const serverNameOf = ({ serverName }: TlsSettings, host: string): string =>
  (serverName || host).replace(/\.$/, "");

export const closedInHandshake = (): Error =>
  Object.assign(new Error("the connection was closed during the TLS handshake"), {
    code: "ECONNRESET",
  });

/**
 * Connects, and resolves once the server is verified, so the caller cannot write before that.
 * Rejects with a CertificateError, the socket's error, or the signal's reason.
 */
export async function connectVerified(
  { host, port, lookup, socket: transport, signal }: TlsTarget,
  { ca, cert, key, serverName, protocols, rejectUnauthorized }: TlsSettings,
): Promise<TLSSocket> {
  signal?.throwIfAborted();
  const name = serverNameOf({ serverName }, host);
  const socket = process.getBuiltinModule("node:tls").connect({
    host,
    port,
    ...(lookup && { lookup }),
    ...(transport && { socket: transport }),
    ...(cert && { cert, key }),
    ...(protocols && { ALPNProtocols: [...protocols] }),
    // SNI carries no IP address.
    ...(!bytesOfIp(name) && { servername: name }),
    rejectUnauthorized: false,
  });
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const abort = (): void => reject(signal?.reason);
  signal?.addEventListener("abort", abort);
  // This listener stays, so that an error before the caller has added its own is not uncaught.
  socket.on("error", (error: Error) => reject(explainHandshakeError(error)));
  socket.once("close", () => reject(closedInHandshake()));
  socket.once("secureConnect", resolve);
  try {
    await promise;
    if (rejectUnauthorized !== false) verifyServer(presentedChain(socket), name, ca);
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  } finally {
    signal?.removeEventListener("abort", abort);
  }
}
