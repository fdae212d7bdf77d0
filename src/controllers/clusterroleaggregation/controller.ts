// Sets the rules of each aggregated ClusterRole to the combined rules of the ClusterRoles that its
// aggregationRule selects.
import { deepEqual } from "../../api/equal.ts";
import type * as rbac from "../../api/gen/rbac/v1.ts";
import { aggregatedRules } from "../../api/rules/aggregation.ts";
import { labelMatcher } from "../../api/rules/label-matcher.ts";
import { clusterRoles, keyOf } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { apply } from "../framework/write.ts";

const NAME = "clusterrole-aggregation-controller";
/** The index of the roles that have an aggregationRule. */
const AGGREGATED = "aggregated";

const selects = ({ aggregationRule }: rbac.ClusterRole, part: rbac.ClusterRole): boolean =>
  (aggregationRule?.clusterRoleSelectors ?? []).some((selector) =>
    labelMatcher(selector)(part.metadata.labels),
  );

export function clusterRoleAggregationController(ctx: ControllerContext): Controller {
  const sink = ctx.events(NAME);
  const all = ctx.informers.for(clusterRoles);
  const queue = new WorkQueue(
    "ClusterRoleAggregator",
    async (name) => {
      const role = all.lister.get(name);
      const rules = role && aggregatedRules(role, all.lister.list());
      if (!rules || deepEqual(rules, role.rules ?? [])) return;
      await execute(ctx.transport, sink, apply(clusterRoles, role, { rules }, { manager: NAME }));
    },
    queueOptions(ctx, 5),
  );
  all.addIndex(AGGREGATED, (role) => (role.aggregationRule ? [""] : []));
  const enqueueAffected = (changed: rbac.ClusterRole): void => {
    if (changed.aggregationRule) queue.add(keyOf(changed));
    for (const role of all.lister.byIndex(AGGREGATED, ""))
      if (selects(role, changed)) queue.add(keyOf(role));
  };
  all.on({
    add: enqueueAffected,
    update(before, after) {
      enqueueAffected(before);
      enqueueAffected(after);
    },
    delete: enqueueAffected,
  });
  return { start: () => queue.start(), stop: () => queue.stop() };
}
