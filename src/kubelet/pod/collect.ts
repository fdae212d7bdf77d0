import { isLive, type RuntimePod } from "../../pod/runtime-pod.ts";
import { formatRpcError, isRpcNotFound } from "../cri/client.ts";
import type { PodContext } from "./context.ts";

/**
 * Selects the dead containers and sandboxes to garbage collect.
 * @param previous how many runs of each container are kept for their logs, beside the newest
 * @param createdBy younger containers are kept too; milliseconds since the epoch
 */
export function findGarbage(
  rt: RuntimePod,
  previous = 1,
  createdBy: number = Number.POSITIVE_INFINITY,
): { containers: string[]; sandboxes: string[] } {
  const counts = new Map<string, number>();
  const needed = new Set<string>();
  const containers: string[] = [];
  for (const c of rt.containers) {
    const count = counts.get(c.name) ?? 0;
    counts.set(c.name, count + 1);
    if (count <= previous || isLive(c) || c.createdAt > createdBy) needed.add(c.sandboxId);
    else containers.push(c.id);
  }
  const sandboxes = rt.sandboxes.slice(1).filter((s) => !s.ready && !needed.has(s.id));
  return { containers, sandboxes: sandboxes.map((s) => s.id) };
}

/**
 * Removes a pod's dead containers and sandboxes in the background. The next sync retries failures.
 * @returns the milliseconds until the next container is old enough, or Infinity
 */
export function collectGarbage(ctx: PodContext, rt: RuntimePod): number {
  const { runtime } = ctx.cri;
  const remove = async (id: string, removal: () => Promise<unknown>) => {
    if (ctx.removalsInFlight.has(id)) return;
    ctx.removalsInFlight.add(id);
    try {
      await removal();
    } catch (error) {
      if (!isRpcNotFound(error))
        ctx.log.warn("Failed to remove dead container", {
          pod: `${rt.namespace}/${rt.name}`,
          err: formatRpcError(error),
        });
    } finally {
      ctx.removalsInFlight.delete(id);
    }
  };
  const { deadContainers, deadContainerTtl } = ctx.node;
  const createdBy = deadContainerTtl ? ctx.clock.now() - deadContainerTtl : undefined;
  const { containers, sandboxes } = findGarbage(rt, deadContainers, createdBy);
  for (const containerId of containers)
    void remove(containerId, () => runtime.removeContainer({ containerId }));
  for (const podSandboxId of sandboxes)
    void remove(podSandboxId, () => runtime.removePodSandbox({ podSandboxId }));
  if (createdBy === undefined) return Number.POSITIVE_INFINITY;
  return Math.min(...rt.containers.map((c) => c.createdAt - createdBy).filter((left) => left > 0));
}
