import { readText } from "../files.ts";

let cached: boolean | undefined;

/**
 * Whether this process is in a user namespace other than the machine's. Its root then has
 * capabilities only over that namespace's own objects: no device nodes, no trusted.* attributes, no
 * lower OOM score.
 */
export function isInUserNamespace(): boolean {
  cached ??= !/^\s*0\s+0\s+4294967295\s*$/.test(readText("/proc/self/uid_map") ?? "0 0 4294967295");
  return cached;
}
