// The pod garbage collector: every 20 seconds, checks the pods that may have to go.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { disruptionTarget, isTerminal } from "../../api/rules/pods.ts";
import { isNotFound } from "../../api/status.ts";
import { nodes, pods } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { type Controller, type ControllerContext, execute } from "../framework/context.ts";
import { podsByNode } from "../framework/pods-by-node.ts";
import { patch, remove } from "../framework/write.ts";
import { type PodToDelete, selectPodsToDelete } from "./core.ts";

const GC_CHECK_PERIOD = 20_000;

const BY_ENDING = "ending";

function endingOf(pod: coreV1.Pod): readonly string[] {
  if (pod.metadata.deletionTimestamp) return ["deleting"];
  return isTerminal(pod) ? ["terminated"] : [];
}

export function podGcController(ctx: ControllerContext, threshold: number): Controller {
  const sink = ctx.events("pod-garbage-collector");
  const allPods = ctx.informers
    .for(pods)
    .addIndex(podsByNode.name, podsByNode.values)
    .addIndex(BY_ENDING, endingOf);
  const allNodes = ctx.informers.for(nodes);
  const nodeMissingSince = new Map<string, number>();

  function candidates(): coreV1.Pod[] {
    const { lister } = allPods;
    const missingNodes = [...allPods.indexValues(podsByNode.name)].filter(
      (name) => !allNodes.lister.get(name),
    );
    const found = new Set([
      ...lister.byIndex(BY_ENDING, "deleting"),
      ...(threshold > 0 ? lister.byIndex(BY_ENDING, "terminated") : []),
      ...missingNodes.flatMap((name) => lister.byIndex(podsByNode.name, name)),
    ]);
    return [...found];
  }

  const isIdle = (): boolean =>
    (threshold <= 0 || allPods.countByIndex(BY_ENDING, "terminated") <= threshold) &&
    candidates().every(isKept);
  const isKept = ({ metadata, spec: { nodeName } }: coreV1.Pod): boolean =>
    !metadata.deletionTimestamp && (!nodeName || allNodes.lister.get(nodeName) !== undefined);

  const queue = new WorkQueue(
    "podgc",
    async () => {
      const { toDelete, nodesToVerify } = selectPodsToDelete({
        pods: candidates(),
        nodes: allNodes.lister.list(),
        threshold,
        nodeMissingSince,
        now: ctx.clock.elapsed(),
      });
      const spared = new Set<string>();
      for (const name of nodesToVerify) if (await mayExist(ctx, name)) spared.add(name);
      await Promise.all(
        toDelete
          .filter((d) => d.reason !== "orphaned" || !spared.has(d.pod.spec.nodeName ?? ""))
          .map(async (d) => {
            try {
              await markFailedAndDeletePod(ctx, d);
            } catch (error) {
              if (!isNotFound(error))
                ctx.log.error("PodGC failed to delete pod", error, {
                  pod: `${d.pod.metadata.namespace}/${d.pod.metadata.name}`,
                });
            }
          }),
      );
      return { requeueAfter: GC_CHECK_PERIOD };
    },
    { clock: ctx.clock, log: ctx.log, metrics: ctx.metrics, isPeriodic: true, isIdle },
  );

  async function markFailedAndDeletePod(
    context: ControllerContext,
    { pod, reason }: PodToDelete,
  ): Promise<void> {
    context.log.info("PodGC is force deleting Pod", {
      pod: `${pod.metadata.namespace}/${pod.metadata.name}`,
      reason,
    });
    if (reason !== "terminated" && !isTerminal(pod)) {
      const status: Record<string, unknown> = { phase: "Failed" };
      if (reason === "orphaned")
        status.conditions = [
          disruptionTarget(
            pod,
            "DeletionByPodGC",
            "PodGC: node no longer exists",
            context.clock.now(),
          ),
        ];
      await execute(
        context.transport,
        sink,
        patch(pods, pod, "strategic", { metadata: { uid: pod.metadata.uid }, status }, "status"),
      );
    }
    await execute(context.transport, sink, remove(pods, pod, { gracePeriodSeconds: 0 }));
  }

  return {
    start() {
      queue.add("all");
      queue.start();
    },
    stop: () => queue.stop(),
  };
}

/** A node that cannot be read keeps its pods until the next round. */
async function mayExist(ctx: ControllerContext, name: string): Promise<boolean> {
  try {
    await ctx.transport.get<coreV1.Node>({ ...nodes, name });
    return true;
  } catch (error) {
    if (isNotFound(error)) return false;
    ctx.log.error("PodGC failed to get node", error, { node: name });
    return true;
  }
}
