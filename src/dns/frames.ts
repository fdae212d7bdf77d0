// Length-prefixed DNS messages on a stream (RFC 1035, section 4.2.2).
import type { TcpSocket } from "../platform/sockets.ts";
import { putU16 } from "./wire.ts";

export function withLengthPrefix(message: Uint8Array): Uint8Array {
  const out = new Uint8Array(message.length + 2);
  putU16(out, 0, message.length);
  out.set(message, 2);
  return out;
}

/** Writes what the socket accepts, and buffers the rest. */
export function flush(socket: TcpSocket<unknown>, unsent: Uint8Array[]): void {
  for (let first = unsent[0]; first; first = unsent[0]) {
    const sent = socket.write(first);
    if (sent < 0) return;
    if (sent < first.length) {
      unsent[0] = first.subarray(sent);
      return;
    }
    unsent.shift();
  }
}
