import { deepEqual } from "../../api/equal.ts";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { matchesLabels } from "../../api/rules/label-matcher.ts";
import type { Informer } from "../../client/informer.ts";
import { keyOf } from "../../client/resources.ts";
import { SELECTOR_INDEX, selectorIndexOf, servicesSelecting } from "../../client/service-index.ts";
import { endpointChanged } from "./endpoints.ts";

/**
 * When a pod changes, calls `add` with each Service that selected it before or selects it now.
 * Returns a function that gives a Service's pods, and scans its namespace only once for each version.
 */
export function enqueueServicesOnPodChange(
  pods: Informer<coreV1.Pod>,
  services: Informer<coreV1.Service>,
  add: (key: string) => void,
): (service: coreV1.Service) => coreV1.Pod[] {
  /** The keys of the pods that a Service has selected since its last sync. */
  const selected = new WeakMap<coreV1.Service, Set<string>>();
  services.addIndex(SELECTOR_INDEX, selectorIndexOf);
  const enqueue = (pod: coreV1.Pod) => {
    for (const service of servicesSelecting(services.lister, pod)) {
      selected.get(service)?.add(keyOf(pod));
      add(keyOf(service));
    }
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
  return (service) => {
    const keys = selected.get(service);
    const candidates = keys
      ? [...keys].flatMap((key) => pods.lister.get(key) ?? [])
      : pods.lister.list(service.metadata.namespace);
    const matching = candidates.filter(({ metadata }) =>
      matchesLabels(service.spec?.selector, metadata.labels),
    );
    if (!keys || keys.size > matching.length) selected.set(service, new Set(matching.map(keyOf)));
    return matching;
  };
}
