// The sysctls of a tunnel device.
import { writeFileSync } from "node:fs";
import { ownSysctlRoot } from "../platform/linux/proc-sys.ts";

/**
 * Returns the error if the kernel lacks the setting, or /proc/sys is read-only, as it is in an
 * unprivileged container. Throws any other.
 * @param key such as "ipv4/conf/flannel0/accept_local"
 */
export function trySetDeviceSysctl(key: string, value: string): Error | undefined {
  try {
    writeFileSync(`${ownSysctlRoot()}/net/${key}`, value);
    return undefined;
  } catch (error) {
    const { code = "" } = error as NodeJS.ErrnoException;
    if (!["EROFS", "EACCES", "ENOENT"].includes(code)) throw error;
    return error as Error;
  }
}
