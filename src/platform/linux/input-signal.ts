// Waits for input on sockets without reading it, and without a thread, through SIGIO.
import { checkSyscall, libc, ptr } from "../ffi.ts";

const F_GETFL = 3;
const F_SETFL = 4;
const F_SETOWN = 8;
const O_ASYNC = 0o20000;
const POLLIN = 1;

function setSignaling(fd: number, isOn: boolean): void {
  const flags = checkSyscall(libc().fcntl(fd, F_GETFL, 0), "fcntl");
  checkSyscall(libc().fcntl(fd, F_SETFL, isOn ? flags | O_ASYNC : flags & ~O_ASYNC), "fcntl");
}

function hasInput(fd: number): boolean {
  const pollFd = Int32Array.of(fd, POLLIN);
  return libc().poll(ptr(pollFd), 1n, 0) > 0;
}

export class InputSignal {
  readonly #onInput: () => void;

  /** @param onInput called when a watched socket has a datagram or a client, and perhaps later */
  constructor(onInput: () => void) {
    this.#onInput = onInput;
    // It is never removed, because a signal that is still on its way would end the process.
    process.on("SIGIO", onInput);
  }

  watch(fd: number): void {
    checkSyscall(libc().fcntl(fd, F_SETOWN, process.pid), "fcntl");
    setSignaling(fd, true);
    if (hasInput(fd)) queueMicrotask(this.#onInput);
  }

  unwatch(fd: number): void {
    setSignaling(fd, false);
  }
}
