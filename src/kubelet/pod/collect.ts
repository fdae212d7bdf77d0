// Garbage collection of dead containers, with their logs, and of old sandboxes.

import { rm } from "node:fs/promises";
import { basename, dirname } from "node:path";
import { isWithin } from "../../platform/is-within.ts";
import { scanDirectory } from "../../platform/scan.ts";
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

/** The restart count in the name of a log file, such as 3.log.20260101-000000.gz, or NaN. */
const runOf = (path: string): number => Number(/^(\d+)\.log(\.|$)/.exec(basename(path))?.[1]);

/** Deletes a container's log files, and those that its predecessors have left. */
async function removeLogFiles(ctx: PodContext, logPath: string, kept: string[]): Promise<void> {
  if (!isWithin(logPath, ctx.node.podLogsDir)) return;
  const dir = dirname(logPath);
  const keptRuns = kept.filter((path) => dirname(path) === dir).map(runOf);
  await scanDirectory(dir, async (name, file) => {
    if (runOf(name) <= runOf(logPath) && !keptRuns.includes(runOf(name)))
      await rm(file, { force: true });
  });
}

/** Never rejects. */
async function remove(
  ctx: PodContext,
  rt: RuntimePod,
  id: string,
  removal: () => Promise<unknown>,
): Promise<void> {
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
}

/** The logs go first, because nothing leads to them once the container is gone. */
async function removeContainers(ctx: PodContext, rt: RuntimePod, ids: string[]): Promise<void> {
  const { dead = [], kept = [] } = Object.groupBy(rt.containers, ({ id }) =>
    ids.includes(id) ? "dead" : "kept",
  );
  const keptLogs = kept.map(({ logPath }) => logPath);
  const removals = dead.map(({ id, logPath }) =>
    remove(ctx, rt, id, async () => {
      await removeLogFiles(ctx, logPath, keptLogs);
      await ctx.cri.runtime.removeContainer({ containerId: id });
    }),
  );
  await Promise.all(removals);
}

/** Frees the writable layers and logs of a pod that has ended. */
export async function removeAllContainers(ctx: PodContext, uid: string): Promise<void> {
  const rt = ctx.pleg.get(uid);
  const dead = rt.containers.filter((container) => !isLive(container)).map(({ id }) => id);
  await removeContainers(ctx, rt, dead);
  await ctx.pleg.refresh(uid);
}

/**
 * Removes a pod's dead containers and sandboxes in the background. The next sync retries failures.
 * @returns the milliseconds until the next container is old enough, or Infinity
 */
export function collectGarbage(ctx: PodContext, rt: RuntimePod): number {
  const { deadContainers, deadContainerTtl } = ctx.node;
  const createdBy = deadContainerTtl ? ctx.clock.now() - deadContainerTtl : undefined;
  const { containers, sandboxes } = findGarbage(rt, deadContainers, createdBy);
  if (containers.length > 0) void removeContainers(ctx, rt, containers);
  for (const podSandboxId of sandboxes)
    void remove(ctx, rt, podSandboxId, () => ctx.cri.runtime.removePodSandbox({ podSandboxId }));
  if (createdBy === undefined) return Number.POSITIVE_INFINITY;
  return Math.min(...rt.containers.map((c) => c.createdAt - createdBy).filter((left) => left > 0));
}
