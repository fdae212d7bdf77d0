import { deepEqual } from "../../../api/equal.ts";
import { dropDisabled } from "../../../api/features/fields.ts";
import type * as apps from "../../../api/gen/apps/v1.ts";
import { TEMPLATE_GENERATION } from "../../../api/kinds/apps/daemon-set.ts";
import { kindNamed } from "../../../api/kinds/mod.ts";
import type { Strategy } from "../../registry/registry.ts";

const templateGeneration = ({ metadata }: apps.DaemonSet) =>
  Number(metadata.annotations?.[TEMPLATE_GENERATION] ?? 1) || 1;

function setTemplateGeneration(set: apps.DaemonSet, count: number): void {
  set.metadata.annotations = { ...set.metadata.annotations, [TEMPLATE_GENERATION]: String(count) };
}

export const daemonSet: Strategy<apps.DaemonSet> = {
  prepareCreate: (set) => setTemplateGeneration(set, Math.max(1, templateGeneration(set))),
  prepareUpdate(next, old, _context, gates) {
    // Fields that will be dropped do not count as a template change.
    dropDisabled(kindNamed("apps/v1/DaemonSet").schema, gates, next, old);
    setTemplateGeneration(
      next,
      templateGeneration(old) + (deepEqual(next.spec.template, old.spec.template) ? 0 : 1),
    );
  },
  prepareStatus: (next, old) => setTemplateGeneration(next, templateGeneration(old)),
};
