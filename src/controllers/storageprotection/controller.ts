// Protects PVCs, PVs and VolumeAttributesClasses from deletion while they are in use
// (pkg/controller/volume/{pvcprotection,pvprotection,vacprotection}).
import type * as core from "../../api/gen/core/v1.ts";
import type * as storage from "../../api/gen/storage/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { storageFinalizers } from "../../api/rules/well-known.ts";
import {
  type Collection,
  keyOf,
  persistentVolumeClaims,
  persistentVolumes,
  pods,
  volumeAttributesClasses,
} from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { update, updateStatus } from "../framework/write.ts";
import { changedFinalizers, claimsInUse, protectedClaims, withUnusedCondition } from "./core.ts";

interface ProtectedResource<T> {
  readonly name: string;
  readonly of: Collection<T>;
  readonly finalizer: string;
  isUsed(object: T): boolean | Promise<boolean>;
  /** Returns the object with a new status, or undefined if it is up to date. */
  withStatus?(object: T): T | undefined;
  /** Registers a callback for the keys of objects that may have become unused. */
  onRelease?(enqueue: (keys: readonly string[]) => void): void;
}

function protectionController<T extends KubeObject>(
  ctx: ControllerContext,
  { name, of, finalizer, isUsed, withStatus, onRelease }: ProtectedResource<T>,
): Controller {
  const sink = ctx.events(name);
  const all = ctx.informers.for(of);
  const queue = new WorkQueue(
    name,
    async (key) => {
      const object = all.lister.get(key);
      const finalizers =
        object &&
        changedFinalizers(
          object,
          finalizer,
          object.metadata.deletionTimestamp ? await isUsed(object) : true,
        );
      if (finalizers)
        await execute(
          ctx.transport,
          sink,
          update(of, { ...object, metadata: { ...object.metadata, finalizers } }),
        );
      // After a write, the watch event requeues the object.
      const changed = object && !finalizers ? withStatus?.(object) : undefined;
      if (changed) await execute(ctx.transport, sink, updateStatus(of, changed));
    },
    queueOptions(ctx, 2),
  );
  const enqueue = (object: T) => queue.add(keyOf(object));
  all.on({ add: enqueue, update: (_, object) => enqueue(object) });
  onRelease?.((keys) => {
    for (const key of keys) queue.add(key);
  });
  return { start: () => queue.start(), stop: () => queue.stop() };
}

export function pvcProtectionController(ctx: ControllerContext): Controller {
  const allPods = ctx.informers.for(pods);
  allPods.addIndex("kept claims", protectedClaims);
  const reportsUnused = ctx.gates.enabled("PersistentVolumeClaimUnusedSinceTime");
  const usedBy = reportsUnused ? claimsInUse : () => [];
  allPods.addIndex("used claims", usedBy);
  return protectionController<core.PersistentVolumeClaim>(ctx, {
    name: "persistentvolumeclaim-protection-controller",
    of: persistentVolumeClaims,
    finalizer: storageFinalizers.persistentvolumeclaims,
    async isUsed(claim) {
      const key = keyOf(claim);
      if (allPods.lister.byIndex("kept claims", key).length > 0) return true;
      // Deleting a PVC can delete its data, so also check for pods that the cache has not seen.
      const { items } = await ctx.transport.list<core.Pod>({
        ...pods,
        namespace: claim.metadata.namespace,
      });
      return items.some((pod) => protectedClaims(pod).includes(key));
    },
    withStatus: (claim) =>
      reportsUnused
        ? withUnusedCondition(
            claim,
            allPods.lister.byIndex("used claims", keyOf(claim)).length > 0,
            ctx.clock.now(),
          )
        : undefined,
    onRelease(enqueue) {
      const changed = (pod: core.Pod) => enqueue([...protectedClaims(pod), ...usedBy(pod)]);
      allPods.on({ add: (pod) => enqueue(usedBy(pod)), update: changed, delete: changed });
    },
  });
}

export const pvProtectionController = (ctx: ControllerContext): Controller =>
  protectionController<core.PersistentVolume>(ctx, {
    name: "persistentvolume-protection-controller",
    of: persistentVolumes,
    finalizer: storageFinalizers.persistentvolumes,
    isUsed: (volume) => volume.status?.phase === "Bound",
  });

export function vacProtectionController(ctx: ControllerContext): Controller {
  const claims = ctx.informers.for(persistentVolumeClaims);
  const volumes = ctx.informers.for(persistentVolumes);
  const classesOf = (c: core.PersistentVolumeClaim) =>
    [
      c.spec.volumeAttributesClassName,
      c.status?.currentVolumeAttributesClassName,
      c.status?.modifyVolumeStatus?.targetVolumeAttributesClassName,
    ].filter((name) => name !== undefined);
  const classOf = (v: core.PersistentVolume) =>
    v.spec.volumeAttributesClassName ? [v.spec.volumeAttributesClassName] : [];
  return protectionController<storage.VolumeAttributesClass>(ctx, {
    name: "volumeattributesclass-protection-controller",
    of: volumeAttributesClasses,
    finalizer: storageFinalizers.volumeattributesclasses,
    isUsed: ({ metadata: { name } }) =>
      claims.lister.list().some((c) => classesOf(c).includes(name!)) ||
      volumes.lister.list().some((v) => classOf(v).includes(name!)),
    onRelease(enqueue) {
      claims.on({
        update: (before) => enqueue(classesOf(before)),
        delete: (c) => enqueue(classesOf(c)),
      });
      volumes.on({
        update: (before) => enqueue(classOf(before)),
        delete: (v) => enqueue(classOf(v)),
      });
    },
  });
}
