// The EndpointSlice mirroring controller: watches Endpoints, Services and slices, and writes what
// core.ts computes.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as discoveryV1 from "../../api/gen/discovery/v1.ts";
import { serviceKeyOf } from "../../api/rules/endpoint-slices.ts";
import { isNamespaceTerminating } from "../../api/status.ts";
import {
  endpointSlices,
  endpoints,
  keyOf,
  resource,
  services,
  splitKey,
} from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { labels } from "../endpointslice/endpoints.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { Expectations, RECHECK_INTERVAL } from "../framework/expectations.ts";
import { remove } from "../framework/write.ts";
import { MIRROR_MANAGER, mirrorEndpoints } from "./core.ts";

/** In milliseconds (upstream's maxSyncBackOff). */
const MAX_RETRY_DELAY = 100_000;

const INDEX = "mirrored";
/** Marks Endpoints that serve as a leader election lock. */
const LEADER_ANNOTATION = "control-plane.alpha.kubernetes.io/leader";

/** @param maxEndpointsPerSubset The maximum number of addresses to mirror per subset. */
export function endpointSliceMirroringController(
  ctx: ControllerContext,
  workers: number,
  maxEndpointsPerSubset: number,
  batchPeriod = 0,
): Controller {
  const sink = ctx.events("endpoint-slice-mirroring-controller");
  const expectations = new Expectations(ctx.clock);
  const allServices = ctx.informers.for(services);
  const allEndpoints = ctx.informers.for(endpoints);
  const mirrored = ctx.informers
    .for(endpointSlices)
    .addIndex(INDEX, (s) => (endpointsKeyOf(s) ? [endpointsKeyOf(s)!] : []));
  const queue = new WorkQueue(
    "endpoint_slice_mirroring",
    async (key) => {
      const { namespace, name } = splitKey(key);
      const labelSelector = `${labels.serviceName}=${name},${labels.managedBy}=${MIRROR_MANAGER}`;
      const cached = () => mirrored.lister.byIndex(INDEX, key);
      await expectations.relistIfUncertain(
        key,
        async () =>
          (await resource(ctx.transport, endpointSlices, namespace).list({ labelSelector })).items,
        cached,
      );
      if (expectations.pendingWrites(key, mirrored).length > 0)
        return { requeueAfter: RECHECK_INTERVAL };
      const slices = cached();
      const found = allEndpoints.lister.get(key);
      const desired = found && shouldMirror(found, allServices.lister.get(key));
      const writes = desired
        ? mirrorEndpoints({ endpoints: found, slices, maxEndpointsPerSubset })
        : slices.map((s) => remove(endpointSlices, s));
      for (const write of writes) {
        try {
          const done = await execute(ctx.transport, sink, write);
          if (done) expectations.expectWrite(key, done);
          else if (write.op === "delete") expectations.expectDeletion(key, write.target);
        } catch (error) {
          if (isNamespaceTerminating(error)) return;
          expectations.recordFailure(key, error);
          throw error;
        }
      }
      return;
    },
    queueOptions(ctx, workers, MAX_RETRY_DELAY),
  );
  const enqueue = (o: coreV1.Endpoints | coreV1.Service) => queue.add(keyOf(o));
  allEndpoints.on({ add: enqueue, update: (_, e) => enqueue(e), delete: enqueue });
  allServices.on({
    add: enqueue,
    update: (before, after) => !before.spec?.selector !== !after.spec?.selector && enqueue(after),
    delete: enqueue,
  });
  const enqueueOwner = (slice: discoveryV1.EndpointSlice) => {
    const key = endpointsKeyOf(slice);
    if (key) queue.addAfter(key, batchPeriod);
  };
  mirrored.on({
    add: enqueueOwner,
    update: (before, after) => {
      enqueueOwner(before);
      enqueueOwner(after);
    },
    delete: enqueueOwner,
  });
  return { start: () => queue.start(), stop: () => queue.stop() };
}

/** A Service with a selector gets its slices from the EndpointSlice controller instead. */
const shouldMirror = (
  { metadata }: coreV1.Endpoints,
  service: coreV1.Service | undefined,
): boolean =>
  service !== undefined &&
  !service.spec?.selector &&
  metadata.labels?.[labels.skipMirror] !== "true" &&
  metadata.annotations?.[LEADER_ANNOTATION] === undefined;

/** The key of the Endpoints that the slice mirrors. */
const endpointsKeyOf = (slice: discoveryV1.EndpointSlice): string | undefined =>
  slice.metadata.labels?.[labels.managedBy] === MIRROR_MANAGER ? serviceKeyOf(slice) : undefined;
