// TLS connections on callback-based sockets, whose servers tls/verify.ts judges.
import type { Socket as NodeSocket } from "node:net";
import { serverNameOf } from "../tls/connect.ts";
import { explainHandshakeError, presentedChain } from "../tls/handshake.ts";
import { usableCAs, verifyServer } from "../tls/verify.ts";
import { bytesOfIp } from "../tls/x509/addresses.ts";
import { Connection } from "./adapter/deno/connection.ts";
import type { ClientTlsOptions, HostPort, Socket, SocketHandler } from "./model/sockets.ts";
import { runtime } from "./runtime.ts";

/** A failure of the connection or of the protocol has a code such as EPROTO, or none. */
const isAboutCertificate = (error: NodeJS.ErrnoException | null): boolean =>
  typeof error?.code === "string" && !/^(E[A-Z]+$|ERR_SSL_)/.test(error.code);

/**
 * Makes a TCP connection by other means than the runtime's, and resolves with its descriptor.
 * @param timeout milliseconds after which the caller has given up
 */
export type OpenTcp = (address: HostPort, timeout: number) => Promise<number>;

/**
 * Like `runtime.connect`, with or without TLS. The caller writes nothing until `handshake` reports a
 * success, which means that the server is verified. A connection that is refused is closed.
 * @param fd a connection to the address that is open already
 */
export async function connectSocket<T>(
  address: HostPort,
  handler: SocketHandler<T>,
  tls: ClientTlsOptions | undefined,
  fd?: number,
): Promise<Socket<T>> {
  const endpoint = fd === undefined ? address : { fd };
  if (!tls) return await runtime.connect(endpoint, handler);
  const verifies = tls.rejectUnauthorized !== false;
  const serverName = serverNameOf(tls, address.host);
  let isAccepted = false;
  const refusalOf = (socket: Socket<T>): Error | undefined => {
    try {
      if (verifies) verifyServer(presentedChain(socket), serverName, tls.ca);
      return undefined;
    } catch (error) {
      return error as Error;
    }
  };
  const verifying: SocketHandler<T> = {
    ...handler,
    handshake(socket, succeeded, error) {
      // Bun also reports a failure if the handshake is complete, but its own check of the name fails.
      const refusal =
        succeeded || isAboutCertificate(error)
          ? refusalOf(socket)
          : explainHandshakeError(error ?? new Error("TLS handshake failed"));
      isAccepted = !refusal;
      handler.handshake?.(socket, isAccepted, refusal ?? null);
      if (refusal) socket.terminate();
    },
    data(socket, chunk) {
      if (isAccepted) handler.data(socket, chunk);
    },
  };
  // The runtime's verdict is not used. It gets the CAs so that it does not load its own.
  const ca = verifies ? usableCAs(tls.ca) : undefined;
  return await runtime.connect(endpoint, verifying, {
    ...tls,
    // SNI carries no IP address (RFC 6066, section 3). Without any name, Bun would send the host.
    serverName: bytesOfIp(serverName) ? "" : serverName,
    ca,
    rejectUnauthorized: false,
  });
}

/** Like `connectSocket`, for a connection of node:net that is open, and verified if it has TLS. */
export function adoptSocket<T>(opened: NodeSocket, handler: SocketHandler<T>): Socket<T> {
  const socket = new Connection(opened, handler);
  handler.open?.(socket);
  opened.resume();
  return socket;
}
