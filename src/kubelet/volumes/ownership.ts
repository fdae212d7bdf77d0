// Applies a pod's fsGroup to a volume (upstream's pkg/volume/volume_linux.go).
import { checkMountResponsive } from "../../platform/linux/remote-mounts.ts";
import { startThread } from "../../platform/threads.ts";
import type { Ownership } from "./ownership-worker.ts";
import { VolumeError } from "./plugin.ts";

/**
 * Changes ownership recursively, the root last. Never follows symbolic links, even if other pods
 * modify the volume meanwhile.
 */
export async function setVolumeOwnership(path: string, ownership: Ownership): Promise<void> {
  await checkMountResponsive(path);
  const worker = startThread("kubelet/volumes/ownership-worker.ts", { name: "fsgroup" });
  const failure = await new Promise<string | null>((resolve) => {
    worker.onmessage = ({ data }: MessageEvent<string | null>) => resolve(data);
    worker.onerror = ({ message }) => resolve(message);
    worker.postMessage({ path, ...ownership });
  });
  worker.terminate();
  if (failure !== null) throw new VolumeError(`failed to apply fsGroup to ${path}: ${failure}`);
}
