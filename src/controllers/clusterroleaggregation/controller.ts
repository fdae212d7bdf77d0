// Sets the rules of each aggregated ClusterRole to the combined rules of the ClusterRoles that its
// aggregationRule selects.
import { deepEqual } from "../../api/equal.ts";
import { aggregatedRules } from "../../api/rules/aggregation.ts";
import { clusterRoles, keyOf } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { update } from "../framework/write.ts";

export function clusterRoleAggregationController(ctx: ControllerContext): Controller {
  const sink = ctx.events("clusterrole-aggregation-controller");
  const all = ctx.informers.for(clusterRoles);
  const queue = new WorkQueue(
    "ClusterRoleAggregator",
    async (name) => {
      const role = all.lister.get(name);
      const rules = role && aggregatedRules(role, all.lister.list());
      if (!rules || deepEqual(rules, role.rules ?? [])) return;
      await execute(ctx.transport, sink, update(clusterRoles, { ...role, rules }));
    },
    queueOptions(ctx, 5),
  );
  // A change to any role can add it to, or remove it from, any aggregated role.
  const enqueueAll = () => {
    for (const role of all.lister.list()) if (role.aggregationRule) queue.add(keyOf(role));
  };
  all.on({ add: enqueueAll, update: enqueueAll, delete: enqueueAll });
  return { start: () => queue.start(), stop: () => queue.stop() };
}
