import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { matchesLabels } from "../../api/rules/label-matcher.ts";
import type { Informer } from "../../client/informer.ts";
import { keyOf } from "../../client/resources.ts";
import { endpointChanged } from "./endpoints.ts";

/** When a pod changes, calls `add` with each Service that selected it before or selects it now. */
export function enqueueServicesOnPodChange(
  pods: Informer<coreV1.Pod>,
  services: Informer<coreV1.Service>,
  add: (key: string) => void,
): void {
  const enqueue = (pod: coreV1.Pod) => {
    for (const service of services.lister.list(pod.metadata.namespace))
      if (matchesLabels(service.spec?.selector, pod.metadata.labels)) add(keyOf(service));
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
}
