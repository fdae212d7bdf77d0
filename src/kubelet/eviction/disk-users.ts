// GET /stats/disk, which is kubun's own. Unlike the summary, it measures now, and counts the pods
// whose containers have exited.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type { PodContext } from "../pod/context.ts";
import { reclaimableUsage } from "./full-disk.ts";

export interface NodeDiskUsers {
  imageBytes: number;
  pods: { namespace: string; name: string; bytes: number }[];
}

export async function diskUsers(
  context: PodContext,
  pods: readonly coreV1.Pod[],
): Promise<NodeDiskUsers> {
  const [{ imageFilesystems }, ...ofPods] = await Promise.all([
    context.cri.image.imageFsInfo({}),
    ...pods.map(async (pod) => {
      const { bytes } = await reclaimableUsage(context, pod, { layers: true, files: true });
      return { namespace: pod.metadata.namespace!, name: pod.metadata.name!, bytes };
    }),
  ]);
  return { imageBytes: Number(imageFilesystems[0]?.usedBytes?.value ?? 0), pods: ofPods };
}
