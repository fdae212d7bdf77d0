// Mounts and unmounts file systems.

import { close, closeSync, existsSync, openSync, readFileSync, readlinkSync } from "node:fs";
import { resolve } from "node:path";
import { promisify } from "node:util";
import { checkSyscall, cstring, Errno, errno, libc, ptr, SystemError } from "../ffi.ts";
import { O_PATH } from "../files.ts";
import { runSync } from "../process.ts";
import { realPath } from "../real-path.ts";
import { unescapeMountField } from "./mount-table.ts";
import { isInUserNamespace } from "./own-user-namespace.ts";
import { isRemoteMountPoint, remoteMountPoints } from "./remote-mounts.ts";

/** mount(2)'s flags, from sys/mount.h. */
export const MountFlag = {
  RDONLY: 1,
  NOSUID: 2,
  NODEV: 4,
  NOEXEC: 8,
  REMOUNT: 32,
  BIND: 4096,
  REC: 16384,
  UNBINDABLE: 1 << 17,
  PRIVATE: 1 << 18,
  SLAVE: 1 << 19,
  SHARED: 1 << 20,
} as const;

const MNT_DETACH = 2;
const UMOUNT_NOFOLLOW = 8;

/** mount(2). Throws SystemError naming the target. */
export function mount(
  source: string | null,
  target: string,
  type: string | null,
  flags: number,
  data: string | null = null,
): void {
  const texts = [source, target, type, data].map((t) => (t === null ? null : cstring(t)));
  const [s, t, f, d] = texts.map((b) => (b === null ? null : ptr(b!)));
  checkSyscall(
    libc().mount(s ?? null, t ?? null, f ?? null, BigInt(flags), d ?? null),
    `mount ${type ?? source ?? ""} on ${target}`,
  );
}

/** Bind-mounts a file or directory. */
export function bindMount(
  source: string,
  target: string,
  options: { recursive?: boolean; readonly?: boolean } = {},
): void {
  const bind = MountFlag.BIND | (options.recursive ? MountFlag.REC : 0);
  mount(source, target, null, bind);
  // A bind ignores MS_RDONLY; only a remount sets it.
  if (options.readonly) mount(null, target, null, bind | MountFlag.REMOUNT | MountFlag.RDONLY);
}

const SYS_MOUNT_SETATTR = 442;
const AT_FDCWD = -100;
const AT_RECURSIVE = 0x8000;

/**
 * Makes a mount read-only, and from Linux 5.12 on also the mounts below it. Unlike a remount, this
 * keeps flags such as nosuid.
 */
export function makeReadOnly(target: string): void {
  const [path, attributes] = [
    cstring(target),
    BigUint64Array.of(BigInt(MountFlag.RDONLY), 0n, 0n, 0n),
  ];
  if (
    Number(
      libc().syscall(
        SYS_MOUNT_SETATTR,
        AT_FDCWD,
        ptr(path),
        AT_RECURSIVE,
        ptr(attributes),
        attributes.byteLength,
      ),
    ) !== 0
  )
    mount(null, target, null, MountFlag.BIND | MountFlag.REMOUNT | MountFlag.RDONLY);
}

const SYS_OPEN_TREE = 428;
const OPEN_TREE_CLONE = 1;
const OPEN_TREE_CLOEXEC = 0o2000000;

/** Returns the descriptor of a bind mount that is attached nowhere. Throws a SystemError. */
export function cloneMount(source: string, { recursive = false } = {}): number {
  const path = cstring(source);
  const flags = OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC | (recursive ? AT_RECURSIVE : 0);
  const fd = libc().syscall(SYS_OPEN_TREE, AT_FDCWD, ptr(path), flags, null, 0);
  return checkSyscall(Number(fd), `open_tree ${source}`);
}

/** A path that needs no escaping in overlayfs options. */
const NEEDS_NO_ESCAPING = /^[^\\,:]+$/;
/** Mount options fill one page at most; the kernel cuts the rest off silently. */
const MAX_OPTIONS_BYTES = 4095;
/** OVL_MAX_STACK. */
const MAX_LAYERS = 500;

/**
 * Mounts an overlay; `lower` is ordered from the top down. Paths that are too long together, or
 * that need escaping, are passed as descriptors.
 */
export function mountOverlay(
  target: string,
  lower: readonly string[],
  upper: string,
  work: string,
  { nodev = false }: { nodev?: boolean } = {},
): void {
  const flags = nodev ? MountFlag.NODEV : 0;
  if (lower.length > MAX_LAYERS)
    throw new Error(
      `too many image layers (${lower.length}): overlayfs takes at most ${MAX_LAYERS}`,
    );
  // Without xino, the files of a layer on another file system report that device, so that `du -x`
  // and `find -xdev` skip them.
  const options = (layers: readonly string[], top: string, scratch: string) =>
    `lowerdir=${layers.join(":")},upperdir=${top},workdir=${scratch},xino=on${isInUserNamespace() ? ",userxattr" : ""}`;
  const paths = [...lower, upper, work];
  const direct = options(lower, upper, work);
  if (
    paths.every((path) => NEEDS_NO_ESCAPING.test(path)) &&
    Buffer.byteLength(direct) <= MAX_OPTIONS_BYTES
  )
    return mount("overlay", target, "overlay", flags, direct);
  const fds: number[] = [];
  try {
    for (const path of paths) fds.push(openSync(path, O_PATH));
    const optionsWithFdPrefix = (prefix: string) =>
      options(
        fds.slice(0, -2).map((fd) => prefix + fd),
        prefix + fds.at(-2),
        prefix + fds.at(-1),
      );
    const fdOptions = optionsWithFdPrefix("/proc/self/fd/");
    if (fdOptions.length <= MAX_OPTIONS_BYTES)
      return mount("overlay", target, "overlay", flags, fdOptions);
    // Only paths relative to /proc/PID/fd are short enough. A child process does the mount, because
    // chdir would affect all our threads. LIBMOUNT_FORCE_MOUNT2 keeps util-linux 2.39 and newer
    // from using fsconfig(2), which limits each option to 256 bytes.
    const script =
      'cd "$0" && LIBMOUNT_FORCE_MOUNT2=always exec mount --no-canonicalize -t overlay -o "$1" overlay "$2"';
    const { code, stderr } = runSync([
      "sh",
      "-c",
      script,
      `/proc/${readlinkSync("/proc/self")}/fd`,
      `${nodev ? "nodev," : ""}${optionsWithFdPrefix("")}`,
      resolve(target),
    ]);
    if (code !== 0)
      throw new Error(`failed to mount an overlay of ${lower.length} layers: ${stderr.trim()}`);
  } finally {
    for (const fd of fds) closeSync(fd);
  }
}

/** Unmounts lazily. False if nothing was mounted there. */
export function detachMount(target: string | Buffer): boolean {
  const name =
    typeof target === "string" ? cstring(target) : Buffer.concat([target, Buffer.alloc(1)]);
  if (libc().umount2(ptr(name), MNT_DETACH | UMOUNT_NOFOLLOW) === 0) return true;
  const e = errno();
  if (e === Errno.EINVAL || e === Errno.ENOENT) return false;
  throw new SystemError(`umount ${target}`, e);
}

let lastRelease: Promise<unknown> = Promise.resolve();

/**
 * Like `detachMount`, for a writable overlay, whose last unmount syncs the whole file system below
 * it. A descriptor keeps the mount alive, so that this happens on the thread that closes it.
 */
export async function detachOverlay(target: string): Promise<void> {
  if (!existsSync(target)) return;
  const fd = openSync(target, O_PATH);
  let wasMounted = false;
  try {
    wasMounted = detachMount(target);
  } finally {
    if (!wasMounted) closeSync(fd);
  }
  if (!wasMounted) return;
  // One at a time, so that a slow disk cannot occupy the whole thread pool.
  const release = lastRelease.then(() => promisify(close)(fd));
  lastRelease = release.catch(() => undefined);
  await release;
}

/** The mount points at or below a path, oldest first, in Latin-1. */
function mountPointsUnder(path: string): string[] {
  const directory = Buffer.from(isRemoteMountPoint(path) ? path : realPath(path)).toString(
    "latin1",
  );
  const points: string[] = [];
  for (const line of readFileSync("/proc/self/mountinfo", "latin1").split("\n")) {
    const raw = line.split(" ")[4];
    if (raw === undefined) continue;
    const point = unescapeMountField(raw);
    if (point === directory || point.startsWith(directory === "/" ? directory : `${directory}/`))
      points.push(point);
  }
  return points;
}

/** The mount points at or below a path, newest first. */
export const mountsUnder = (path: string): string[] =>
  mountPointsUnder(path)
    .map((point) => Buffer.from(point, "latin1").toString())
    .reverse();

/** How long to poll for umount(8) to remove a mount from the table, in milliseconds. */
const unmountPoll = { timeout: 5000, interval: 2 };

const isRemote = (point: string): boolean => remoteMountPoints().has(point);

/**
 * Unmounts a remote file system in a background process, because the last unmount blocks on its
 * server after the mount is gone.
 */
function detachRemote(point: string): boolean {
  const path = Buffer.from(point, "latin1").toString();
  runSync([
    "sh",
    "-c",
    'umount --lazy --internal-only --no-canonicalize "$0" >/dev/null 2>&1 &',
    path,
  ]);
  const deadline = performance.now() + unmountPoll.timeout;
  while (isRemote(point) && performance.now() < deadline)
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, unmountPoll.interval);
  return !isRemote(point);
}

/** Unmounts a mount and its submounts. Returns false if nothing is mounted there. */
function detachTree(point: string): boolean {
  const target = Buffer.from(point, "latin1");
  const name = Buffer.concat([target, Buffer.alloc(1)]);
  // Make the tree private first. With shared propagation (systemd's default), unmounting a submount
  // would also unmount its peers.
  if (
    libc().mount(null, ptr(name), null, BigInt(MountFlag.REC | MountFlag.PRIVATE), null) !== 0 &&
    errno() !== Errno.EINVAL
  ) {
    throw new SystemError(`mount --make-rprivate ${target}`, errno());
  }
  return isRemote(point) ? detachRemote(point) : detachMount(target);
}

/**
 * Unmounts everything at or below a path, and returns the number of mounts. A user's disks that
 * were bind-mounted there stay mounted in their original location.
 */
export function detachAllUnder(path: string): number {
  const found = mountPointsUnder(path);
  for (let remaining = found; remaining.length > 0; remaining = mountPointsUnder(path)) {
    // Only the outermost mounts need unmounting, which takes their submounts along.
    const outermost = [...new Set(remaining)]
      .sort((a, b) => a.length - b.length)
      .filter((p, i, all) => !all.slice(0, i).some((q) => p.startsWith(`${q}/`)));
    // Remaining mounts are reported when the caller deletes the directory.
    if (!outermost.map(detachTree).includes(true)) break;
  }
  return found.length;
}
