// Lets a deleted PodGroup go once its pods have ended (pkg/controller/scheduling/podgroupprotection).
import type * as core from "../../api/gen/core/v1.ts";
import type { PodGroup } from "../../api/gen/scheduling/v1beta1.ts";
import { groupKeyOf, POD_GROUP_FINALIZER } from "../../api/rules/pod-groups.ts";
import { isTerminal } from "../../api/rules/pods.ts";
import { keyOf, podGroups, pods } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { update } from "../framework/write.ts";

const NAME = "podgroup-protection-controller";
const BY_GROUP = "group of an active pod";

const activeGroupsOf = (pod: core.Pod): string[] =>
  isTerminal(pod) ? [] : [groupKeyOf(pod) ?? []].flat();

const isHeld = ({ metadata }: PodGroup): boolean =>
  metadata.deletionTimestamp !== undefined &&
  Boolean(metadata.finalizers?.includes(POD_GROUP_FINALIZER));

export function podGroupProtection(ctx: ControllerContext): Controller {
  const sink = ctx.events(NAME);
  const groups = ctx.informers.for(podGroups, { mayBeUnserved: true });
  const allPods = ctx.informers.for(pods).addIndex(BY_GROUP, activeGroupsOf);
  const reconcile = async (key: string): Promise<void> => {
    const group = groups.lister.get(key);
    if (!group || !isHeld(group) || allPods.lister.byIndex(BY_GROUP, key).length > 0) return;
    const finalizers = group.metadata.finalizers!.filter((name) => name !== POD_GROUP_FINALIZER);
    await execute(
      ctx.transport,
      sink,
      update(podGroups, { ...group, metadata: { ...group.metadata, finalizers } }),
    );
  };
  const queue = new WorkQueue(NAME, reconcile, queueOptions(ctx, 1));
  const enqueue = (key: string | undefined): void => {
    const group = key && groups.lister.get(key);
    if (group && isHeld(group)) queue.add(key);
  };
  groups.on({ add: (group) => enqueue(keyOf(group)), update: (_, group) => enqueue(keyOf(group)) });
  allPods.on({
    update: (_, pod) => enqueue(isTerminal(pod) ? groupKeyOf(pod) : undefined),
    delete: (pod) => enqueue(groupKeyOf(pod)),
  });
  return { start: () => queue.start(), stop: () => queue.stop() };
}
