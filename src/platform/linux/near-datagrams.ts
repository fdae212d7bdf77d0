// UDP between hosts on the same link: datagrams leave with all of their hops, and
// those that a router has passed on are dropped (RFC 5082).
import { check, libc, ptr } from "../ffi.ts";
import { bindUdp, type HostPort, type UdpHandler, type UdpSocket } from "../sockets.ts";
import { answerWithAllHops } from "./tcp-peers.ts";

const SOL_SOCKET = 1;
const SO_ATTACH_FILTER = 26;
/** Where a socket's filter finds the header of IP: SKF_NET_OFF, as an unsigned number. */
const IP_HEADER = 0x1_0000_0000 - 0x10_0000;
const at = { version: IP_HEADER, ttl: IP_HEADER + 8, hopLimit: IP_HEADER + 7 } as const;
const MOST_HOPS = 255;

/** Instructions of classic BPF: code, steps to skip if true and if false, operand. */
const Bpf = { loadByte: 0x30, and: 0x54, jumpIfEqual: 0x15, return: 0x06 } as const;
const nearOnly: readonly (readonly [code: number, ifTrue: number, ifFalse: number, operand: number])[] = [
  [Bpf.loadByte, 0, 0, at.version],
  [Bpf.and, 0, 0, 0xf0],
  [Bpf.jumpIfEqual, 0, 2, 0x40],
  [Bpf.loadByte, 0, 0, at.ttl],
  [Bpf.jumpIfEqual, 2, 3, MOST_HOPS],
  [Bpf.loadByte, 0, 0, at.hopLimit],
  [Bpf.jumpIfEqual, 0, 1, MOST_HOPS],
  [Bpf.return, 0, 0, 0xffff],
  [Bpf.return, 0, 0, 0],
];

/** A struct sock_filter has 8 bytes. */
function filterProgram(): Buffer {
  const program = Buffer.alloc(nearOnly.length * 8);
  nearOnly.forEach(([code, ifTrue, ifFalse, operand], i) => {
    program.writeUInt16LE(code, i * 8);
    program.set([ifTrue, ifFalse], i * 8 + 2);
    program.writeUInt32LE(operand, i * 8 + 4);
  });
  return program;
}

/** Binds a socket that sends to hosts on the same link, and takes datagrams from them alone. */
export async function bindNearUdp(at: HostPort, handler: UdpHandler): Promise<UdpSocket> {
  const socket = await bindUdp(at, handler);
  const { fd } = socket as UdpSocket & { fd: number };
  const program = filterProgram();
  // struct sock_fprog
  const reference = Buffer.alloc(16);
  reference.writeUInt16LE(nearOnly.length, 0);
  reference.writeBigUInt64LE(BigInt(ptr(program)), 8);
  try {
    check(libc().setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, ptr(reference), reference.length), "SO_ATTACH_FILTER");
    answerWithAllHops({ fd }, at.host.includes(":") ? 16 : 4);
    return socket;
  } catch (error) {
    socket.close();
    throw error;
  }
}
