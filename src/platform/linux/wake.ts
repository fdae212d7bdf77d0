import { checkSyscall, closeDescriptor, libc, ptr } from "../ffi.ts";

const EFD_CLOEXEC = 0o2000000;

export class Waker {
  /** An eventfd, readable once `wake` was called. */
  readonly fd = checkSyscall(libc().eventfd(0, EFD_CLOEXEC), "eventfd");

  wake(): void {
    checkSyscall(libc().write(this.fd, ptr(BigUint64Array.of(1n)), 8), "write to an eventfd");
  }

  [Symbol.dispose](): void {
    closeDescriptor(this.fd);
  }
}
