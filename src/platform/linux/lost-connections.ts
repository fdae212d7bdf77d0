// Closes connections whose local address was removed, for example by a new DHCP lease. TCP would
// take 15 minutes to time them out.
import { readdirSync, readlinkSync } from "node:fs";
import { BlockList } from "node:net";
import { networkInterfaces } from "node:os";
import { libc, ptr } from "../ffi.ts";

const AF_INET = 2;
const AF_INET6 = 10;
const SHUT_RDWR = 2;

/**
 * Returns a socket's local or peer address. Undefined if the call fails, as for an unconnected
 * socket, or it is not an IP socket.
 */
function socketAddressOf(
  fd: number,
  call: "getsockname" | "getpeername",
): { ip: string; port: number } | undefined {
  const [address, length] = [Buffer.alloc(128), Uint32Array.of(128)];
  const ip = libc()[call](fd, ptr(address), ptr(length)) === 0 ? ipOf(address) : undefined;
  return ip === undefined ? undefined : { ip, port: address.readUInt16BE(2) };
}

const familyOf = (ip: string): "ipv4" | "ipv6" => (ip.includes(":") ? "ipv6" : "ipv4");

function ipOf(address: Buffer): string | undefined {
  const family = address.readUInt16LE(0);
  if (family === AF_INET) return address.subarray(4, 8).join(".");
  if (family !== AF_INET6) return undefined;
  const ip = address.subarray(8, 24);
  const isMapped = ip.readBigUInt64BE(0) === 0n && ip.readUInt32BE(8) === 0xffff;
  return isMapped ? ip.subarray(12).join(".") : ip.toString("hex").replace(/(.{4})(?=.)/g, "$1:");
}

function sockets(): number[] {
  return readdirSync("/proc/self/fd")
    .map(Number)
    .filter((fd) => {
      try {
        return readlinkSync(`/proc/self/fd/${fd}`).startsWith("socket:");
      } catch (error) {
        // The descriptor was closed after it was listed. This always happens to the descriptor that
        // readdir itself used.
        if ((error as NodeJS.ErrnoException).code === "ENOENT") return false;
        throw error;
      }
    });
}

/** Shuts down this process's connections whose local address is gone, and returns their number. */
export function closeLostConnections(): number {
  const localAddresses = new BlockList();
  localAddresses.addSubnet("127.0.0.0", 8, "ipv4");
  for (const { address, family } of Object.values(networkInterfaces()).flatMap(
    (list) => list ?? [],
  ))
    localAddresses.addAddress(address, family === "IPv6" ? "ipv6" : "ipv4");
  const lost = sockets().filter((fd) => {
    const local = socketAddressOf(fd, "getpeername") && socketAddressOf(fd, "getsockname");
    return local !== undefined && !localAddresses.check(local.ip, familyOf(local.ip));
  });
  for (const fd of lost) libc().shutdown(fd, SHUT_RDWR);
  return lost.length;
}

/**
 * Shuts down this process's connections to a server. They are half-open after the server loses
 * power, for example.
 */
export function closeConnectionsTo(ips: readonly string[], port: number): void {
  const server = new BlockList();
  for (const ip of ips) server.addAddress(ip, familyOf(ip));
  for (const fd of sockets()) {
    const peer = socketAddressOf(fd, "getpeername");
    if (peer?.port === port && server.check(peer.ip, familyOf(peer.ip)))
      libc().shutdown(fd, SHUT_RDWR);
  }
}
