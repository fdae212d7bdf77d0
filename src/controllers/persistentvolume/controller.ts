// The shell that binds claims and volumes to each other.
import { rm } from "node:fs/promises";
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { claimsOf } from "../../api/rules/pod-references.ts";
import { storageClassOf, volumeIndexes, volumesFor } from "../../api/rules/volumes.ts";
import { isNotFound } from "../../api/status.ts";
import { keyOf, persistentVolumeClaims, persistentVolumes, pods, storageClasses } from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { type Controller, type ControllerContext, execute, queueOptions } from "../framework/context.ts";
import { UnseenWrites } from "../framework/unseen-writes.ts";
import { remove, type Write } from "../framework/write.ts";
import { reconcileClaim } from "./claim.ts";
import { folderOf, reconcileVolume } from "./volume.ts";

const CLAIM = "claim ";
const VOLUME = "volume ";

/** Of what a volume refers to; "" for one that is free. */
const claimKey = ({ spec: { claimRef } }: core.PersistentVolume): string => (claimRef ? `${claimRef.namespace}/${claimRef.name}` : "");

export function persistentVolumeBinder(ctx: ControllerContext): Controller {
  const sink = ctx.events("persistentvolume-controller");
  const claims = ctx.informers.for(persistentVolumeClaims);
  const volumes = ctx.informers.for(persistentVolumes);
  const classes = ctx.informers.for(storageClasses);
  const allPods = ctx.informers.for(pods);
  for (const [name, values] of Object.entries(volumeIndexes)) volumes.addIndex(name, values);
  claims.addIndex("waiting by class", (c) => (c.status?.phase === "Bound" || c.status?.phase === "Lost" ? [] : [storageClassOf(c)]));
  allPods.addIndex("claims without a node", (p) =>
    p.spec.nodeName ? [] : Array.from(claimsOf(p), (name) => `${p.metadata.namespace}/${name}`),
  );

  // Else the next claim would want the volume that this one has just been given.
  const own = new UnseenWrites(ctx.clock);
  const latest = <T extends KubeObject>(cached: T): T => own.latest(cached.metadata.uid!, cached);
  const carryOut = async (key: string, writes: readonly Write[]) => {
    for (const write of writes) {
      const stored = await execute(ctx.transport, sink, write);
      if (!stored) continue;
      own.wrote(stored.metadata.uid!, stored);
      queue.add(key);
    }
  };

  /** A cache that lags must not have a volume released, for its data goes with that. */
  const current = async ({ spec: { claimRef } }: core.PersistentVolume): Promise<core.PersistentVolumeClaim | undefined> => {
    if (!claimRef?.uid) return undefined;
    const known = claims.lister.get(`${claimRef.namespace}/${claimRef.name}`);
    if (known?.metadata.uid === claimRef.uid) return latest(known);
    const target = { ...persistentVolumeClaims, namespace: claimRef.namespace, name: claimRef.name! };
    return ctx.transport.get<core.PersistentVolumeClaim>(target).catch((error) => {
      if (isNotFound(error)) return undefined;
      throw error;
    });
  };

  const reconcile = async (key: string): Promise<void> => {
    if (key.startsWith(VOLUME)) {
      const cached = volumes.lister.get(key.slice(VOLUME.length));
      if (!cached) return;
      const volume = latest(cached);
      const claim = await current(volume);
      const folder = folderOf(volume, claim);
      if (folder === undefined) return carryOut(key, reconcileVolume(volume, claim));
      await rm(folder, { recursive: true, force: true });
      return carryOut(key, [remove(persistentVolumes, volume)]);
    }
    const name = key.slice(CLAIM.length);
    const cached = claims.lister.get(name);
    if (!cached) return;
    const claim = latest(cached);
    const asked = claim.spec.volumeName ? volumes.lister.get(claim.spec.volumeName) : undefined;
    const fitting = volumesFor(claim, volumes.lister);
    const writes = reconcileClaim({
      claim,
      volumes: (asked ? [asked, ...fitting] : fitting).map(latest),
      classes: classes.lister.list(),
      pods: allPods.lister.byIndex("claims without a node", name).map((p) => p.metadata.name!),
    });
    await carryOut(key, writes);
  };

  // One at a time: of two claims that want the same volume one has it before the other looks.
  const queue = new WorkQueue("persistentvolume", reconcile, queueOptions(ctx, 1));
  const wakeClaim = (c: core.PersistentVolumeClaim) => {
    queue.add(CLAIM + keyOf(c));
    if (c.spec.volumeName) queue.add(VOLUME + c.spec.volumeName);
  };
  const wakeVolume = (v: core.PersistentVolume) => {
    queue.add(VOLUME + v.metadata.name);
    if (v.spec.claimRef) queue.add(CLAIM + claimKey(v));
    else for (const c of claims.lister.byIndex("waiting by class", storageClassOf(v))) queue.add(CLAIM + keyOf(c));
  };
  claims.on({
    add: wakeClaim,
    update: (_, c) => wakeClaim(c),
    delete: (c) => {
      own.forget(c.metadata.uid!);
      for (const v of volumes.lister.byIndex("claim of volume", keyOf(c))) queue.add(VOLUME + v.metadata.name);
    },
  });
  volumes.on({
    add: wakeVolume,
    update: (before, v) => {
      if (before.spec.claimRef && claimKey(before) !== claimKey(v)) queue.add(CLAIM + claimKey(before));
      wakeVolume(v);
    },
    delete: (v) => {
      own.forget(v.metadata.uid!);
      if (v.spec.claimRef) queue.add(CLAIM + claimKey(v));
    },
  });
  const wakeClass = () => {
    // One without a class may have a default now.
    for (const c of claims.lister.list()) if (!c.spec.volumeName) queue.add(CLAIM + keyOf(c));
  };
  classes.on({ add: wakeClass, update: wakeClass });
  return { start: () => queue.start(), stop: () => queue.stop() };
}
