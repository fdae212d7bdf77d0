import { isLive, type RuntimePod } from "../../pod/runtime-pod.ts";
import { formatRpcError, isRpcNotFound } from "../cri/client.ts";
import type { PodContext } from "./context.ts";

/**
 * Selects the dead containers and sandboxes to garbage collect.
 * @param previous how many runs of each container are kept for their logs, beside the newest
 */
export function findGarbage(
  rt: RuntimePod,
  previous = 1,
): { containers: string[]; sandboxes: string[] } {
  const counts = new Map<string, number>();
  const needed = new Set<string>();
  const containers: string[] = [];
  for (const c of rt.containers) {
    const count = counts.get(c.name) ?? 0;
    counts.set(c.name, count + 1);
    if (count <= previous || isLive(c)) needed.add(c.sandboxId);
    else containers.push(c.id);
  }
  const sandboxes = rt.sandboxes.slice(1).filter((s) => !s.ready && !needed.has(s.id));
  return { containers, sandboxes: sandboxes.map((s) => s.id) };
}

/**
 * Removes a pod's dead containers and sandboxes in the background. The next sync retries failures.
 */
export function collectGarbage(ctx: PodContext, rt: RuntimePod): void {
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
  const { containers, sandboxes } = findGarbage(rt, ctx.node.deadContainers);
  for (const containerId of containers)
    void remove(containerId, () => runtime.removeContainer({ containerId }));
  for (const podSandboxId of sandboxes)
    void remove(podSandboxId, () => runtime.removePodSandbox({ podSandboxId }));
}
