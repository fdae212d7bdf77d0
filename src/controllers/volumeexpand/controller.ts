// Records an ExternalExpanding event on PVCs that request more than their capacity
// (k8s.io/kubernetes/pkg/controller/volume/expand). Only a CSI driver's external resizer can expand
// a volume.
import type * as core from "../../api/gen/core/v1.ts";
import { compareQuantity } from "../../api/quantity.ts";
import { referenceTo } from "../../client/events.ts";
import {
  keyOf,
  persistentVolumeClaims,
  persistentVolumes,
  resource,
} from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { type Controller, type ControllerContext, queueOptions } from "../framework/context.ts";

const requestOf = ({ spec }: core.PersistentVolumeClaim): string =>
  spec.resources?.requests?.storage ?? "0";
const capacityOf = ({ status }: core.PersistentVolumeClaim): string =>
  status?.capacity?.storage ?? "0";

export const needsExpansion = (claim: core.PersistentVolumeClaim): boolean =>
  claim.status?.phase === "Bound" && compareQuantity(requestOf(claim), capacityOf(claim)) > 0;

export function volumeExpandController(ctx: ControllerContext): Controller {
  const sink = ctx.events("volume_expand");
  const claims = ctx.informers.for(persistentVolumeClaims);
  const queue = new WorkQueue(
    "volume_expand",
    async (key) => {
      const claim = claims.lister.get(key);
      if (!claim || !needsExpansion(claim)) return;
      const name = claim.spec.volumeName ?? "";
      const volume = await resource(ctx.transport, persistentVolumes).get(name);
      if (volume.spec.claimRef?.uid !== claim.metadata.uid)
        throw new Error(`PersistentVolume ${name} is not bound to ${key}`);
      sink.event(
        referenceTo(claim, persistentVolumeClaims),
        "Normal",
        "ExternalExpanding",
        "waiting for an external controller to expand this PVC",
      );
    },
    queueOptions(ctx, 1),
  );
  claims.on({
    add: (claim) => queue.add(keyOf(claim)),
    update: (before, after) => {
      if ([requestOf, capacityOf].some((size) => compareQuantity(size(after), size(before)) > 0))
        queue.add(keyOf(after));
    },
  });
  return { start: () => queue.start(), stop: () => queue.stop() };
}
