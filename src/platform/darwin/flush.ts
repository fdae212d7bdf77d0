import { DarwinErrno, darwinErrno, libSystem } from "./lib-system.ts";

const F_FULLFSYNC = 51;

const unsupported: readonly number[] = [DarwinErrno.ENOTSUP, DarwinErrno.EOPNOTSUPP, DarwinErrno.ENOTTY, DarwinErrno.EINVAL];

/**
 * Has the drive that holds a file write its cache to permanent storage (fcntl(2)), which takes milliseconds.
 * Does nothing on a file system that cannot, such as SMB. Throws EIO if it fails.
 */
export function flushDrive(fd: number): void {
  if (libSystem().fcntl(fd, F_FULLFSYNC) !== -1) return;
  const errno = darwinErrno();
  if (!unsupported.includes(errno)) throw Object.assign(new Error(`EIO: fcntl F_FULLFSYNC failed with errno ${errno}`), { code: "EIO" });
}
