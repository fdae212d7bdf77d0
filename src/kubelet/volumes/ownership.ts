// Gives a volume to the group of its pod (upstream's pkg/volume/volume_linux.go).
import { checkResponsive } from "../../platform/linux/remote-mounts.ts";
import { threadFile } from "../../platform/threads.ts";
import type { Ownership } from "./ownership-worker.ts";
import { VolumeError } from "./plugin.ts";

/** Changes what is there by then, the folder itself last. Follows no link, whatever other pods do in the volume meanwhile. */
export async function giveToGroup(path: string, ownership: Ownership): Promise<void> {
  await checkResponsive(path);
  const worker = new Worker(threadFile("kubelet/volumes/ownership-worker.ts"), { name: "fsgroup" });
  const failure = await new Promise<string | null>((resolve) => {
    worker.onmessage = ({ data }: MessageEvent<string | null>) => resolve(data);
    worker.onerror = ({ message }) => resolve(message);
    worker.postMessage({ path, ...ownership });
  });
  worker.terminate();
  if (failure !== null) throw new VolumeError(`failed to apply fsGroup to ${path}: ${failure}`);
}
