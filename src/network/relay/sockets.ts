// The relay's sockets, as raw descriptors that do not block.
import { bytesOf, parseAddress } from "../../api/rules/ip.ts";
import { checkSyscall, closeDescriptor, libc, ptr } from "../../platform/ffi.ts";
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
  linger: [1, 13],
  packetInfo: [0, 8],
  mtuDiscovery: [0, 10],
  freeBind: [0, 15],
  noDelay: [6, 1],
  keepIdle: [6, 4],
  keepInterval: [6, 5],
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

/** The 4 or 16 bytes of a sockaddr's IP address. */
export const ipOf = (sockaddr: Uint8Array): Uint8Array =>
  isIPv4(sockaddr) ? sockaddr.subarray(4, 8) : sockaddr.subarray(8, 24);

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

/** The port that a socket is bound to. */
export function portOf(fd: number): number {
  const address = Buffer.alloc(SOCKADDR_SIZE);
  const length = Uint32Array.of(SOCKADDR_SIZE);
  checkSyscall(libc().getsockname(fd, ptr(address), ptr(length)), "getsockname");
  return address.readUInt16BE(2);
}

const F_DUPFD_CLOEXEC = 1030;

export const copySocket = (fd: number): number =>
  checkSyscall(libc().fcntl(fd, F_DUPFD_CLOEXEC, 0), "fcntl");

/** Accepted connections inherit these options. */
function prepareTcp(fd: number): void {
  setOption(fd, "reuseAddress", 1);
  setOption(fd, "noDelay", 1);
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
  frontend: Pick<Frontend, "protocol" | "ip" | "port" | "netns">,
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
    return fd;
  } catch (error) {
    closeDescriptor(fd);
    throw error;
  }
}
