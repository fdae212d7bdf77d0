// The shell of classic Endpoints.

import { matchesLabels } from "../../api/rules/label-matcher.ts";
import type { MonitoredComponent } from "../../api/rules/metrics-ports.ts";
import { isNamespaceTerminating, isNotFound } from "../../api/status.ts";
import type { EventSink } from "../../client/events.ts";
import { endpoints, keyOf, pods, services, splitKey } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { type Components, DNS_SERVICE, followComponents } from "../endpointslice/components.ts";
import { TriggerTimes } from "../endpointslice/trigger-time.ts";
import { wakeServices } from "../endpointslice/wake.ts";
import { type Controller, type ControllerContext, execute, queueOptions } from "../framework/context.ts";
import { Pace } from "../framework/pace.ts";
import { remove } from "../framework/write.ts";
import { reconcileDnsEndpoints, reconcileEndpoints } from "./core.ts";

export function endpointsController(ctx: ControllerContext, workers: number, monitored: readonly MonitoredComponent[] = []): Controller {
  const sink: EventSink = ctx.events("endpoint-controller");
  const allServices = ctx.informers.for(services);
  const allPods = ctx.informers.for(pods);
  const allEndpoints = ctx.informers.for(endpoints);

  const times = new TriggerTimes();
  const pace = new Pace(ctx.clock);
  const components: Components | undefined = followComponents(ctx, monitored, (key) => queue.add(key));

  const queue = new WorkQueue(
    "endpoint",
    async (key) => {
      const service = allServices.lister.get(key);
      const present = allEndpoints.lister.get(key);
      try {
        if (!service) {
          times.forget(key);
          pace.forget(key);
          // Also what was written by hand, for a Service without selector: the next one of that name must not get it.
          if (present) await execute(ctx.transport, sink, remove(endpoints, present));
          return;
        }
        const selector = service.spec?.selector;
        if (components && key === DNS_SERVICE && !selector) {
          const write = reconcileDnsEndpoints(service, components.dnsSlices(), present);
          if (write) await execute(ctx.transport, sink, write);
          return;
        }
        if (service.spec?.type === "ExternalName" || !selector || Object.keys(selector).length === 0) return;
        const wait = pace.wait(key);
        if (wait !== undefined) return { requeueAfter: wait };
        const write = pace.look(key, () => {
          const matching = allPods.lister.list(splitKey(key).namespace).filter((p) => matchesLabels(selector, p.metadata.labels));
          return reconcileEndpoints(service, matching.concat(components?.podsOf(service) ?? []), present, times.next(service, matching));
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
    // One left over from a Service that was deleted while nobody watched.
    add: (e) => {
      if (e.metadata.labels?.["endpoints.kubernetes.io/managed-by"]) enqueue(e);
    },
    // Those of a Service with a selector are made anew.
    delete: (e) => {
      if (allServices.lister.get(keyOf(e))) enqueue(e);
    },
  });
  wakeServices(allPods, allServices, (key) => queue.add(key));
  return { start: () => queue.start(), stop: () => queue.stop() };
}
