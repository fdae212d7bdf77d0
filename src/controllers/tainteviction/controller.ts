// The taint eviction controller: syncs a pod when it or its node's taints change, and when its
// toleration expires.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { isNotFound } from "../../api/status.ts";
import { keyOf, nodes, pods } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  executeAll,
  queueOptions,
} from "../framework/context.ts";
import { podsByNode } from "../framework/pods-by-node.ts";
import { type Eviction, processPodOnNode } from "./core.ts";

export function taintEvictionController(ctx: ControllerContext): Controller {
  const sink = ctx.events("taint-eviction-controller");
  const allNodes = ctx.informers.for(nodes);
  const allPods = ctx.informers.for(pods).addIndex(podsByNode.name, podsByNode.values);
  const due = new Map<string, Eviction>();

  const queue = new WorkQueue(
    "taint_eviction_controller",
    async (key) => {
      const pod = allPods.lister.get(key);
      const node = pod?.spec.nodeName ? allNodes.lister.get(pod.spec.nodeName) : undefined;
      const next = processPodOnNode(due.get(key), {
        pod,
        node,
        elapsed: ctx.clock.elapsed(),
        now: ctx.clock.now(),
      });
      try {
        await executeAll(ctx.transport, sink, next.writes);
      } catch (error) {
        // Throwing leaves `due` unchanged, so the retry does not restart the toleration period.
        if (!isNotFound(error)) throw error;
      }
      if (next.due) due.set(key, next.due);
      else due.delete(key);
      return next;
    },
    queueOptions(ctx, 8),
  );

  const noExecuteTaints = (node: coreV1.Node) =>
    (node.spec?.taints ?? []).filter((t) => t.effect === "NoExecute");
  const enqueuePodsOnNode = (name: string) => {
    for (const pod of allPods.lister.byIndex(podsByNode.name, name)) queue.add(keyOf(pod));
  };
  allNodes.on({
    add: (node) => {
      if (noExecuteTaints(node).length > 0) enqueuePodsOnNode(node.metadata.name ?? "");
    },
    update: (before, after) => {
      const key = (n: coreV1.Node) =>
        noExecuteTaints(n)
          .map((t) => `${t.key}=${t.value ?? ""}`)
          .sort()
          .join();
      if (key(before) !== key(after)) enqueuePodsOnNode(after.metadata.name ?? "");
    },
  });
  const enqueuePod = (pod: coreV1.Pod) => {
    const node = pod.spec.nodeName ? allNodes.lister.get(pod.spec.nodeName) : undefined;
    if (node && noExecuteTaints(node).length > 0) queue.add(keyOf(pod));
  };
  allPods.on({
    add: enqueuePod,
    update: (before, after) => {
      if (
        before.spec.nodeName !== after.spec.nodeName ||
        before.spec.tolerations !== after.spec.tolerations
      )
        enqueuePod(after);
    },
    delete: (pod) => void due.delete(keyOf(pod)),
  });
  return { start: () => queue.start(), stop: () => queue.stop() };
}
