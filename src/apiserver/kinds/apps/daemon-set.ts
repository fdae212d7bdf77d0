import { deepEqual } from "../../../api/equal.ts";
import { dropDisabled } from "../../../api/features/fields.ts";
import type * as apps from "../../../api/gen/apps/v1.ts";
import { TEMPLATE_GENERATION } from "../../../api/kinds/apps/daemon-set.ts";
import { kindNamed } from "../../../api/kinds/mod.ts";
import type { Strategy } from "../../registry/registry.ts";

const countOf = ({ metadata }: apps.DaemonSet) => Number(metadata.annotations?.[TEMPLATE_GENERATION] ?? 1) || 1;

function tell(set: apps.DaemonSet, count: number): void {
  set.metadata.annotations = { ...set.metadata.annotations, [TEMPLATE_GENERATION]: String(count) };
}

export const daemonSet: Strategy<apps.DaemonSet> = {
  prepareCreate: (set) => tell(set, Math.max(1, countOf(set))),
  prepareUpdate(next, old, _context, gates) {
    // Fields that will not be stored are no change of the template.
    dropDisabled(kindNamed("apps/v1/DaemonSet").schema, gates, next, old);
    tell(next, countOf(old) + (deepEqual(next.spec.template, old.spec.template) ? 0 : 1));
  },
  prepareStatus: (next, old) => tell(next, countOf(old)),
};
