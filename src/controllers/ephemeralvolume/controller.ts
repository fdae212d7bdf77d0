// Creates the PVCs of generic ephemeral volumes
// (k8s.io/kubernetes/pkg/controller/volume/ephemeral).

import type * as core from "../../api/gen/core/v1.ts";
import { pvcNameOf } from "../../api/rules/pod-references.ts";
import { referenceTo } from "../../client/events.ts";
import { keyOf, persistentVolumeClaims, pods } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { controllerReference, isControlledBy } from "../framework/controller-ref-manager.ts";
import { Failures } from "../framework/failures.ts";
import { create } from "../framework/write.ts";

const ephemeralOf = (pod: core.Pod) =>
  (pod.spec.volumes ?? []).filter((volume) => volume.ephemeral);

/** The pod owns the PVC, so that they are deleted together. */
export function claimFor(pod: core.Pod, volume: core.Volume): core.PersistentVolumeClaim {
  const { metadata, spec } = volume.ephemeral!.volumeClaimTemplate!;
  return {
    metadata: {
      name: pvcNameOf(pod, volume)!,
      namespace: pod.metadata.namespace,
      ...(metadata?.labels ? { labels: metadata.labels } : {}),
      ...(metadata?.annotations ? { annotations: metadata.annotations } : {}),
      ownerReferences: [controllerReference(pods, pod)],
    },
    spec,
  };
}

export function ephemeralVolumeController(ctx: ControllerContext, workers: number): Controller {
  const sink = ctx.events("ephemeral_volume");
  const claims = ctx.informers.for(persistentVolumeClaims);
  const allPods = ctx.informers.for(pods);
  const queue = new WorkQueue(
    "ephemeral_volume",
    async (key) => {
      const pod = allPods.lister.get(key);
      if (!pod || pod.metadata.deletionTimestamp) return;
      const failures = new Failures();
      for (const volume of ephemeralOf(pod)) {
        const claim = claims.lister.get(`${pod.metadata.namespace}/${pvcNameOf(pod, volume)}`);
        if (!claim)
          await failures.attempt(() =>
            execute(ctx.transport, sink, create(persistentVolumeClaims, claimFor(pod, volume))),
          );
        else if (!isControlledBy(claim, pod)) {
          const message = `PVC ${keyOf(claim)} was not created for pod ${key} (pod is not owner)`;
          sink.event(
            referenceTo(pod, pods),
            "Warning",
            "ProvisioningFailed",
            `ephemeral volume ${volume.name}: ${message}`,
          );
          failures.add(new Error(message));
        }
      }
      failures.throwFirst();
    },
    queueOptions(ctx, workers),
  );
  const enqueue = (pod: core.Pod) => {
    if (ephemeralOf(pod).length > 0) queue.add(keyOf(pod));
  };
  allPods.on({ add: enqueue });
  claims.on({
    delete: (claim) => {
      const owner = claim.metadata.ownerReferences?.find((o) => o.controller && o.kind === "Pod");
      if (owner) queue.add(`${claim.metadata.namespace}/${owner.name}`);
    },
  });
  return { start: () => queue.start(), stop: () => queue.stop() };
}
