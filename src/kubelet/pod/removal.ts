// Cleanup of terminated pods. Each step can be retried.

import type * as coreV1 from "../../api/gen/core/v1.ts";
import { isConflict, isNotFound } from "../../api/status.ts";
import { pods } from "../../client/resources.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { formatPod } from "../../pod/title.ts";
import { podLogDirectory } from "./config.ts";
import type { PodContext } from "./context.ts";
import { removePod } from "./killer.ts";
import { removeLogs } from "./log-directories.ts";

/** Removes the pod's volumes and cgroup. */
export async function cleanUp(ctx: PodContext, pod: coreV1.Pod, keepData: boolean): Promise<void> {
  const uid = pod.metadata.uid!;
  await Promise.all([ctx.volumes.tearDown(uid, keepData), ctx.cgroups.remove(pod)]);
  ctx.objects.release(uid);
}

/** Deletes the pod from the API after its final status is written. */
export async function deletePodFromApi(ctx: PodContext, pod: coreV1.Pod): Promise<void> {
  const uid = pod.metadata.uid!;
  await ctx.statuses.waitForFlush(uid);
  try {
    await ctx.transport.delete(
      { ...pods, namespace: pod.metadata.namespace!, name: pod.metadata.name! },
      { gracePeriodSeconds: 0, preconditions: { uid } },
    );
  } catch (error) {
    if (!isNotFound(error) && !isConflict(error)) throw error;
  }
}

/** Removes containers, volumes' data and logs, and forgets the pod. */
export async function purgePod(ctx: PodContext, pod: coreV1.Pod): Promise<void> {
  const uid = pod.metadata.uid!;
  // Remove the logs first: after a crash, the kubelet finds leftover pods by their sandbox and
  // directory.
  await removeTree(podLogDirectory(ctx.node.podLogsDir, pod));
  await removePod(ctx, ctx.pleg.get(uid));
  await ctx.volumes.tearDown(uid, false);
  await ctx.pleg.refresh(uid);
  ctx.backoff.resetByPrefix(formatPod(pod));
  ctx.images.forget(uid);
  ctx.statuses.forget(uid);
}

/**
 * Removes a stopped orphaned pod. The pod directory is removed last, because the kubelet finds
 * unfinished cleanups by that directory.
 */
export async function removeOrphaned(ctx: PodContext, uid: string): Promise<void> {
  await removeLogs(ctx.node.podLogsDir, [uid]);
  await ctx.cgroups.removeOrphaned(uid);
  await ctx.volumes.tearDown(uid, false);
}
