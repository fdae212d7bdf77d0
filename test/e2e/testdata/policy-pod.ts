// Runs in the pods of policies.test.ts. It serves TCP, UDP and SCTP ports, and probes other pods on request. Requests
// come on a socket in a host directory, which no policy can block.
import { CString, dlopen, FFIType, ptr } from "bun:ffi";
import { read, rmSync } from "node:fs";

export interface Target {
  ip: string;
  protocol: "TCP" | "UDP" | "SCTP";
  port: number;
}

const PORTS = [80, 81];

/** A request on the socket. */
export interface Asked {
  targets: readonly Target[];
  /** Milliseconds after which there is no answer. */
  patience: number;
}

const within = (patience: number, answer: Promise<boolean>) => Promise.race([answer, Bun.sleep(patience).then(() => false)]);

// The test's kernel may have no SCTP, whose packets pass policies all the same: a
// raw socket sends and answers the first two of a connection (RFC 9260).
const { symbols: libc } = dlopen("libc.so.6", {
  socket: { args: [FFIType.i32, FFIType.i32, FFIType.i32], returns: FFIType.i32 },
  sendto: { args: [FFIType.i32, FFIType.ptr, FFIType.u64, FFIType.i32, FFIType.ptr, FFIType.u32], returns: FFIType.i64 },
  strerror: { args: [FFIType.i32], returns: FFIType.ptr },
});
const [INIT, INIT_ACK] = [1, 2];
const raw = libc.socket(2, 3, 132);
if (raw < 0) throw new Error(`no raw socket: ${new CString(libc.strerror(1)!)}`);

function crc32c(bytes: Uint8Array): number {
  let crc = ~0;
  for (const byte of bytes) {
    crc ^= byte;
    for (let i = 0; i < 8; i++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  }
  return ~crc >>> 0;
}

function sendChunk(ip: string, from: number, to: number, tag: number, chunk: number): void {
  const packet = Buffer.alloc(32);
  packet.writeUInt16BE(from, 0);
  packet.writeUInt16BE(to, 2);
  packet.writeUInt32BE(tag, 4);
  packet.writeUInt8(chunk, 12);
  packet.writeUInt16BE(20, 14);
  // Initiate tag, window, streams out and in, first number.
  for (const [value, at] of [
    [from, 16],
    [65_536, 20],
    [1, 28],
  ] as const)
    packet.writeUInt32BE(value, at);
  packet.writeUInt16BE(1, 24);
  packet.writeUInt16BE(1, 26);
  packet.writeUInt32LE(crc32c(packet), 8);
  const address = Buffer.alloc(16);
  address.writeUInt16LE(2, 0);
  address.set(ip.split(".").map(Number), 4);
  libc.sendto(raw, ptr(packet), packet.length, 0, ptr(address), address.length);
}

/** The pending probes, by source port. */
const waiting = new Map<number, () => void>();
const received = Buffer.alloc(2048);
function listen(): void {
  read(raw, received, 0, received.length, null, (error, length) => {
    // What a network refuses comes back here, too.
    if (error) return listen();
    const ip = received.subarray(12, 16).join(".");
    const sctp = received.subarray((received[0]! & 15) * 4, length);
    const [from, to, chunk] = [sctp.readUInt16BE(0), sctp.readUInt16BE(2), sctp[12]];
    if (chunk === INIT && PORTS.includes(to)) sendChunk(ip, to, from, sctp.readUInt32BE(16), INIT_ACK);
    if (chunk === INIT_ACK) waiting.get(to)?.();
    listen();
  });
}
listen();

let nextPort = 20_000;
const attempts = {
  TCP: ({ ip, port }: Target, patience: number) => {
    const connected = Promise.withResolvers<boolean>();
    const open = (socket: Bun.Socket) => {
      socket.end();
      connected.resolve(true);
    };
    const connectError = () => connected.resolve(false);
    Bun.connect({ hostname: ip, port, socket: { open, data() {}, connectError } }).catch(connectError);
    return within(patience, connected.promise);
  },
  UDP: async ({ ip, port }: Target, patience: number) => {
    const answered = Promise.withResolvers<boolean>();
    // A refusal comes back as an error of the socket.
    const socket = await Bun.udpSocket({ socket: { data: () => answered.resolve(true), error: () => answered.resolve(false) } });
    socket.send("?", port, ip);
    return within(patience, answered.promise).finally(() => socket.close());
  },
  SCTP: ({ ip, port }: Target, patience: number) => {
    const own = nextPort++;
    return within(
      patience,
      new Promise<boolean>((resolve) => {
        waiting.set(own, () => resolve(true));
        sendChunk(ip, own, port, 0, INIT);
      }),
    ).finally(() => waiting.delete(own));
  },
};

for (const port of PORTS) {
  Bun.listen({ hostname: "0.0.0.0", port, socket: { data() {} } });
  await Bun.udpSocket({ port, hostname: "0.0.0.0", socket: { data: (socket, _, from, ip) => void socket.send("!", from, ip), error() {} } });
}
const unix = `/asked/${process.env.NAME}.sock`;
rmSync(unix, { force: true });
Bun.serve({
  unix,
  async fetch(request) {
    const { targets, patience } = (await request.json()) as Asked;
    return Response.json(await Promise.all(targets.map((t) => attempts[t.protocol](t, patience))));
  },
});
console.log("ready");
