// What lets a proxy pass a large body between two connections without TLS, past their buffers.
import type { Output } from "../model/output.ts";

export interface RawSocket {
  /** Read it before each use: it is invalid once the socket has closed. */
  readonly fd: number;
  /** Writes `output` and then `data`, and returns the number of bytes written. */
  write(output: Output, data: Uint8Array): number;
}

/** The part of a body that is still in a socket, or for which a socket has been prepared. */
export interface RawBody {
  readonly fd: number;
  /** The bytes that may pass. They exclude the last one, which ends the body in the usual way. */
  readonly length: number;
}

/** An HTTP/1.1 exchange, at either end. */
export interface RawExchange {
  /** The rest of the peer's body, if its length is known and all bytes so far are consumed. */
  readonly rawInput: RawBody | undefined;
  /** The rest of our body, if its length is known and all bytes so far are written. */
  readonly rawOutput: RawBody | undefined;
  /**
   * Counts bytes that were read from `rawInput`. If `unconsumed` of them wait in a buffer, reading
   * pauses until `consume`.
   */
  readRaw(count: number, unconsumed: number): void;
  /**
   * Counts bytes that were written to `rawOutput`, and sends those that follow. Returns false if
   * some of them wait in a buffer: `drain` follows.
   */
  wroteRaw(count: number, rest: Uint8Array): boolean;
}

/** Less data is cheaper to copy to a connection's output than to write at once. */
const MIN_RAW_WRITE = 16 * 1024;

/** Writes `output`, and large data after it without a copy. Returns what is left of `data`. */
export function writeIfLarge(
  socket: RawSocket | undefined,
  connection: { readonly output: Output; progress: number },
  data: Uint8Array,
): Uint8Array {
  if (!socket || data.length < MIN_RAW_WRITE) return data;
  const { output } = connection;
  const written = socket.write(output, data);
  const ofOutput = Math.min(written, output.length);
  output.markWritten(ofOutput);
  connection.progress += written;
  return data.subarray(written - ofOutput);
}

/** @param remaining the bytes that a body of known length still lacks */
export const rawBody = (
  socket: RawSocket | undefined,
  remaining: number | undefined,
): RawBody | undefined =>
  socket && remaining ? { fd: socket.fd, length: remaining - 1 } : undefined;
