// A bounded pool of pipes, through which splice(2) moves bytes between sockets without a copy.
import { closeDescriptor, libc, ptr } from "../../platform/ffi.ts";
import { DESCRIPTOR_FLAGS } from "./sockets.ts";

const F_SETPIPE_SZ = 1031;
/** The bytes that a pipe holds, if the kernel allows that many. */
export const PIPE_SIZE = 256 << 10;
/** Together they stay well below the 64 MiB of pipes that Linux grants an ordinary user. */
export const MAX_PIPES = (16 << 20) / PIPE_SIZE;

export interface Pipe {
  readonly readFd: number;
  readonly writeFd: number;
}

export class PipePool {
  readonly #idle: Pipe[] = [];
  #unopened: number;

  constructor(limit: number) {
    this.#unopened = limit;
  }

  /** Returns an empty pipe, or undefined if there is none to be had. */
  take(): Pipe | undefined {
    return this.#idle.pop() ?? this.#open();
  }

  /** Takes back an empty pipe. */
  release(pipe: Pipe): void {
    this.#idle.push(pipe);
  }

  /** Takes back a pipe that still has bytes in it. */
  discard(pipe: Pipe): void {
    closeDescriptor(pipe.readFd);
    closeDescriptor(pipe.writeFd);
    this.#unopened++;
  }

  /** Closes the idle pipes, and opens no more. */
  close(): void {
    for (const pipe of this.#idle.splice(0)) this.discard(pipe);
    this.#unopened = Number.NEGATIVE_INFINITY;
  }

  #open(): Pipe | undefined {
    if (this.#unopened <= 0) return undefined;
    const fds = new Int32Array(2);
    if (libc().pipe2(ptr(fds), DESCRIPTOR_FLAGS) !== 0) return undefined;
    this.#unopened--;
    libc().fcntl(fds[1]!, F_SETPIPE_SZ, PIPE_SIZE);
    return { readFd: fds[0]!, writeFd: fds[1]! };
  }
}
