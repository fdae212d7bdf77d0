import { DarwinErrno, darwinErrno, libSystem } from "./lib-system.ts";

const F_FULLFSYNC = 51;

const unsupported: readonly number[] = [
  DarwinErrno.ENOTSUP,
  DarwinErrno.EOPNOTSUPP,
  DarwinErrno.ENOTTY,
  DarwinErrno.EINVAL,
];

/**
 * Flushes the drive's write cache with F_FULLFSYNC, which takes milliseconds. Does nothing on a
 * file system without support, such as SMB. Throws EIO if it fails.
 */
export function flushDrive(fd: number): void {
  if (libSystem().fcntl(fd, F_FULLFSYNC) !== -1) return;
  const errno = darwinErrno();
  if (!unsupported.includes(errno))
    throw Object.assign(new Error(`EIO: fcntl F_FULLFSYNC failed with errno ${errno}`), {
      code: "EIO",
    });
}
