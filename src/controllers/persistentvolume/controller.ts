// The PersistentVolume binder: watches PVCs and PVs, and executes the steps of claim.ts and
// volume.ts.

import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { pvcNamesOf } from "../../api/rules/pod-references.ts";
import { isTerminal } from "../../api/rules/pods.ts";
import {
  candidateVolumes,
  isDelayBindingMode,
  storageClassOf,
  volumeIndexes,
} from "../../api/rules/volumes.ts";
import { ignoreNotFound } from "../../api/status.ts";
import {
  keyOf,
  nodes,
  persistentVolumeClaims,
  persistentVolumes,
  pods,
  storageClasses,
} from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { QUIET_PERIOD, QuietPeriods } from "../../platform/time/quiet-period.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { Expectations } from "../framework/expectations.ts";
import type { ManagerSettings } from "../framework/settings.ts";
import { remove, type Write } from "../framework/write.ts";
import { syncClaim } from "./claim.ts";
import { timeOperations, volumeCounts } from "./metrics.ts";
import { abandonVolume, failVolume, hostPathToDelete, syncVolume, waitsForNode } from "./volume.ts";

/** In milliseconds. Upstream syncs every PVC and PV this often. */
const MAX_RETRY_DELAY = 15_000;

const CLAIM = "claim ";
const VOLUME = "volume ";

/** The key of the PV's claimRef, or "" if it has none. */
const claimKey = ({ spec: { claimRef } }: core.PersistentVolume): string =>
  claimRef ? `${claimRef.namespace}/${claimRef.name}` : "";

const unscheduledClaimsOf = (pod: core.Pod): string[] =>
  pod.spec.nodeName || isTerminal(pod)
    ? []
    : Array.from(pvcNamesOf(pod), (name) => `${pod.metadata.namespace}/${name}`);

export function persistentVolumeBinder(
  ctx: ControllerContext,
  { deleteHostPath, enableDynamicProvisioning }: ManagerSettings,
): Controller {
  const sink = ctx.events("persistentvolume-controller");
  const claims = ctx.informers.for(persistentVolumeClaims);
  const volumes = ctx.informers.for(persistentVolumes);
  const classes = ctx.informers.for(storageClasses);
  const allPods = ctx.informers.for(pods);
  const allNodes = ctx.informers.for(nodes);
  for (const [name, values] of Object.entries(volumeIndexes)) volumes.addIndex(name, values);
  claims.addIndex("requested volume", ({ spec }) => (spec.volumeName ? [spec.volumeName] : []));
  claims.addIndex("waiting by class", (c) => (c.spec.volumeName ? [] : [storageClassOf(c)]));
  allPods.addIndex("claims without a node", unscheduledClaimsOf);

  // Without expectations, the next PVC could choose a PV that was just bound.
  const expectations = new Expectations(ctx.clock);
  const latest = <T extends KubeObject>(cached: T): T =>
    expectations.latest(cached.metadata.uid!, cached);
  const executeWrites = async (key: string, writes: readonly Write[]) => {
    for (const write of writes) {
      const stored = await execute(ctx.transport, sink, write);
      if (!stored) continue;
      expectations.expectWrite(stored.metadata.uid!, stored);
      // A webhook may undo the change, and the next sync would then plan the same write.
      const sent = "object" in write ? write.object : write.target;
      if (stored.metadata.resourceVersion === sent.metadata.resourceVersion)
        queue.addAfter(key, MAX_RETRY_DELAY);
      else queue.add(key);
    }
  };

  /** Confirms a PVC's absence with the API server, because releasing a PV can delete its data. */
  const getClaim = async ({
    spec: { claimRef },
  }: core.PersistentVolume): Promise<core.PersistentVolumeClaim | undefined> => {
    if (!claimRef?.uid) return undefined;
    const known = claims.lister.get(`${claimRef.namespace}/${claimRef.name}`);
    if (known?.metadata.uid === claimRef.uid) return latest(known);
    const target = {
      ...persistentVolumeClaims,
      namespace: claimRef.namespace,
      name: claimRef.name!,
    };
    return ctx.transport.get<core.PersistentVolumeClaim>(target).catch(ignoreNotFound);
  };

  const deleteVolume = async (
    key: string,
    volume: core.PersistentVolume,
    directory: string,
  ): Promise<void> => {
    const live = await ctx.transport
      .get({ ...persistentVolumes, name: volume.metadata.name! })
      .catch(ignoreNotFound);
    // The cache may lack a change to Retain or a new claim. The event of that change syncs the PV
    // again.
    if (live?.metadata.resourceVersion !== volume.metadata.resourceVersion) return;
    try {
      await deleteHostPath?.(directory);
    } catch (error) {
      await executeWrites(key, failVolume(volume, "VolumeFailedDelete", (error as Error).message));
      throw error;
    }
    await executeWrites(key, [remove(persistentVolumes, volume)]);
  };

  const reconcile = async (key: string): Promise<void> => {
    if (key.startsWith(VOLUME)) {
      const cached = volumes.lister.get(key.slice(VOLUME.length));
      if (!cached) return;
      const volume = latest(cached);
      const abandoning = waitsForNode(volume) ? abandonVolume(volume, allNodes.lister.list()) : [];
      if (abandoning.length > 0) return executeWrites(key, abandoning);
      const claim = await getClaim(volume);
      const directory = hostPathToDelete(volume, claim);
      if (directory === undefined) return executeWrites(key, syncVolume(volume, claim));
      return deleteVolume(key, volume, directory);
    }
    const name = key.slice(CLAIM.length);
    const cached = claims.lister.get(name);
    if (!cached) return;
    const claim = latest(cached);
    const requested = claim.spec.volumeName ? volumes.lister.get(claim.spec.volumeName) : undefined;
    const fitting = candidateVolumes(claim, volumes.lister);
    const writes = syncClaim({
      enableDynamicProvisioning,
      claim,
      volumes: (requested ? [requested, ...fitting] : fitting).map(latest),
      classes: classes.lister.list(),
      unscheduledPods: allPods.lister
        .byIndex("claims without a node", name)
        .map((p) => p.metadata.name!),
    });
    await executeWrites(key, writes);
  };

  // With one worker, two PVCs cannot race for a PV.
  const queue = new WorkQueue("persistentvolume", reconcile, queueOptions(ctx, 1, MAX_RETRY_DELAY));
  const enqueueClaim = (c: core.PersistentVolumeClaim) => {
    queue.add(CLAIM + keyOf(c));
    if (c.spec.volumeName) queue.add(VOLUME + c.spec.volumeName);
  };
  const enqueueClaimsBy = (index: string, value: string): void => {
    for (const c of claims.lister.byIndex(index, value)) queue.add(CLAIM + keyOf(c));
  };
  // A binding is permanent, so the PVCs that name no PV choose only when all new PVs and
  // StorageClasses are there. Upstream retries them every 15 s.
  const quiet = new QuietPeriods(ctx.clock, (name) => enqueueClaimsBy("waiting by class", name));
  const enqueueVolume = (v: core.PersistentVolume) => {
    queue.add(VOLUME + v.metadata.name);
    if (v.spec.claimRef) return queue.add(CLAIM + claimKey(v));
    enqueueClaimsBy("requested volume", v.metadata.name!);
    quiet.changed(storageClassOf(v));
  };
  claims.on({
    add: enqueueClaim,
    update: (_, c) => enqueueClaim(c),
    delete: (c) => {
      expectations.forget(c.metadata.uid!);
      for (const v of volumes.lister.byIndex("claim of volume", keyOf(c)))
        queue.add(VOLUME + v.metadata.name);
    },
  });
  volumes.on({
    add: enqueueVolume,
    update: (before, v) => {
      if (before.spec.claimRef && claimKey(before) !== claimKey(v))
        queue.add(CLAIM + claimKey(before));
      enqueueVolume(v);
    },
    delete: (v) => {
      expectations.forget(v.metadata.uid!);
      if (v.spec.claimRef) queue.add(CLAIM + claimKey(v));
    },
  });
  allNodes.on({
    delete: () => {
      for (const volume of volumes.lister.list()) if (waitsForNode(volume)) enqueueVolume(volume);
    },
  });
  // A PVC reports the pods that it waits for, unless they are scheduled right away.
  allPods.on({
    add: (pod) => {
      for (const key of unscheduledClaimsOf(pod)) {
        const claim = claims.lister.get(key);
        if (!claim || claim.spec.volumeName) continue;
        if (isDelayBindingMode(classes.lister.get(storageClassOf(claim))))
          queue.addAfter(CLAIM + key, QUIET_PERIOD);
      }
    },
  });
  const onClass = ({ metadata }: KubeObject): void => {
    quiet.changed(metadata.name!);
    // A PVC without a StorageClass may have a default now.
    quiet.changed("");
  };
  classes.on({ add: onClass, update: (_, changed) => onClass(changed) });
  timeOperations(ctx, claims, volumes);
  const collect = (): string => volumeCounts(volumes.lister.list(), claims.lister.list());
  return {
    start() {
      ctx.controllerMetrics?.collectors.add(collect);
      queue.start();
    },
    async stop() {
      ctx.controllerMetrics?.collectors.delete(collect);
      await queue.stop();
      quiet.stop();
    },
  };
}
