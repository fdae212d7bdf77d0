import { readdirSync, readlinkSync } from "node:fs";

/** What a runtime opens for itself when it starts. */
const RUNTIMES_OWN = /^(anon_inode:|\/proc\/|\/dev\/urandom$)/;

/**
 * The descriptors above 2 that this process was started with, such as the pipe of a `<(...)` or a
 * script's lock. Call it before opening any: Bun marks all as close-on-exec, so only their kind
 * tells them apart. Without Linux's /proc, it finds none.
 */
export function inheritedDescriptors(): number[] {
  try {
    return readdirSync("/proc/self/fd").map(Number).filter(isInherited);
  } catch {
    return [];
  }
}

function isInherited(fd: number): boolean {
  try {
    return fd > 2 && !RUNTIMES_OWN.test(readlinkSync(`/proc/self/fd/${fd}`));
  } catch {
    // The listing's own descriptor is closed by now.
    return false;
  }
}
