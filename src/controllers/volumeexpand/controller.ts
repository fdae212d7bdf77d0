// Records an ExternalExpanding event on PVCs that request more than their capacity
// (k8s.io/kubernetes/pkg/controller/volume/expand). Only a CSI driver's external resizer can expand
// a volume.
import type * as core from "../../api/gen/core/v1.ts";
import { compareQuantity } from "../../api/quantity.ts";
import { referenceTo } from "../../client/events.ts";
import { keyOf, persistentVolumeClaims } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { type Controller, type ControllerContext, queueOptions } from "../framework/context.ts";

export const needsExpansion = ({ spec, status }: core.PersistentVolumeClaim): boolean =>
  status?.phase === "Bound" &&
  compareQuantity(spec.resources?.requests?.storage ?? "0", status.capacity?.storage ?? "0") > 0;

export function volumeExpandController(ctx: ControllerContext): Controller {
  const sink = ctx.events("volume_expand");
  const claims = ctx.informers.for(persistentVolumeClaims);
  const queue = new WorkQueue(
    "volume_expand",
    (key) => {
      const claim = claims.lister.get(key);
      if (!claim || !needsExpansion(claim)) return;
      sink.event(
        referenceTo(claim, persistentVolumeClaims),
        "Normal",
        "ExternalExpanding",
        "waiting for an external controller to expand this PVC",
      );
    },
    queueOptions(ctx, 1),
  );
  const sizes = ({ spec, status }: core.PersistentVolumeClaim) =>
    `${spec.resources?.requests?.storage} ${status?.capacity?.storage}`;
  claims.on({
    add: (claim) => queue.add(keyOf(claim)),
    update: (before, after) => sizes(before) !== sizes(after) && queue.add(keyOf(after)),
  });
  return { start: () => queue.start(), stop: () => queue.stop() };
}
