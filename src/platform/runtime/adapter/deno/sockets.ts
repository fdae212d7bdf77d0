// TCP, TLS and Unix sockets on node:net and node:tls.
import type { Server, TLSSocket, TlsOptions } from "node:tls";
import type {
  ClientTlsOptions,
  Listener,
  ListenOptions,
  ServerTlsOptions,
  Socket,
  SocketAddress,
  SocketHandler,
} from "../../model/sockets.ts";
import { listenNow } from "./bind.ts";
import { Connection, type NodeSocket } from "./connection.ts";
import { net, tls as tlsModule } from "./modules.ts";
import { denoNative, LazyDescriptor } from "./native.ts";
import { clientTlsOptions, serverTlsOptions } from "./tls.ts";

/** The TLS handshake timeout in milliseconds, as upstream. */
const HANDSHAKE_TIMEOUT = 10_000;

function verificationError({ authorizationError: reason }: TLSSocket): Error | null {
  if (!reason) return null;
  return reason instanceof Error ? reason : new Error(String(reason));
}

function open<T>(socket: NodeSocket, handler: SocketHandler<T>): Socket<T> {
  const connection = new Connection(socket, handler);
  handler.open?.(connection);
  if ("encrypted" in socket) handler.handshake?.(connection, true, verificationError(socket));
  return connection;
}

/** A server that does not listen itself, but is given the connections of one that does. */
function tlsServer<T>(
  tls: ServerTlsOptions,
  handler: SocketHandler<T>,
  certificateFor: ListenOptions["certificateFor"],
): Server {
  const select: TlsOptions["SNICallback"] = (name, done) => done(null, certificateFor?.(name));
  const server = tlsModule().createServer({
    ...serverTlsOptions(tls),
    SNICallback: certificateFor && select,
    allowHalfOpen: true,
    handshakeTimeout: HANDSHAKE_TIMEOUT,
  });
  server.on("secureConnection", (socket) => open(socket, handler));
  server.on("tlsClientError", (error, socket) => {
    handler.handshake?.(new Connection<T>(socket, { data() {} }), false, error);
    socket.destroy();
  });
  return server;
}

export function listen<T>(
  address: SocketAddress,
  handler: SocketHandler<T>,
  { tls, certificateFor, ipv6Only }: ListenOptions = {},
): Listener {
  const sockets = new Set<NodeSocket>();
  let secure = tls && tlsServer(tls, handler, certificateFor);
  const server = net().createServer({ allowHalfOpen: true }, (socket) => {
    sockets.add(socket);
    socket.on("close", () => sockets.delete(socket));
    if (secure) secure.emit("connection", socket);
    else open(socket, handler);
  });
  const { port, handle } = listenNow(server, address, ipv6Only);
  // A failed accept, as without free descriptors, must not end the process.
  server.on("error", () => undefined);
  const descriptor = new LazyDescriptor();
  return {
    port,
    get fd() {
      return descriptor.of(handle!);
    },
    useTls(changed) {
      secure = tlsServer(changed, handler, certificateFor);
    },
    stop(closeConnections) {
      descriptor.close();
      server.close();
      if (closeConnections) for (const socket of sockets) socket.destroy();
    },
  };
}

export async function connect<T>(
  address: SocketAddress | { fd: number },
  handler: SocketHandler<T>,
  tls?: ClientTlsOptions,
): Promise<Socket<T>> {
  const options = { allowHalfOpen: true };
  const secure = (to: object): TLSSocket =>
    tlsModule().connect({ ...to, ...options, ...clientTlsOptions(tls!) });
  let socket: NodeSocket;
  if ("fd" in address) {
    socket = denoNative.streamOf(address.fd, options);
    if (!tls) return open(socket, handler);
    socket = secure({ socket });
  } else {
    const to = "unix" in address ? { path: address.unix } : address;
    socket = tls ? secure(to) : net().connect({ ...to, ...options });
  }
  const { promise, resolve, reject } = Promise.withResolvers<Socket<T>>();
  socket.on("error", reject);
  socket.once(tls ? "secureConnect" : "connect", () => resolve(open(socket, handler)));
  return await promise;
}
