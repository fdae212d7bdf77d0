// The libc functions that the runtimes have no API for, bound on first use.
import { emulatedErrno, emulatedLibc } from "./darwin/linux-calls.ts";
import { type Functions, type Pointer, FfiType as T } from "./runtime/model/native.ts";
import { runtime } from "./runtime/runtime.ts";
import { isLinux } from "./system.ts";

export const { closeDescriptorInBackground, streamOf } = runtime;

/**
 * A ring that keeps the buffers most recently passed to `ptr` alive. It has more slots than any
 * libc call has arguments.
 */
const retained: unknown[] = new Array(8).fill(undefined);
let nextSlot = 0;

/**
 * Returns a buffer's address, and retains the buffer for the next FFI call.
 * An address does not keep its buffer alive, and neither does a variable that is not
 * read again, so a garbage collection could otherwise free the buffer while the other arguments are
 * evaluated.
 */
export const ptr = (buffer: NodeJS.TypedArray | DataView, offset = 0): Pointer => {
  retained[nextSlot] = buffer;
  nextSlot = (nextSlot + 1) % retained.length;
  return runtime.addressOf(buffer) + offset;
};

const signatures = {
  mount: { args: [T.ptr, T.ptr, T.ptr, T.u64, T.ptr], returns: T.i32 },
  umount2: { args: [T.ptr, T.i32], returns: T.i32 },
  unshare: { args: [T.i32], returns: T.i32 },
  quotactl: { args: [T.i32, T.ptr, T.i32, T.ptr], returns: T.i32 },
  setns: { args: [T.i32, T.i32], returns: T.i32 },
  dup: { args: [T.i32], returns: T.i32 },
  dup2: { args: [T.i32, T.i32], returns: T.i32 },
  setrlimit: { args: [T.i32, T.ptr], returns: T.i32 },
  flock: { args: [T.i32, T.i32], returns: T.i32 },
  posix_fadvise: { args: [T.i32, T.i64, T.i64, T.i32], returns: T.i32 },
  posix_fallocate: { args: [T.i32, T.i64, T.i64], returns: T.i32 },
  lseek: { args: [T.i32, T.i64, T.i32], returns: T.i64 },
  syncfs: { args: [T.i32], returns: T.i32 },
  sync_file_range: { args: [T.i32, T.i64, T.i64, T.u32], returns: T.i32 },
  sethostname: { args: [T.ptr, T.u64], returns: T.i32 },
  mknod: { args: [T.ptr, T.u32, T.u64], returns: T.i32 },
  mkfifo: { args: [T.ptr, T.u32], returns: T.i32 },
  lsetxattr: { args: [T.ptr, T.ptr, T.ptr, T.u64, T.i32], returns: T.i32 },
  setxattr: { args: [T.ptr, T.ptr, T.ptr, T.u64, T.i32], returns: T.i32 },
  lgetxattr: { args: [T.ptr, T.ptr, T.ptr, T.u64], returns: T.i64 },
  llistxattr: { args: [T.ptr, T.ptr, T.u64], returns: T.i64 },
  flistxattr: { args: [T.i32, T.ptr, T.u64], returns: T.i32 },
  futimens: { args: [T.i32, T.ptr], returns: T.i32 },
  utimensat: { args: [T.i32, T.ptr, T.ptr, T.i32], returns: T.i32 },
  socket: { args: [T.i32, T.i32, T.i32], returns: T.i32 },
  connect: { args: [T.i32, T.ptr, T.u32], returns: T.i32 },
  bind: { args: [T.i32, T.ptr, T.u32], returns: T.i32 },
  listen: { args: [T.i32, T.i32], returns: T.i32 },
  accept4: { args: [T.i32, T.ptr, T.ptr, T.i32], returns: T.i32 },
  send: { args: [T.i32, T.ptr, T.u32, T.i32], returns: T.i32 },
  recv: { args: [T.i32, T.ptr, T.u32, T.i32], returns: T.i32 },
  sendmsg: { args: [T.i32, T.ptr, T.i32], returns: T.i32 },
  recvmsg: { args: [T.i32, T.ptr, T.i32], returns: T.i32 },
  pipe2: { args: [T.ptr, T.i32], returns: T.i32 },
  fcntl: { args: [T.i32, T.i32, T.i32], returns: T.i32 },
  splice: { args: [T.i32, T.ptr, T.i32, T.ptr, T.u32, T.u32], returns: T.i32 },
  epoll_create1: { args: [T.i32], returns: T.i32 },
  epoll_ctl: { args: [T.i32, T.i32, T.i32, T.ptr], returns: T.i32 },
  epoll_wait: { args: [T.i32, T.ptr, T.i32, T.i32], returns: T.i32 },
  getrlimit: { args: [T.i32, T.ptr], returns: T.i32 },
  close: { args: [T.i32], returns: T.i32 },
  getsockname: { args: [T.i32, T.ptr, T.ptr], returns: T.i32 },
  getpeername: { args: [T.i32, T.ptr, T.ptr], returns: T.i32 },
  shutdown: { args: [T.i32, T.i32], returns: T.i32 },
  getsockopt: { args: [T.i32, T.i32, T.i32, T.ptr, T.ptr], returns: T.i32 },
  setsockopt: { args: [T.i32, T.i32, T.i32, T.ptr, T.u32], returns: T.i32 },
  sendmmsg: { args: [T.i32, T.ptr, T.u32, T.i32], returns: T.i32 },
  recvmmsg: { args: [T.i32, T.ptr, T.u32, T.i32, T.ptr], returns: T.i32 },
  // The ssize_t results fit in 32 bits, because the buffers do.
  read: { args: [T.i32, T.ptr, T.u64], returns: T.i32 },
  write: { args: [T.i32, T.ptr, T.u64], returns: T.i32 },
  writev: { args: [T.i32, T.ptr, T.i32], returns: T.i32 },
  memfd_create: { args: [T.ptr, T.u32], returns: T.i32 },
  eventfd: { args: [T.u32, T.i32], returns: T.i32 },
  poll: { args: [T.ptr, T.u64, T.i32], returns: T.i32 },
  sched_yield: { args: [], returns: T.i32 },
  usleep: { args: [T.u32], returns: T.i32 },
  clock_gettime: { args: [T.i32, T.ptr], returns: T.i32 },
  unsetenv: { args: [T.ptr], returns: T.i32 },
  localtime_r: { args: [T.ptr, T.ptr], returns: T.ptr },
  prctl: { args: [T.i32, T.u64, T.u64, T.u64, T.u64], returns: T.i32 },
  waitid: { args: [T.i32, T.u32, T.ptr, T.i32], returns: T.i32 },
  waitpid: { args: [T.i32, T.ptr, T.i32], returns: T.i32 },
  // For system calls that libc does not wrap. Unused trailing arguments are ignored.
  syscall: { args: [T.i64, T.i64, T.ptr, T.i64, T.ptr, T.i64], returns: T.i64 },
  ioctl: { args: [T.i32, T.u64, T.ptr], returns: T.i32 },
  __errno_location: { args: [], returns: T.ptr },
} as const;

type Libc = Functions<typeof signatures>;
let loaded: Libc | undefined;

/**
 * The bound functions; throws where no libc can be loaded. On macOS, most of them fail with ENOSYS.
 */
export function libc(): Libc {
  if (!isLinux) loaded ??= emulatedLibc(Object.keys(signatures)) as Libc;
  if (loaded) return loaded;
  const names = ["libc.so.6", `libc.musl-${process.arch === "arm64" ? "aarch64" : "x86_64"}.so.1`];
  let cause: unknown;
  for (const name of names) {
    try {
      loaded = runtime.dlopen(name, signatures);
      return loaded;
    } catch (error) {
      cause = error;
    }
  }
  throw new Error(`no libc found (tried ${names.join(", ")})`, { cause });
}

/** The Linux errno values that callers check. */
export const Errno = {
  EPERM: 1,
  ENOENT: 2,
  EINTR: 4,
  EIO: 5,
  ENXIO: 6,
  EAGAIN: 11,
  EACCES: 13,
  EBUSY: 16,
  EEXIST: 17,
  ENODEV: 19,
  EINVAL: 22,
  ENFILE: 23,
  EMFILE: 24,
  ENOSPC: 28,
  ENOSYS: 38,
  EBADFD: 77,
  EMSGSIZE: 90,
  EPROTONOSUPPORT: 93,
  ENOTSUP: 95,
  EAFNOSUPPORT: 97,
  EADDRINUSE: 98,
  EADDRNOTAVAIL: 99,
  ENETUNREACH: 101,
  EISCONN: 106,
  ETIMEDOUT: 110,
  ECONNREFUSED: 111,
  EHOSTUNREACH: 113,
  EALREADY: 114,
  EINPROGRESS: 115,
} as const;

const errnoNames = new Map<number, string>(Object.entries(Errno).map(([name, n]) => [n, name]));

/** A failed system call. `code` is the errno's name, as in Node's errors. */
export class SystemError extends Error {
  override name = "SystemError";
  readonly errno: number;
  readonly code: string;
  constructor(call: string, errno: number) {
    const code = errnoNames.get(errno) ?? `errno ${errno}`;
    super(`${call}: ${code}`);
    this.errno = errno;
    this.code = code;
  }
}

/** errno of the calling thread's last failed call. */
export function errno(): number {
  if (!isLinux) return emulatedErrno();
  const at = libc().__errno_location();
  return at === null ? 0 : runtime.readInt32(at);
}

/** Passes a result through, or throws the errno if it is -1. */
export function checkSyscall(result: number, call: string): number {
  if (result === -1) throw new SystemError(call, errno());
  return result;
}

/** read(2) on a descriptor from libc, which Deno's node:fs does not know. Returns the length. */
export const readDescriptor = (fd: number, buffer: Uint8Array): number =>
  checkSyscall(libc().read(fd, ptr(buffer), buffer.length), "read");

/** The same for write(2). */
export const writeDescriptor = (fd: number, bytes: Uint8Array): number =>
  checkSyscall(libc().write(fd, ptr(bytes), bytes.length), "write");

/** The address of the bytes. It is valid while the buffer is referenced and not resized. */
export const addressOf = (bytes: Uint8Array): number => ptr(bytes);

/** A NUL-terminated copy. */
export const cstring = (text: string | Uint8Array): Buffer =>
  typeof text === "string" ? Buffer.from(`${text}\0`) : Buffer.concat([text, Buffer.alloc(1)]);

/** A path as text, or as the bytes that the file system has, which need not be UTF-8. */
export type Path = string | Uint8Array;

const pathText = (path: Path): string =>
  typeof path === "string" ? path : Buffer.from(path).toString();

/** Closes a descriptor that libc made, which Deno's node:fs does not know. */
export const closeDescriptor = (fd: number): void => void libc().close(fd);

const lock = { shared: 1, exclusive: 2 } as const;
const LOCK_NB = 4;

/** Takes an flock(2) without waiting; false if another process holds it. */
export function tryLock(fd: number, mode: "shared" | "exclusive" = "exclusive"): boolean {
  if (libc().flock(fd, lock[mode] | LOCK_NB) === 0) return true;
  const e = errno();
  if (e === Errno.EAGAIN) return false;
  throw new SystemError("flock", e);
}

/** Takes a flock(2), and blocks while another process holds one that excludes it. */
export function waitForLock(fd: number, mode: "shared" | "exclusive"): void {
  while (libc().flock(fd, lock[mode]) !== 0)
    if (errno() !== Errno.EINTR) throw new SystemError("flock", errno());
}

const S_IFCHR = 0o020000;
const S_IFBLK = 0o060000;

/** Makes a device file. `mode` holds the permission bits. */
export function mknod(
  path: Path,
  kind: "char" | "block",
  mode: number,
  major: number,
  minor: number,
): void {
  // glibc's makedev layout, from the lowest bit: 8 bits of minor, 12 bits of major, the rest of
  // minor, and the rest of major.
  const device =
    (BigInt(minor) & 0xffn) |
    ((BigInt(major) & 0xfffn) << 8n) |
    ((BigInt(minor) & ~0xffn) << 12n) |
    ((BigInt(major) & ~0xfffn) << 32n);
  checkSyscall(
    libc().mknod(ptr(cstring(path)), (kind === "char" ? S_IFCHR : S_IFBLK) | mode, device),
    `mknod ${pathText(path)}`,
  );
}

/** Makes a named pipe. */
export function mkfifo(path: Path, mode: number): void {
  checkSyscall(libc().mkfifo(ptr(cstring(path)), mode), `mkfifo ${pathText(path)}`);
}

/** Sets an extended attribute on a file, or on a symbolic link itself. */
export function setXattr(path: Path, name: string | Uint8Array, value: Uint8Array): void {
  const data = value.length === 0 ? Buffer.alloc(1) : value;
  checkSyscall(
    libc().lsetxattr(ptr(cstring(path)), ptr(cstring(name)), ptr(data), BigInt(value.length), 0),
    `setxattr ${pathText(name)} ${pathText(path)}`,
  );
}

/** The maximum size of an attribute's value, and of the list of names (limits.h). */
const XATTR_MAX = 65_536;
const xattrBuffer = Buffer.alloc(XATTR_MAX);

/** An extended attribute's value, or undefined if it isn't set. */
export function getXattr(path: Path, name: Path): Uint8Array | undefined {
  const n = Number(
    libc().lgetxattr(ptr(cstring(path)), ptr(cstring(name)), ptr(xattrBuffer), BigInt(XATTR_MAX)),
  );
  return n < 0 ? undefined : Buffer.from(xattrBuffer.subarray(0, n));
}

/** The names of a file's extended attributes; empty if the file system does not support them. */
export function listXattrs(path: Path, encoding: "utf8" | "latin1" = "utf8"): string[] {
  const n = Number(libc().llistxattr(ptr(cstring(path)), ptr(xattrBuffer), BigInt(XATTR_MAX)));
  if (n === -1 && errno() !== Errno.ENOTSUP) checkSyscall(n, `listxattr ${pathText(path)}`);
  return n <= 0 ? [] : xattrBuffer.toString(encoding, 0, n - 1).split("\0");
}

const AT_FDCWD = -100;
const AT_SYMLINK_NOFOLLOW = 0x100;

/** Sets atime and mtime, in nanoseconds since the epoch, without following a symbolic link. */
export function setFileTimes(path: Path, time: bigint): void {
  checkSyscall(
    libc().utimensat(AT_FDCWD, ptr(cstring(path)), ptr(timespecsOf(time)), AT_SYMLINK_NOFOLLOW),
    `utimensat ${pathText(path)}`,
  );
}

/** `setFileTimes` for an open file. */
export function setOpenFileTimes(fd: number, time: bigint): void {
  checkSyscall(libc().futimens(fd, ptr(timespecsOf(time))), "futimens");
}

const timespecs = new BigInt64Array(4);

/** The same time for access and modification. The next call overwrites the result. */
function timespecsOf(time: bigint): BigInt64Array {
  const second = 1_000_000_000n;
  const nanos = ((time % second) + second) % second;
  timespecs.fill((time - nanos) / second);
  timespecs[1] = nanos;
  timespecs[3] = nanos;
  return timespecs;
}

const AF_UNIX = 1;
const SOCK_SEQPACKET = 5;
const SOCK_NONBLOCK = 0o4000;
const SOCK_CLOEXEC = 0o2000000;

/** Connects to a SOCK_SEQPACKET socket; returns a non-blocking descriptor that the caller owns. */
export function connectSeqpacket(path: string): number {
  const bytes = Buffer.from(path);
  if (bytes.length > 107) throw new Error(`socket path is longer than 107 bytes: ${path}`);
  const fd = checkSyscall(
    libc().socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK | SOCK_CLOEXEC, 0),
    "socket",
  );
  const address = Buffer.alloc(2 + bytes.length + 1);
  address.writeUInt16LE(AF_UNIX, 0);
  bytes.copy(address, 2);
  try {
    checkSyscall(libc().connect(fd, ptr(address), address.length), `connect ${path}`);
  } catch (error) {
    closeDescriptor(fd);
    throw error;
  }
  return fd;
}
