// Limits the size of directories with ext4 and XFS project quotas (quotactl(2),
// ioctl_fsgetxattr(2)).
import { closeSync, constants, fstatSync, lstatSync, openSync } from "node:fs";
import { open, readdir } from "node:fs/promises";
import { checkSyscall, cstring, libc, ptr, SystemError } from "../ffi.ts";
import { realPath } from "../real-path.ts";
import { type MountInfo, mountOf } from "./mount-table.ts";

const PRJQUOTA = 2;
const command = (number: number): number => (number << 8) | PRJQUOTA;
const getQuota = command(0x800007);
const setQuota = command(0x800008);

/**
 * The layout of struct if_dqblk (linux/quota.h). Its first field is the hard limit, in 1 KiB
 * blocks.
 */
const DQBLK_SIZE = 72;
const DQBLK_USED_BYTES = 16;
const DQBLK_VALID = 64;
const QIF_BLIMITS = 1;
const BLOCK = 1024;

const FS_IOC_FSGETXATTR = 0x801c_581fn;
const FS_IOC_FSSETXATTR = 0x401c_5820n;
/**
 * The size of struct fsxattr (linux/fs.h), and the offset of its fsx_projid. fsx_xflags is at
 * offset 0.
 */
const FSXATTR_SIZE = 28;
const PROJECT_ID_OFFSET = 12;
const FS_XFLAG_PROJINHERIT = 0x200;

function quota(call: number, device: string, project: number, limits: Buffer): void {
  const special = cstring(device);
  // The ID is passed as an int, which the kernel reads as unsigned.
  checkSyscall(libc().quotactl(call, ptr(special), project | 0, ptr(limits)), `quotactl ${device}`);
}

function limitsOf(device: string, project: number): Buffer {
  const limits = Buffer.alloc(DQBLK_SIZE);
  quota(getQuota, device, project, limits);
  return limits;
}

function attributesOf(fd: number, path: string): Buffer {
  const attributes = Buffer.alloc(FSXATTR_SIZE);
  checkSyscall(libc().ioctl(fd, FS_IOC_FSGETXATTR, ptr(attributes)), `read the project of ${path}`);
  return attributes;
}

/** Assigns a file to a project. New files in a directory inherit it. */
function setProject(fd: number, path: string, project: number): void {
  const attributes = attributesOf(fd, path);
  // XFS uses the highest bit, with which the result of `|` is negative.
  if (fstatSync(fd).isDirectory())
    attributes.writeInt32LE(attributes.readInt32LE(0) | FS_XFLAG_PROJINHERIT, 0);
  attributes.writeUInt32LE(project, PROJECT_ID_OFFSET);
  checkSyscall(libc().ioctl(fd, FS_IOC_FSSETXATTR, ptr(attributes)), `set the project of ${path}`);
}

function withOpen<T>(path: string, use: (fd: number) => T): T {
  const fd = openSync(path, "r");
  try {
    return use(fd);
  } finally {
    closeSync(fd);
  }
}

const supportedTypes = ["ext4", "xfs"];

/** The file system of a path, or the reason why it has no project quotas. */
function mountWithQuotas(path: string): MountInfo | string {
  const mounted = mountOf(realPath(path));
  if (mounted === undefined || !supportedTypes.includes(mounted.type))
    return `${mounted?.type ?? "its file system"} has no project quotas`;
  try {
    limitsOf(mounted.device, 0);
    return mounted;
  } catch (error) {
    if (!(error instanceof SystemError)) throw error;
    return `${mounted.type} on ${mounted.mountPoint} is mounted without project quotas (prjquota)`;
  }
}

/**
 * Limits a directory to `bytes`; 0 is unlimited. `project` must be unique on the file system.
 * Returns the reason if the limit cannot be enforced.
 */
export function setDirectoryQuota(
  path: string,
  project: number,
  bytes: number,
): string | undefined {
  const mounted = mountWithQuotas(path);
  if (typeof mounted === "string") return mounted;
  const { device, type, mountPoint } = mounted;
  const blocks = BigInt(Math.ceil(bytes / BLOCK));
  const limits = Buffer.alloc(DQBLK_SIZE);
  limits.writeBigUInt64LE(blocks, 0);
  limits.writeUInt32LE(QIF_BLIMITS, DQBLK_VALID);
  withOpen(path, (fd) => setProject(fd, path, project));
  quota(setQuota, device, project, limits);
  return limitsOf(device, project).readBigUInt64LE(0) === blocks
    ? undefined
    : `${type} on ${mountPoint} did not apply the limit`;
}

export interface DirectoryQuota {
  project: number;
  /** In bytes; 0 is unlimited. */
  limit: number;
  /** In bytes. */
  used: number;
}

/** The quota of a directory's project. Undefined if its file system has no project quotas. */
export function directoryQuota(path: string): DirectoryQuota | undefined {
  const mounted = mountWithQuotas(path);
  if (typeof mounted === "string") return undefined;
  const project = withOpen(path, (fd) => attributesOf(fd, path)).readUInt32LE(PROJECT_ID_OFFSET);
  const limits = limitsOf(mounted.device, project);
  return {
    project,
    limit: Number(limits.readBigUInt64LE(0)) * BLOCK,
    used: Number(limits.readBigUInt64LE(DQBLK_USED_BYTES)),
  };
}

/** A pod may delete an entry at any time, or replace it with a link or a socket. */
const changedEntryErrors = ["ENOENT", "ELOOP", "ENXIO"];

/**
 * Assigns a directory, and the files and directories in it, to a project. It neither follows links
 * nor enters other file systems.
 */
export async function assignTreeToProject(path: string, project: number): Promise<void> {
  const { O_RDONLY, O_NOFOLLOW, O_NONBLOCK } = constants;
  async function assign(entry: Buffer, device?: number): Promise<void> {
    const file = await open(entry, O_RDONLY | O_NOFOLLOW | O_NONBLOCK).catch((error) => {
      if (!changedEntryErrors.includes(error.code)) throw error;
    });
    if (!file) return;
    try {
      const stats = await file.stat();
      if (stats.dev !== (device ?? stats.dev) || !(stats.isFile() || stats.isDirectory())) return;
      setProject(file.fd, `a file in ${path}`, project);
      if (stats.isFile()) return;
      // Through the descriptor, a parent that has become a link since cannot lead elsewhere.
      const parent = Buffer.from(`/proc/self/fd/${file.fd}/`);
      for (const name of await readdir(parent, { encoding: "buffer" })) {
        const child = Buffer.concat([parent, name]);
        // Opening a device or a FIFO has effects.
        const found = lstatSync(child, { throwIfNoEntry: false });
        if (found?.isFile() || found?.isDirectory()) await assign(child, stats.dev);
      }
    } finally {
      await file.close();
    }
  }
  await assign(Buffer.from(realPath(path)));
}
