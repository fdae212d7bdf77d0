import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { selectorOf } from "../../api/rules/label-matcher.ts";
import type { Informer } from "../../client/informer.ts";
import { keyOf } from "../../client/resources.ts";
import { SELECTOR_INDEX, selectorIndexOf, servicesSelecting } from "../../client/service-index.ts";
import { indexByLabel, selectObjects } from "../framework/selections.ts";
import { endpointChanged } from "./endpoints.ts";

/**
 * When a pod changes, calls `add` with each Service that selected it before or selects it now.
 * Returns a function that gives a Service's pods.
 */
export function enqueueServicesOnPodChange(
  pods: Informer<coreV1.Pod>,
  services: Informer<coreV1.Service>,
  add: (key: string) => void,
): (service: coreV1.Service) => coreV1.Pod[] {
  services.addIndex(SELECTOR_INDEX, selectorIndexOf);
  indexByLabel(pods);
  const enqueue = (pod: coreV1.Pod) => {
    for (const service of servicesSelecting(services.lister, pod)) add(keyOf(service));
  };
  pods.on({
    add: enqueue,
    update: (before, after) => {
      const relabeled = !deepEqual(before.metadata.labels, after.metadata.labels);
      if (relabeled) enqueue(before);
      if (relabeled || endpointChanged(before, after)) enqueue(after);
    },
    delete: enqueue,
  });
  return ({ metadata, spec }) =>
    Object.keys(spec?.selector ?? {}).length === 0
      ? []
      : selectObjects(pods, metadata.namespace, selectorOf({ matchLabels: spec?.selector }));
}
