// Tells a kubelet's pods from those of other kubelets on the same runtime.
import { existsSync } from "node:fs";
import { basename, join } from "node:path";
import { isSamePath } from "../../platform/real-path.ts";
import type { RuntimePod } from "../../pod/runtime-pod.ts";

/**
 * Upstream's kubelet does not mark its sandboxes, but it creates a pod's directory before the
 * sandbox. Whoever takes over its root directory therefore takes over those pods, and no others.
 */
export function isOwnPod(
  { uid, owner }: Pick<RuntimePod, "uid" | "owner">,
  rootDir: string,
): boolean {
  if (owner !== undefined) return isSamePath(owner, rootDir);
  const dir = join(rootDir, "pods", uid);
  // The UID is a label that any client of the runtime can set, also to "..".
  return basename(dir) === uid && existsSync(dir);
}
