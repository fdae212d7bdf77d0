// Keeps claims, volumes and their classes until nobody uses them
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
import { type Controller, type ControllerContext, execute, queueOptions } from "../framework/context.ts";
import { update, updateStatus } from "../framework/write.ts";
import { changedFinalizers, claimsInUse, claimsOf, withUnused } from "./core.ts";

interface Kept<T> {
  readonly name: string;
  readonly of: Collection<T>;
  readonly finalizer: string;
  isUsed(object: T): boolean | Promise<boolean>;
  /** The object with a new status; undefined where it stays. */
  withStatus?(object: T): T | undefined;
  /** Calls back with the keys of what somebody may use no more. */
  onRelease?(look: (keys: readonly string[]) => void): void;
}

function protection<T extends KubeObject>(
  ctx: ControllerContext,
  { name, of, finalizer, isUsed, withStatus, onRelease }: Kept<T>,
): Controller {
  const sink = ctx.events(name);
  const all = ctx.informers.for(of);
  const queue = new WorkQueue(
    name,
    async (key) => {
      const object = all.lister.get(key);
      const finalizers = object && changedFinalizers(object, finalizer, object.metadata.deletionTimestamp ? await isUsed(object) : true);
      if (finalizers) await execute(ctx.transport, sink, update(of, { ...object, metadata: { ...object.metadata, finalizers } }));
      // After a write the informer brings the object back here.
      const changed = object && !finalizers ? withStatus?.(object) : undefined;
      if (changed) await execute(ctx.transport, sink, updateStatus(of, changed));
    },
    queueOptions(ctx, 2),
  );
  const look = (object: T) => queue.add(keyOf(object));
  all.on({ add: look, update: (_, now) => look(now) });
  onRelease?.((keys) => {
    for (const key of keys) queue.add(key);
  });
  return { start: () => queue.start(), stop: () => queue.stop() };
}

export function claimProtection(ctx: ControllerContext): Controller {
  const running = ctx.informers.for(pods);
  running.addIndex("kept claims", claimsOf);
  const marksUnused = ctx.gates.enabled("PersistentVolumeClaimUnusedSinceTime");
  const usedBy = marksUnused ? claimsInUse : () => [];
  running.addIndex("used claims", usedBy);
  return protection<core.PersistentVolumeClaim>(ctx, {
    name: "persistentvolumeclaim-protection-controller",
    of: persistentVolumeClaims,
    finalizer: storageFinalizers.persistentvolumeclaims,
    async isUsed(claim) {
      const key = keyOf(claim);
      if (running.lister.byIndex("kept claims", key).length > 0) return true;
      // Data goes with the claim: a pod that the cache has not seen yet keeps it, too.
      const { items } = await ctx.transport.list<core.Pod>({ ...pods, namespace: claim.metadata.namespace });
      return items.some((pod) => claimsOf(pod).includes(key));
    },
    withStatus: (claim) =>
      marksUnused ? withUnused(claim, running.lister.byIndex("used claims", keyOf(claim)).length > 0, ctx.clock.now()) : undefined,
    onRelease(look) {
      const changed = (pod: core.Pod) => look([...claimsOf(pod), ...usedBy(pod)]);
      running.on({ add: (pod) => look(usedBy(pod)), update: changed, delete: changed });
    },
  });
}

export const volumeProtection = (ctx: ControllerContext): Controller =>
  protection<core.PersistentVolume>(ctx, {
    name: "persistentvolume-protection-controller",
    of: persistentVolumes,
    finalizer: storageFinalizers.persistentvolumes,
    isUsed: (volume) => volume.status?.phase === "Bound",
  });

export function attributesClassProtection(ctx: ControllerContext): Controller {
  const claims = ctx.informers.for(persistentVolumeClaims);
  const volumes = ctx.informers.for(persistentVolumes);
  const classesOf = (c: core.PersistentVolumeClaim) =>
    [
      c.spec.volumeAttributesClassName,
      c.status?.currentVolumeAttributesClassName,
      c.status?.modifyVolumeStatus?.targetVolumeAttributesClassName,
    ].filter((name) => name !== undefined);
  const classOf = (v: core.PersistentVolume) => (v.spec.volumeAttributesClassName ? [v.spec.volumeAttributesClassName] : []);
  return protection<storage.VolumeAttributesClass>(ctx, {
    name: "volumeattributesclass-protection-controller",
    of: volumeAttributesClasses,
    finalizer: storageFinalizers.volumeattributesclasses,
    isUsed: ({ metadata: { name } }) =>
      claims.lister.list().some((c) => classesOf(c).includes(name!)) || volumes.lister.list().some((v) => classOf(v).includes(name!)),
    onRelease(look) {
      claims.on({ update: (before) => look(classesOf(before)), delete: (c) => look(classesOf(c)) });
      volumes.on({ update: (before) => look(classOf(before)), delete: (v) => look(classOf(v)) });
    },
  });
}
