// Lists listening TCP sockets with sock_diag(7). Unlike a read of /proc/net/tcp, it does not walk the
// table of all connections, so it is cheap enough to poll.
import { Netlink } from "./netlink.ts";

const NETLINK_SOCK_DIAG = 4;
const SOCK_DIAG_BY_FAMILY = 20;
const IPPROTO_TCP = 6;
const TCP_LISTEN = 10;
const AF_INET = 2;
const AF_INET6 = 10;

export interface ListeningSocket {
  /** 4 or 16 bytes, in hexadecimal. */
  address: string;
  port: number;
  inode: number;
}

let netlink: Netlink | undefined;

/** They are those of the network namespace in which the process first called this. */
export function listeningSockets(): ListeningSocket[] {
  netlink ??= new Netlink(NETLINK_SOCK_DIAG);
  const found: ListeningSocket[] = [];
  for (const family of [AF_INET, AF_INET6]) {
    // struct inet_diag_req_v2, which is answered with a struct inet_diag_msg for each socket.
    const request = Buffer.alloc(56);
    request.set([family, IPPROTO_TCP]);
    request.writeUInt32LE(1 << TCP_LISTEN, 4);
    netlink.dump({ type: SOCK_DIAG_BY_FAMILY, flags: 0, body: request }, ({ body }) => {
      const address = body.toString("hex", 8, family === AF_INET ? 12 : 24);
      found.push({ address, port: body.readUInt16BE(4), inode: body.readUInt32LE(68) });
    });
  }
  return found;
}
