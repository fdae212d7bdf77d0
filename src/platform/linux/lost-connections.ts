// Closes connections whose local address was removed, for example by a new DHCP lease. TCP would take 15 minutes to time them out.
import { readdirSync, readlinkSync } from "node:fs";
import { BlockList } from "node:net";
import { networkInterfaces } from "node:os";
import { libc, ptr } from "../ffi.ts";

const AF_INET = 2;
const AF_INET6 = 10;
const SHUT_RDWR = 2;

/** The socket's local IP; undefined if it is not a connected IP socket. */
function localAddress(fd: number): string | undefined {
  const [address, length] = [Buffer.alloc(128), Uint32Array.of(128)];
  if (libc().getpeername(fd, ptr(address), ptr(length)) !== 0) return undefined;
  length[0] = 128;
  if (libc().getsockname(fd, ptr(address), ptr(length)) !== 0) return undefined;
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
        // The descriptor was closed in the meantime, as readdir's own always is.
        if ((error as NodeJS.ErrnoException).code === "ENOENT") return false;
        throw error;
      }
    });
}

/** Shuts down this process's connections whose local address is gone, and returns their number. */
export function endLostConnections(): number {
  const own = new BlockList();
  own.addSubnet("127.0.0.0", 8, "ipv4");
  for (const { address, family } of Object.values(networkInterfaces()).flatMap((list) => list ?? []))
    own.addAddress(address, family === "IPv6" ? "ipv6" : "ipv4");
  const lost = sockets().filter((fd) => {
    const address = localAddress(fd);
    return address !== undefined && !own.check(address, address.includes(":") ? "ipv6" : "ipv4");
  });
  for (const fd of lost) libc().shutdown(fd, SHUT_RDWR);
  return lost.length;
}
