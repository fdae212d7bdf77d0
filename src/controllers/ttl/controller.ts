// Annotates nodes with how long kubelets may cache Secrets and ConfigMaps, which grows with the
// cluster's size (k8s.io/kubernetes/pkg/controller/ttl).
import { keyOf, nodes } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { patch } from "../framework/write.ts";

const ANNOTATION = "node.alpha.kubernetes.io/ttl";

/** The ranges overlap, so that the TTL does not flap at a boundary. */
const ttlBoundaries = [
  { sizeMin: 0, sizeMax: 100, seconds: 0 },
  { sizeMin: 90, sizeMax: 500, seconds: 15 },
  { sizeMin: 450, sizeMax: 1000, seconds: 30 },
  { sizeMin: 900, sizeMax: 2000, seconds: 60 },
  { sizeMin: 1800, sizeMax: Number.POSITIVE_INFINITY, seconds: 300 },
] as const;

/**
 * Returns the index into `ttlBoundaries` for a cluster of `count` nodes. `before` is the index that
 * is currently in use.
 */
export function boundaryStep(count: number, before = 0): number {
  let step = before;
  while (count > ttlBoundaries[step]!.sizeMax) step++;
  while (count < ttlBoundaries[step]!.sizeMin) step--;
  return step;
}

export function ttlController(ctx: ControllerContext): Controller {
  const sink = ctx.events("ttl-controller");
  const all = ctx.informers.for(nodes);
  let count = 0;
  let step = 0;
  const queue = new WorkQueue(
    "ttlcontroller",
    async (name) => {
      const node = all.lister.get(name);
      const seconds = String(ttlBoundaries[step]!.seconds);
      if (!node || node.metadata.annotations?.[ANNOTATION] === seconds) return;
      await execute(
        ctx.transport,
        sink,
        patch(nodes, node, "merge", { metadata: { annotations: { [ANNOTATION]: seconds } } }),
      );
    },
    queueOptions(ctx, 5),
  );
  const updateNodeCount = (change: 1 | 0 | -1) => {
    count += change;
    const next = boundaryStep(count, step);
    if (next === step) return;
    step = next;
    for (const node of all.lister.list()) queue.add(keyOf(node));
  };
  all.on({
    add: (node) => {
      updateNodeCount(1);
      queue.add(keyOf(node));
    },
    update: (_, node) => queue.add(keyOf(node)),
    delete: () => updateNodeCount(-1),
  });
  return { start: () => queue.start(), stop: () => queue.stop() };
}
