// Limits the size of directories with ext4 and XFS project quotas (quotactl(2),
// ioctl_fsgetxattr(2)).
import { closeSync, openSync } from "node:fs";
import { checkSyscall, cstring, libc, ptr, SystemError } from "../ffi.ts";
import { realPath } from "../real-path.ts";
import { mountOf } from "./mount-table.ts";

const PRJQUOTA = 2;
const command = (number: number): number => (number << 8) | PRJQUOTA;
const getQuota = command(0x800007);
const setQuota = command(0x800008);

/**
 * The layout of struct if_dqblk (linux/quota.h). Its first field is the hard limit, in 1 KiB
 * blocks.
 */
const DQBLK_SIZE = 72;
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

const hardLimit = (device: string, project: number): bigint => {
  const limits = Buffer.alloc(DQBLK_SIZE);
  quota(getQuota, device, project, limits);
  return limits.readBigUInt64LE(0);
};

/** Assigns a directory to a project, which new files in it inherit. */
function setProject(path: string, project: number): void {
  const fd = openSync(path, "r");
  try {
    const attributes = Buffer.alloc(FSXATTR_SIZE);
    checkSyscall(
      libc().ioctl(fd, FS_IOC_FSGETXATTR, ptr(attributes)),
      `read the project of ${path}`,
    );
    attributes.writeUInt32LE(attributes.readUInt32LE(0) | FS_XFLAG_PROJINHERIT, 0);
    attributes.writeUInt32LE(project, PROJECT_ID_OFFSET);
    checkSyscall(
      libc().ioctl(fd, FS_IOC_FSSETXATTR, ptr(attributes)),
      `set the project of ${path}`,
    );
  } finally {
    closeSync(fd);
  }
}

const supportedTypes = ["ext4", "xfs"];

/**
 * Limits a directory to `bytes`; 0 is unlimited. `project` must be unique on the file system.
 * Returns the reason if the limit cannot be enforced.
 */
export function setDirectoryQuota(
  path: string,
  project: number,
  bytes: number,
): string | undefined {
  const real = realPath(path);
  const mounted = mountOf(real);
  if (mounted === undefined || !supportedTypes.includes(mounted.type))
    return `${mounted?.type ?? "its file system"} has no project quotas`;
  const { device, type, mountPoint } = mounted;
  try {
    hardLimit(device, project);
  } catch (error) {
    if (!(error instanceof SystemError)) throw error;
    return `${type} on ${mountPoint} is mounted without project quotas (prjquota)`;
  }
  const blocks = BigInt(Math.ceil(bytes / BLOCK));
  const limits = Buffer.alloc(DQBLK_SIZE);
  limits.writeBigUInt64LE(blocks, 0);
  limits.writeUInt32LE(QIF_BLIMITS, DQBLK_VALID);
  setProject(real, project);
  quota(setQuota, device, project, limits);
  return hardLimit(device, project) === blocks
    ? undefined
    : `${type} on ${mountPoint} did not apply the limit`;
}
