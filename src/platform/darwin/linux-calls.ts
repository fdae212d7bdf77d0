// Emulates on macOS the Linux libc functions that the control plane calls. Callers pass Linux
// constants and get Linux errno values.
import type { Pointer } from "../runtime/model/native.ts";
import { flushDrive } from "./flush.ts";
import { DarwinErrno, darwinErrno, libSystem } from "./lib-system.ts";

const ENOSYS = 38;
const ENOTSUP = 95;
/**
 * Maps macOS errno values to Linux's. The numbers up to 34 are the same on both systems, except
 * EAGAIN.
 */
const linuxErrnos = new Map<number, number>([
  [DarwinErrno.EAGAIN, 11],
  [DarwinErrno.ENOTSUP, ENOTSUP],
  [DarwinErrno.EOPNOTSUPP, ENOTSUP],
  [DarwinErrno.ENOSYS, ENOSYS],
]);

/** Unlike on Linux, this clock advances during sleep (clock_gettime(3)). */
const CLOCK_MONOTONIC = 6;
const AT_FDCWD = -2;
const AT_SYMLINK_NOFOLLOW = 0x20;

let lastErrno = 0;

/** The Linux errno of the last emulated call that failed. */
export const emulatedErrno = (): number => lastErrno;

function fail(errno: number): number {
  lastErrno = errno;
  return -1;
}

function withLinuxErrno(result: number): number {
  if (result !== -1) return result;
  const errno = darwinErrno();
  return fail(linuxErrnos.get(errno) ?? errno);
}

const calls = {
  dup: (fd: number) => withLinuxErrno(libSystem().dup(fd)),
  dup2: (from: number, to: number) => withLinuxErrno(libSystem().dup2(from, to)),
  flock: (fd: number, operation: number) => withLinuxErrno(libSystem().flock(fd, operation)),
  // The clock argument is ignored, because callers only request CLOCK_BOOTTIME.
  clock_gettime: (_clock: number, time: Pointer) =>
    withLinuxErrno(libSystem().clock_gettime(CLOCK_MONOTONIC, time)),
  // The dirfd and flags arguments are ignored, because callers always pass AT_FDCWD and
  // AT_SYMLINK_NOFOLLOW.
  utimensat: (_dir: number, path: Pointer, times: Pointer) =>
    withLinuxErrno(libSystem().utimensat(AT_FDCWD, path, times, AT_SYMLINK_NOFOLLOW)),
  syncfs(fd: number) {
    libSystem().sync();
    flushDrive(fd);
    return 0;
  },
  // Extended attributes matter only for container files, and no containers run on macOS.
  llistxattr: () => fail(ENOTSUP),
  // These two return an errno instead of -1.
  posix_fadvise: () => ENOSYS,
  posix_fallocate: () => ENOSYS,
};

/**
 * Returns an implementation of each named libc function. Functions that are not emulated fail with
 * ENOSYS.
 */
export const emulatedLibc = (names: readonly string[]): object => ({
  ...Object.fromEntries(names.map((name) => [name, () => fail(ENOSYS)])),
  ...calls,
});
