// UDP sockets on node:dgram.
import type { Socket } from "node:dgram";
import type { ConnectedUdpSocket, HostPort, UdpHandler, UdpSocket } from "../../model/sockets.ts";
import { dgram, os } from "./modules.ts";
import { addressOf, check, type Handle, LazyDescriptor, libc, systemError } from "./native.ts";

/** The hosts are IP addresses. Without a lookup, node:dgram binds and sends before it returns. */
function createSocket(host: string): Socket {
  const family = host.includes(":") ? 6 : 4;
  return dgram().createSocket({
    type: `udp${family}`,
    lookup: (address, _options, done) => done(null, address, family),
  });
}

/** node:dgram keeps its handle under a symbol. */
function handleOf(socket: Socket): Handle {
  const states = Object.getOwnPropertySymbols(socket).map((key) => Reflect.get(socket, key));
  return states.find((state) => state?.handle).handle;
}

/** Resolves when `start` calls back, and closes the socket if it fails. */
async function started(socket: Socket, start: (done: (error?: Error) => void) => void) {
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  socket.once("error", reject);
  start((error) => (error ? reject(error) : resolve()));
  try {
    await promise;
  } catch (error) {
    socket.close();
    throw error;
  }
}

function closer(socket: Socket, descriptor: LazyDescriptor): () => void {
  let isClosed = false;
  return () => {
    if (isClosed) return;
    isClosed = true;
    descriptor.close();
    socket.close();
  };
}

export async function bindUdp({ host, port }: HostPort, handler: UdpHandler): Promise<UdpSocket> {
  const socket = createSocket(host);
  await started(socket, (done) => socket.bind(port, host, done));
  const descriptor = new LazyDescriptor();
  const report = (error: Error | null): void => void (error && handler.error(error));
  const bound: UdpSocket = {
    port: socket.address().port,
    get fd() {
      return descriptor.of(handleOf(socket));
    },
    send(data, toPort, address) {
      // Copy the bytes, because the caller may reuse its buffer.
      socket.send(Buffer.from(data), toPort, address, report);
      return true;
    },
    close: closer(socket, descriptor),
  };
  socket.on("error", report);
  socket.on("message", (data, from) => handler.data(bound, data, from.port, from.address));
  return bound;
}

const AF_INET = 2;
const AF_INET6 = 10;

/** connect(2) on Linux. Deno only remembers the peer, and would accept datagrams from anyone. */
function connectInKernel(fd: number, { host, port }: HostPort): void {
  const isIPv6 = host.includes(":");
  const family = isIPv6 ? AF_INET6 : AF_INET;
  const [ip, zone] = host.split("%");
  const text = Buffer.from(`${ip}\0`);
  // struct sockaddr_in6, or sockaddr_in with padding.
  const address = Buffer.alloc(28);
  address.writeUInt16LE(family, 0);
  address.writeUInt16BE(port, 2);
  if (libc().inet_pton(family, addressOf(text), addressOf(address) + (isIPv6 ? 8 : 4)) !== 1)
    throw new Error(`${text.toString().slice(0, -1)} is not an IP address`);
  if (zone) address.writeUInt32LE(Number(zone) || scopeOf(zone), 24);
  check(libc().connect(fd, addressOf(address), address.length), "connect");
}

const scopeOf = (link: string): number =>
  os()
    .networkInterfaces()
    [link]?.find(({ scopeid }) => scopeid)?.scopeid ?? 0;

const SOL_SOCKET = 1;
const SO_ERROR = 4;
/** The first and the longest interval between checks for an ICMP error, in milliseconds. */
const ERROR_POLL = { first: 2, longest: 250 } as const;

function pendingError(fd: number): Error | undefined {
  const errno = new Int32Array(1);
  const length = Int32Array.of(errno.byteLength);
  libc().getsockopt(fd, SOL_SOCKET, SO_ERROR, addressOf(errno), addressOf(length));
  return errno[0] ? systemError("recv", errno[0]) : undefined;
}

const ECONNREFUSED = 111;

/**
 * Deno drops the errno of a failed receive. On a connected socket, that is an ICMP message by which
 * the peer or a firewall refuses the datagram.
 */
const withCause = (error: NodeJS.ErrnoException): Error =>
  error.code === "UNKNOWN" && error.syscall === "recvmsg"
    ? systemError("recv", ECONNREFUSED)
    : error;

export async function connectUdp(
  { host, port }: HostPort,
  handler: UdpHandler<ConnectedUdpSocket>,
): Promise<ConnectedUdpSocket> {
  const socket = createSocket(host);
  await started(socket, (done) => socket.connect(port, host, done));
  const descriptor = new LazyDescriptor();
  const close = closer(socket, descriptor);
  try {
    connectInKernel(descriptor.of(handleOf(socket)), { host, port });
  } catch (error) {
    close();
    throw error;
  }
  const report = (error?: Error | null): void => void (error && handler.error(error));
  let timer: ReturnType<typeof setTimeout> | undefined;
  // An ICMP error does not always wake Deno's event loop.
  const pollForError = (interval: number): void => {
    clearTimeout(timer);
    timer = setTimeout(() => {
      pollForError(Math.min(interval * 2, ERROR_POLL.longest));
      report(pendingError(descriptor.of(handleOf(socket))));
    }, interval).unref();
  };
  const connected: ConnectedUdpSocket = {
    send(data) {
      socket.send(Buffer.from(data), report);
      pollForError(ERROR_POLL.first);
      return true;
    },
    close() {
      clearTimeout(timer);
      close();
    },
  };
  socket.on("error", (error) => report(withCause(error)));
  socket.on("message", (data, from) => handler.data(connected, data, from.port, from.address));
  return connected;
}
