// The shell of mirrored EndpointSlices: watches Endpoints, their Services and the slices.
import type * as coreV1 from "../../api/gen/core/v1.ts";
import type * as discoveryV1 from "../../api/gen/discovery/v1.ts";
import { serviceOf } from "../../api/rules/endpoint-slices.ts";
import { isNamespaceTerminating } from "../../api/status.ts";
import { endpointSlices, endpoints, keyOf, resource, services, splitKey } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { labels } from "../endpointslice/endpoints.ts";
import { type Controller, type ControllerContext, execute, queueOptions } from "../framework/context.ts";
import { RECHECK_INTERVAL, UnseenWrites } from "../framework/unseen-writes.ts";
import { remove } from "../framework/write.ts";
import { MIRROR_MANAGER, mirror } from "./core.ts";

const INDEX = "mirrored";
/** With this annotation, Endpoints are a lock for who leads. */
const LEADER_ANNOTATION = "control-plane.alpha.kubernetes.io/leader";

/** @param limit Most addresses taken over from a subset. */
export function endpointSliceMirroringController(ctx: ControllerContext, workers: number, limit: number): Controller {
  const sink = ctx.events("endpoint-slice-mirroring-controller");
  const unseen = new UnseenWrites(ctx.clock);
  const allServices = ctx.informers.for(services);
  const allEndpoints = ctx.informers.for(endpoints);
  const mirrored = ctx.informers.for(endpointSlices).addIndex(INDEX, (s) => (mirroredOf(s) ? [mirroredOf(s)!] : []));
  const queue = new WorkQueue(
    "endpoint_slice_mirroring",
    async (key) => {
      const { namespace, name } = splitKey(key);
      const labelSelector = `${labels.serviceName}=${name},${labels.managedBy}=${MIRROR_MANAGER}`;
      const cached = () => mirrored.lister.byIndex(INDEX, key);
      await unseen.confirm(
        key,
        async () => (await resource(ctx.transport, endpointSlices, namespace).list({ labelSelector })).items,
        cached,
      );
      if (unseen.pending(key, mirrored).length > 0) return { requeueAfter: RECHECK_INTERVAL };
      const slices = cached();
      const found = allEndpoints.lister.get(key);
      const wanted = found && isMirrored(found, allServices.lister.get(key));
      const writes = wanted ? mirror({ endpoints: found, slices, limit }) : slices.map((s) => remove(endpointSlices, s));
      for (const write of writes) {
        try {
          const done = await execute(ctx.transport, sink, write);
          if (done) unseen.wrote(key, done);
          else if (write.op === "delete") unseen.deleted(key, write.on);
        } catch (error) {
          if (isNamespaceTerminating(error)) return;
          unseen.failed(key, error);
          throw error;
        }
      }
      return;
    },
    queueOptions(ctx, workers),
  );
  const wake = (o: coreV1.Endpoints | coreV1.Service) => queue.add(keyOf(o));
  allEndpoints.on({ add: wake, update: (_, e) => wake(e), delete: wake });
  allServices.on({ add: wake, update: (before, after) => !before.spec?.selector !== !after.spec?.selector && wake(after), delete: wake });
  const wakeOwner = (slice: discoveryV1.EndpointSlice) => {
    const key = mirroredOf(slice);
    if (key) queue.add(key);
  };
  mirrored.on({
    add: wakeOwner,
    update: (before, after) => {
      wakeOwner(before);
      wakeOwner(after);
    },
    delete: wakeOwner,
  });
  return { start: () => queue.start(), stop: () => queue.stop() };
}

/** Endpoints of a Service with a selector have slices of their own, from its pods. */
const isMirrored = ({ metadata }: coreV1.Endpoints, service: coreV1.Service | undefined): boolean =>
  service !== undefined &&
  !service.spec?.selector &&
  !metadata.deletionTimestamp &&
  metadata.labels?.[labels.skipMirror] !== "true" &&
  metadata.annotations?.[LEADER_ANNOTATION] === undefined;

/** The Endpoints that this controller made a slice of. */
const mirroredOf = (slice: discoveryV1.EndpointSlice): string | undefined =>
  slice.metadata.labels?.[labels.managedBy] === MIRROR_MANAGER ? serviceOf(slice) : undefined;
