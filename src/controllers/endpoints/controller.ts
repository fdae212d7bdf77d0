// The Endpoints controller: watches Services and pods, and writes what core.ts computes.

import type { MonitoredComponent } from "../../api/rules/metrics-ports.ts";
import { isNamespaceTerminating, isNotFound } from "../../api/status.ts";
import type { EventSink } from "../../client/events.ts";
import { endpoints, keyOf, pods, services } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import {
  type ComponentEndpoints,
  DNS_SERVICE,
  watchComponents,
} from "../endpointslice/components.ts";
import { enqueueServicesOnPodChange } from "../endpointslice/pod-events.ts";
import { TriggerTimeTracker } from "../endpointslice/trigger-time.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { SyncThrottle } from "../framework/sync-throttle.ts";
import { remove } from "../framework/write.ts";
import { reconcileDnsEndpoints, reconcileEndpoints } from "./core.ts";

export function endpointsController(
  ctx: ControllerContext,
  workers: number,
  monitored: readonly MonitoredComponent[] = [],
  batchPeriod = 0,
): Controller {
  const sink: EventSink = ctx.events("endpoint-controller");
  const allServices = ctx.informers.for(services);
  const allPods = ctx.informers.for(pods);
  const allEndpoints = ctx.informers.for(endpoints);

  const triggerTimes = new TriggerTimeTracker();
  const throttle = new SyncThrottle(ctx.clock);
  const components: ComponentEndpoints | undefined = watchComponents(ctx, monitored, (key) =>
    queue.add(key),
  );

  const queue: WorkQueue = new WorkQueue(
    "endpoint",
    async (key) => {
      const service = allServices.lister.get(key);
      const current = allEndpoints.lister.get(key);
      try {
        if (!service) {
          triggerTimes.forget(key);
          throttle.forget(key);
          // This also deletes manually written Endpoints, which a new Service of the same name must
          // not inherit.
          if (current) await execute(ctx.transport, sink, remove(endpoints, current));
          return;
        }
        const selector = service.spec?.selector;
        if (components && key === DNS_SERVICE && !selector) {
          const write = reconcileDnsEndpoints(service, components.dnsSlices(), current);
          if (write) await execute(ctx.transport, sink, write);
          return;
        }
        if (
          service.spec?.type === "ExternalName" ||
          !selector ||
          Object.keys(selector).length === 0
        )
          return;
        const wait = throttle.remainingDelay(key);
        if (wait !== undefined) return { requeueAfter: wait };
        const write = throttle.run(key, () => {
          const matching = podsOf(service);
          return reconcileEndpoints(
            service,
            components?.withPlaceholderPods(service, matching) ?? matching,
            current,
            triggerTimes.computeTriggerTime(service, matching),
          );
        });
        if (write) await execute(ctx.transport, sink, write);
      } catch (error) {
        if (!isNamespaceTerminating(error) && !isNotFound(error)) throw error;
      }
    },
    queueOptions(ctx, workers),
  );
  const enqueue = (o: { metadata: { name?: string; namespace?: string } }) => queue.add(keyOf(o));
  allServices.on({ add: enqueue, update: (_, s) => enqueue(s), delete: enqueue });
  allEndpoints.on({
    // The Service may have been deleted while the controller was down.
    add: (e) => {
      if (e.metadata.labels?.["endpoints.kubernetes.io/managed-by"]) enqueue(e);
    },
    // The Endpoints of a Service with a selector are recreated.
    delete: (e) => {
      if (allServices.lister.get(keyOf(e))) enqueue(e);
    },
  });
  const podsOf = enqueueServicesOnPodChange(allPods, allServices, (key) =>
    queue.addAfter(key, batchPeriod),
  );
  return { start: () => queue.start(), stop: () => queue.stop() };
}
