// The relay's sockets, as raw descriptors that do not block.
import { bytesOf, formatAddress, joinHostPort, parseAddress } from "../../api/rules/ip.ts";
import { checkSyscall, closeDescriptor, errno, libc, ptr } from "../../platform/ffi.ts";
import { socketAddress } from "../../platform/linux/datagram-socket.ts";
import { inNamespace } from "../../platform/linux/netns.ts";
import type { Backend, Frontend } from "./model.ts";

const AF_INET = 2;
const socketTypes = { tcp: 1, udp: 2 } as const;
/** SOCK_NONBLOCK and SOCK_CLOEXEC, which pipe2(2) and accept4(2) take too. */
export const DESCRIPTOR_FLAGS = 0o4000 | 0o2000000;
/** The size of a sockaddr_in6, the larger kind. */
export const SOCKADDR_SIZE = 28;
/** The kernel lowers this to net.core.somaxconn. */
const BACKLOG = 65_535;

/** The level and name of each socket option. */
const options = {
  reuseAddress: [1, 2],
  keepAlive: [1, 9],
  urgentInline: [1, 10],
  linger: [1, 13],
  packetInfo: [0, 8],
  mtuDiscovery: [0, 10],
  freeBind: [0, 15],
  transparent: [0, 19],
  portAtConnect: [0, 24],
  noDelay: [6, 1],
  keepIdle: [6, 4],
  keepInterval: [6, 5],
  synRetries: [6, 7],
  deferAck: [6, 9],
  ipv6Only: [41, 26],
  ipv6PacketInfo: [41, 49],
} as const;

const optionValue = new Int32Array(2);

export function setOption(fd: number, option: keyof typeof options, value: number): void {
  const [level, name] = options[option];
  optionValue[0] = value;
  // SO_LINGER has a second field, the time, which stays 0.
  libc().setsockopt(fd, level, name, ptr(optionValue), option === "linger" ? 8 : 4);
}

/** Makes the socket's close a TCP reset. */
export const resetOnClose = (fd: number): void => setOption(fd, "linger", 1);

export const sockaddrOf = ({ ip, port }: Backend): Uint8Array =>
  socketAddress(bytesOf(parseAddress(ip)!), port);

export const isIPv4 = (sockaddr: Uint8Array): boolean => sockaddr[0] === AF_INET;

/** A socket on :: shows an IPv4 client as ::ffff:a.b.c.d. */
const isMapped = (sockaddr: Uint8Array): boolean =>
  sockaddr[18] === 0xff && sockaddr[19] === 0xff && sockaddr.subarray(8, 18).every((b) => b === 0);

/** The 4 or 16 bytes of a sockaddr's IP address. */
export function ipOf(sockaddr: Uint8Array): Uint8Array {
  if (isIPv4(sockaddr)) return sockaddr.subarray(4, 8);
  return sockaddr.subarray(isMapped(sockaddr) ? 20 : 8, 24);
}

export function ipTextOf(sockaddr: Uint8Array): string {
  const ip = ipOf(sockaddr);
  if (ip.length === 4) return ip.join(".");
  return formatAddress({ family: "IPv6", value: BigInt(`0x${Buffer.from(ip).toString("hex")}`) });
}

export const portIn = (sockaddr: Uint8Array): number => (sockaddr[2]! << 8) | sockaddr[3]!;

/** A backend, as the relay's thread reaches it. */
export interface Target {
  /** "ip:port". */
  readonly name: string;
  readonly sockaddr: Uint8Array;
  readonly netns: string | undefined;
  /** The sockaddr to connect from. By default, the kernel chooses. */
  readonly source?: Uint8Array | "client" | undefined;
}

/** Returns a socket of the address's family, or -1. */
export function socketFor(
  sockaddr: Uint8Array,
  protocol: Frontend["protocol"],
  netns?: string,
): number {
  if (!netns) return libc().socket(sockaddr[0]!, socketTypes[protocol] | DESCRIPTOR_FLAGS, 0);
  try {
    return inNamespace("net", netns, () => socketFor(sockaddr, protocol));
  } catch {
    // The namespace is gone, or the process has no descriptor left.
    return -1;
  }
}

/** Returns a socket for a client's traffic to a target, or -1. */
export function backendSocket(
  { sockaddr, netns, source }: Target,
  protocol: Frontend["protocol"],
  client: Uint8Array,
): number {
  const fd = socketFor(sockaddr, protocol, netns);
  if (fd < 0 || !source) return fd;
  const address = source === "client" ? socketAddress(ipOf(client), 0) : source;
  setOption(fd, "transparent", 1);
  setOption(fd, "portAtConnect", 1);
  if (libc().bind(fd, ptr(address), address.length) === 0) return fd;
  closeDescriptor(fd);
  return -1;
}

/** Chooses the source port of a socket for a target. If that is in use, the kernel picks another. */
export function preferSourcePort(fd: number, { sockaddr }: Target, port: number): void {
  const address = socketAddress(new Uint8Array(isIPv4(sockaddr) ? 4 : 16), port);
  libc().bind(fd, ptr(address), address.length);
}

/** Starts to connect, or asks how that went. Returns the errno, or 0 once it has succeeded. */
export const connectTo = (fd: number, { sockaddr }: Target): number =>
  libc().connect(fd, ptr(sockaddr), sockaddr.length) === 0 ? 0 : errno();

function boundAddress(fd: number): Uint8Array {
  const address = new Uint8Array(SOCKADDR_SIZE);
  const length = Uint32Array.of(SOCKADDR_SIZE);
  checkSyscall(libc().getsockname(fd, ptr(address), ptr(length)), "getsockname");
  return address;
}

/** The port that a socket is bound to. */
export const portOf = (fd: number): number => portIn(boundAddress(fd));

/** "ip:port" of a socket's own end. */
export function localNameOf(fd: number): string {
  const address = boundAddress(fd);
  return joinHostPort(ipTextOf(address), portIn(address));
}

const SIOCATMARK = 0x8905;
const atMark = new Int32Array(1);

/** Whether the next byte to read was sent as urgent data. */
export const isAtUrgentByte = (fd: number): boolean =>
  libc().ioctl(fd, SIOCATMARK, ptr(atMark)) === 0 && atMark[0] === 1;

const SHUT_RD = 0;
const SOL_SOCKET = 1;
const SO_ACCEPTCONN = 30;

function isListening(fd: number): boolean {
  const [value, length] = [new Int32Array(1), Uint32Array.of(4)];
  libc().getsockopt(fd, SOL_SOCKET, SO_ACCEPTCONN, ptr(value), ptr(length));
  return value[0] !== 0;
}

/** Makes the kernel refuse a TCP socket's clients. No other program can take its port meanwhile. */
export function stopListening(fd: number): void {
  setOption(fd, "reuseAddress", 0);
  // Linux marks a socket that does not listen as shut down, and every connection that it accepts
  // later would inherit the mark, and end at its client's first pause.
  if (isListening(fd)) libc().shutdown(fd, SHUT_RD);
}

/** Undoes `stopListening`. Returns false if the kernel refuses. */
export function listenAgain(fd: number): boolean {
  setOption(fd, "reuseAddress", 1);
  return libc().listen(fd, BACKLOG) === 0;
}

const F_DUPFD_CLOEXEC = 1030;

export const copySocket = (fd: number): number =>
  checkSyscall(libc().fcntl(fd, F_DUPFD_CLOEXEC, 0), "fcntl");

/** Accepted connections inherit these options. */
function prepareTcp(fd: number): void {
  setOption(fd, "reuseAddress", 1);
  setOption(fd, "noDelay", 1);
  setOption(fd, "urgentInline", 1);
  // A client that vanishes must not keep its connection for ever.
  setOption(fd, "keepAlive", 1);
  setOption(fd, "keepIdle", 300);
  setOption(fd, "keepInterval", 30);
}

function prepareUdp(fd: number, address: Uint8Array): void {
  // A reply must come from the address that the client sent to.
  setOption(fd, isIPv4(address) ? "packetInfo" : "ipv6PacketInfo", 1);
  // Routers may then fragment a reply for a pod with a smaller MTU.
  setOption(fd, "mtuDiscovery", 0);
}

/**
 * Listens in the calling thread's network namespace.
 * @param options.isDualStack whether a socket on :: also accepts IPv4
 * @throws SystemError with a code such as EADDRINUSE
 */
export function listen(
  frontend: Pick<Frontend, "protocol" | "ip" | "port" | "netns" | "followsBackends">,
  { isDualStack = false } = {},
): number {
  const address = sockaddrOf(frontend);
  const fd = checkSyscall(socketFor(address, frontend.protocol), "socket");
  try {
    if (!isIPv4(address)) setOption(fd, "ipv6Only", isDualStack ? 0 : 1);
    if (frontend.netns) setOption(fd, "freeBind", 1);
    if (frontend.protocol === "tcp") prepareTcp(fd);
    else prepareUdp(fd, address);
    checkSyscall(libc().bind(fd, ptr(address), address.length), "bind");
    if (frontend.protocol === "tcp") checkSyscall(libc().listen(fd, BACKLOG), "listen");
    if (frontend.protocol === "tcp" && frontend.followsBackends) stopListening(fd);
    return fd;
  } catch (error) {
    closeDescriptor(fd);
    throw error;
  }
}
