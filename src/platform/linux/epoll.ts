// Waits for many descriptors in one thread, with epoll(7).
import { checkSyscall, closeDescriptor, libc, ptr } from "../ffi.ts";

export const EPOLLIN = 0x1;
export const EPOLLOUT = 0x4;
export const EPOLLERR = 0x8;
export const EPOLLHUP = 0x10;
/** Without other events, reports errors and hangups once, instead of in every wait. */
export const EPOLLET = 1 << 31;

const EPOLL_CLOEXEC = 0o2000000;
const EPOLL_CTL_ADD = 1;
const EPOLL_CTL_DEL = 2;
const EPOLL_CTL_MOD = 3;
const MAX_EVENTS = 256;
/** The size of struct epoll_event and the offset of its data, in words. Only x86-64 packs it. */
const WORDS = process.arch === "x64" ? 3 : 4;
const DATA = WORDS - 2;

export interface Watcher {
  /** @param events the bits that are set, such as EPOLLIN */
  onEvents(events: number): void;
}

export class Epoll {
  readonly #fd = checkSyscall(libc().epoll_create1(EPOLL_CLOEXEC), "epoll_create1");
  readonly #request = new Int32Array(WORDS);
  readonly #ready = new Int32Array(MAX_EVENTS * WORDS);
  /** By descriptor. */
  readonly #watchers: (Watcher | undefined)[] = [];
  /**
   * By descriptor. A watcher may close a descriptor whose event is later in the same batch, and the
   * number may be in use again by then.
   */
  readonly #serials: number[] = [];

  /** Returns false if the kernel refuses, as it does without memory. */
  add(fd: number, events: number, watcher: Watcher): boolean {
    while (this.#watchers.length <= fd) {
      this.#watchers.push(undefined);
      this.#serials.push(0);
    }
    this.#watchers[fd] = watcher;
    this.#serials[fd] = (this.#serials[fd]! + 1) | 0;
    return this.#control(EPOLL_CTL_ADD, fd, events);
  }

  modify(fd: number, events: number): void {
    this.#control(EPOLL_CTL_MOD, fd, events);
  }

  /** Stops watching a descriptor that stays open. */
  remove(fd: number): void {
    this.#control(EPOLL_CTL_DEL, fd, 0);
    this.#watchers[fd] = undefined;
  }

  /** Closes a descriptor, which need not be watched. */
  close(fd: number): void {
    if (fd < this.#watchers.length) this.#watchers[fd] = undefined;
    closeDescriptor(fd);
  }

  /**
   * Blocks until a descriptor is ready, and calls the watchers of all that are.
   * @param timeout in milliseconds; -1 for none
   */
  dispatch(timeout: number): void {
    const ready = this.#ready;
    const count = libc().epoll_wait(this.#fd, ptr(ready), MAX_EVENTS, timeout);
    for (let at = 0; at < count * WORDS; at += WORDS) {
      const fd = ready[at + DATA]!;
      if (this.#serials[fd] === ready[at + DATA + 1]) this.#watchers[fd]?.onEvents(ready[at]!);
    }
  }

  [Symbol.dispose](): void {
    closeDescriptor(this.#fd);
  }

  #control(operation: number, fd: number, events: number): boolean {
    const request = this.#request;
    request[0] = events;
    request[DATA] = fd;
    request[DATA + 1] = this.#serials[fd]!;
    return libc().epoll_ctl(this.#fd, operation, fd, ptr(request)) === 0;
  }
}
