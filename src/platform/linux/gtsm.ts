// Single-hop UDP with the Generalized TTL Security Mechanism (RFC 5082): datagrams are sent with a
// TTL of 255, and dropped if they arrive with less.
import { checkSyscall, libc, ptr } from "../ffi.ts";
import { bindUdp, type HostPort, type UdpHandler, type UdpSocket } from "../sockets.ts";
import { sendWithMaxTtl } from "./tcp-peers.ts";

const SOL_SOCKET = 1;
const SO_ATTACH_FILTER = 26;
/** SKF_NET_OFF as an unsigned number: the offset of the IP header in a socket filter. */
const IP_HEADER = 0x1_0000_0000 - 0x10_0000;
const offsets = { version: IP_HEADER, ttl: IP_HEADER + 8, hopLimit: IP_HEADER + 7 } as const;
const MAX_TTL = 255;

/** Classic BPF opcodes. */
const Bpf = { loadByte: 0x30, and: 0x54, jumpIfEqual: 0x15, return: 0x06 } as const;
const ttlFilter: readonly (readonly [
  code: number,
  ifTrue: number,
  ifFalse: number,
  operand: number,
])[] = [
  [Bpf.loadByte, 0, 0, offsets.version],
  [Bpf.and, 0, 0, 0xf0],
  [Bpf.jumpIfEqual, 0, 2, 0x40],
  [Bpf.loadByte, 0, 0, offsets.ttl],
  [Bpf.jumpIfEqual, 2, 3, MAX_TTL],
  [Bpf.loadByte, 0, 0, offsets.hopLimit],
  [Bpf.jumpIfEqual, 0, 1, MAX_TTL],
  [Bpf.return, 0, 0, 0xffff],
  [Bpf.return, 0, 0, 0],
];

/** A struct sock_filter has 8 bytes. */
function filterProgram(): Buffer {
  const program = Buffer.alloc(ttlFilter.length * 8);
  ttlFilter.forEach(([code, ifTrue, ifFalse, operand], i) => {
    program.writeUInt16LE(code, i * 8);
    program.set([ifTrue, ifFalse], i * 8 + 2);
    program.writeUInt32LE(operand, i * 8 + 4);
  });
  return program;
}

/** Binds a socket that accepts datagrams only from hosts on the same link. */
export async function bindGtsmUdp(at: HostPort, handler: UdpHandler): Promise<UdpSocket> {
  const socket = await bindUdp(at, handler);
  const { fd } = socket;
  const program = filterProgram();
  // struct sock_fprog
  const fprog = Buffer.alloc(16);
  fprog.writeUInt16LE(ttlFilter.length, 0);
  fprog.writeBigUInt64LE(BigInt(ptr(program)), 8);
  try {
    checkSyscall(
      libc().setsockopt(fd, SOL_SOCKET, SO_ATTACH_FILTER, ptr(fprog), fprog.length),
      "SO_ATTACH_FILTER",
    );
    sendWithMaxTtl({ fd }, at.host.includes(":") ? 16 : 4);
    return socket;
  } catch (error) {
    socket.close();
    throw error;
  }
}
