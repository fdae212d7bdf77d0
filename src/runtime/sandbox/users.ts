// User namespaces of pods (KEP-127).
import { existsSync } from "node:fs";
import { release } from "node:os";
import { readText } from "../../platform/files.ts";
import type { IdRange } from "../../platform/linux/user-namespace.ts";
import { NamespaceMode, type NamespaceOption } from "../../rpc/gen/cri/runtime_pb.ts";

/** Returns a pod's host ID range, or undefined if it uses host users. */
export function hostIdRangeOf(options: NamespaceOption | undefined): IdRange | undefined {
  const users = options?.usernsOptions;
  return users?.mode === NamespaceMode.POD ? users.uids[0] : undefined;
}

/** The first kernel whose overlayfs supports ID-mapped layers. */
const minKernel = [5, 19] as const;

/**
 * Whether the kernel supports user-namespaced pods. A file system may still lack ID-mapped mounts.
 */
export function supportsUserNamespaces(): boolean {
  const [major = 0, minor = 0] = release().split(".").map(Number);
  const isKernelSupported =
    major > minKernel[0] || (major === minKernel[0] && minor >= minKernel[1]);
  return (
    isKernelSupported &&
    existsSync("/proc/self/ns/user") &&
    Number(readText("/proc/sys/user/max_user_namespaces") ?? 1) > 0
  );
}
