// System calls on the descriptors of plain TCP sockets, which spare a proxy the copies of large
// bodies. None of them reports a socket's error: it moves nothing, and the runtime's next read or
// write finds the connection closed.
import { libc, ptr, readDescriptor } from "../../platform/ffi.ts";
import type { Socket } from "../../platform/runtime/model/sockets.ts";
import { isLinux } from "../../platform/system.ts";
import type { RawSocket } from "../http1/raw.ts";
import type { Output } from "../model/output.ts";

const O_NONBLOCK = 0o4000;
const O_CLOEXEC = 0o2000000;
const F_SETPIPE_SZ = 1031;
const SPLICE_F_NONBLOCK = 2;
const PIPE_SIZE = 256 * 1024;
/** After this many bytes in one call, other connections get their turn. */
const MAX_SPLICED = 4 * 1024 * 1024;
const empty = new Uint8Array(0);

const iovecs = new BigUint64Array(4);

function writeTogether(fd: number, output: Output, data: Uint8Array): number {
  iovecs[0] = BigInt(ptr(output.bytes, output.start));
  iovecs[1] = BigInt(output.length);
  iovecs[2] = BigInt(ptr(data));
  iovecs[3] = BigInt(data.length);
  return Math.max(0, libc().writev(fd, ptr(iovecs), 2));
}

/** Returns undefined if the socket's descriptor cannot be used between the runtime's own calls. */
export function rawSocketOf(plainSocket: Socket<unknown>): RawSocket | undefined {
  if (!isLinux || plainSocket.isBuffered) return undefined;
  return {
    get fd() {
      return plainSocket.fd;
    },
    write: (output, data) => writeTogether(plainSocket.fd, output, data),
  };
}

/** All connections share one pipe, which is empty between two calls of `splice`. */
let pipe: Int32Array | undefined;

function openPipe(): Int32Array | undefined {
  const fds = new Int32Array(2);
  if (libc().pipe2(ptr(fds), O_NONBLOCK | O_CLOEXEC) !== 0) return undefined;
  libc().fcntl(fds[1]!, F_SETPIPE_SZ, PIPE_SIZE);
  return fds;
}

export interface Spliced {
  /** The bytes that were taken from the source, including `unsent`. */
  readonly taken: number;
  /** The last of them, for which the destination had no room. */
  readonly unsent: Uint8Array;
}

/** Moves up to `limit` bytes between two sockets inside the kernel, until either would block. */
export function splice(from: number, to: number, limit: number): Spliced {
  pipe ??= openPipe();
  if (!pipe) return { taken: 0, unsent: empty };
  const most = Math.min(limit, MAX_SPLICED);
  let taken = 0;
  while (taken < most) {
    const count = libc().splice(from, null, pipe[1]!, null, most - taken, SPLICE_F_NONBLOCK);
    if (count <= 0) break;
    taken += count;
    const sent = Math.max(0, libc().splice(pipe[0]!, null, to, null, count, SPLICE_F_NONBLOCK));
    if (sent === count) continue;
    const unsent = Buffer.allocUnsafeSlow(count - sent);
    for (let at = 0; at < unsent.length;) at += readDescriptor(pipe[0]!, unsent.subarray(at));
    return { taken, unsent };
  }
  return { taken, unsent: empty };
}
