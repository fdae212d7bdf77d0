// The attach/detach controller: syncs a node whenever the volumes of its pods change.

import type * as core from "../../api/gen/core/v1.ts";
import type * as storage from "../../api/gen/storage/v1.ts";
import { pvcNameOf } from "../../api/rules/pod-references.ts";
import { isTerminal } from "../../api/rules/pods.ts";
import { ignoreNotFound } from "../../api/status.ts";
import { type EventSink, referenceTo } from "../../client/events.ts";
import type { Informer } from "../../client/informer.ts";
import {
  csiDrivers,
  keyOf,
  nodes,
  persistentVolumeClaims,
  persistentVolumes,
  pods,
  resource,
  volumeAttachments,
} from "../../client/resources.ts";
import { type Outcome, WorkQueue } from "../../client/workqueue.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { Failures } from "../framework/failures.ts";
import { podsByNode } from "../framework/pods-by-node.ts";
import { attachmentName, reconcileNode, type VolumeToAttach } from "./core.ts";

/** In milliseconds (upstream's maxDurationBeforeRetry). */
const MAX_RETRY_DELAY = 122_000;

const BY_NODE = "node";
const BY_VOLUME = "volume";
const BY_CLAIM = "attached claims";

export const attachDetachController = (
  ctx: ControllerContext,
  forceDetachOnTimeout: boolean,
): Controller => new AttachDetachController(ctx, forceDetachOnTimeout);

class AttachDetachController implements Controller {
  readonly #ctx: ControllerContext;
  readonly #forceDetachOnTimeout: boolean;
  readonly #events: EventSink;
  readonly #queue: WorkQueue;
  readonly #nodes: Informer<core.Node>;
  readonly #pods: Informer<core.Pod>;
  readonly #claims: Informer<core.PersistentVolumeClaim>;
  readonly #volumes: Informer<core.PersistentVolume>;
  readonly #attachments: Informer<storage.VolumeAttachment>;
  readonly #drivers: Informer<storage.CSIDriver>;
  /** Attachments that were just created, and that the cache may not show yet. */
  readonly #created = new Map<string, storage.VolumeAttachment>();
  /** When each attachment stopped being needed. */
  readonly #detachRequestedAt = new Map<string, number>();

  constructor(ctx: ControllerContext, forceDetachOnTimeout: boolean) {
    this.#ctx = ctx;
    this.#forceDetachOnTimeout = forceDetachOnTimeout;
    this.#events = ctx.events("attachdetach-controller");
    this.#queue = new WorkQueue(
      "attach_detach",
      (name) => this.#reconcile(name),
      queueOptions(ctx, 8, MAX_RETRY_DELAY),
    );
    this.#drivers = ctx.informers.for(csiDrivers);
    this.#claims = ctx.informers.for(persistentVolumeClaims);
    this.#volumes = ctx.informers.for(persistentVolumes);
    this.#nodes = ctx.informers.for(nodes);
    this.#pods = ctx.informers
      .for(pods)
      .addIndex(podsByNode.name, podsByNode.values)
      .addIndex(BY_CLAIM, claimsOf);
    this.#attachments = ctx.informers
      .for(volumeAttachments)
      .addIndex(BY_NODE, (a) => [a.spec.nodeName])
      .addIndex(BY_VOLUME, (a) =>
        a.spec.source.persistentVolumeName ? [a.spec.source.persistentVolumeName] : [],
      );
    const enqueuePod = (pod: core.Pod) => {
      if (pod.spec.nodeName && claimsOf(pod).length > 0) this.#queue.add(pod.spec.nodeName);
    };
    this.#pods.on({ add: enqueuePod, update: (_, pod) => enqueuePod(pod), delete: enqueuePod });
    // A pod may reach the cache before its PVC or PV.
    const enqueueClaim = (claim: string) =>
      this.#pods.lister.byIndex(BY_CLAIM, claim).forEach(enqueuePod);
    const enqueueVolume = ({ spec: { claimRef } }: core.PersistentVolume) =>
      claimRef && enqueueClaim(`${claimRef.namespace}/${claimRef.name}`);
    this.#claims.on({
      add: (claim) => enqueueClaim(keyOf(claim)),
      update: (before, after) =>
        before.spec.volumeName !== after.spec.volumeName && enqueueClaim(keyOf(after)),
    });
    this.#volumes.on({ add: enqueueVolume });
    // A CSIDriver decides whether its volumes need attachments.
    const onDriver = () => this.#pods.lister.list().forEach(enqueuePod);
    this.#drivers.on({ add: onDriver, delete: onDriver });
    this.#nodes.on({
      add: ({ metadata }) => this.#queue.add(metadata.name!),
      update: (before, after) => {
        const key = ({ status, spec }: core.Node) =>
          JSON.stringify([status?.volumesInUse, status?.volumesAttached, spec?.taints]);
        if (this.#hasAttachments(after.metadata.name!) && key(before) !== key(after))
          this.#queue.add(after.metadata.name!);
      },
      delete: ({ metadata }) => this.#queue.add(metadata.name!),
    });
    const enqueueAttachment = (a: storage.VolumeAttachment) => this.#queue.add(a.spec.nodeName);
    this.#attachments.on({
      add: (a) => {
        this.#created.delete(a.metadata.name!);
        enqueueAttachment(a);
      },
      update: (before, after) => {
        this.#recordAttachEvents(before, after);
        enqueueAttachment(after);
      },
      delete: (deleted) => {
        this.#detachRequestedAt.delete(deleted.metadata.name!);
        enqueueAttachment(deleted);
        // Another node may wait for the volume.
        const volume = this.#volumes.lister.get(deleted.spec.source.persistentVolumeName ?? "");
        if (volume) enqueueVolume(volume);
      },
    });
  }

  start(): void {
    this.#queue.start();
  }

  stop(): Promise<void> {
    return this.#queue.stop();
  }

  async #getLiveNode(name: string): Promise<core.Node | undefined> {
    return resource(this.#ctx.transport, nodes).get(name).catch(ignoreNotFound);
  }

  #hasAttachments(node: string): boolean {
    return this.#attachments.lister.byIndex(BY_NODE, node).length > 0;
  }

  async #reconcile(name: string): Promise<Outcome> {
    const now = this.#ctx.clock.elapsed();
    const desired = this.#desiredVolumes(name);
    for (const key of desired.keys()) this.#detachRequestedAt.delete(key);
    const planWith = (node: core.Node | undefined) =>
      reconcileNode({
        name,
        node,
        desired,
        attachments: this.#attachments.lister.byIndex(BY_NODE, name),
        volume: (volume) => this.#volumes.lister.get(volume),
        otherAttachments: ({ metadata }) =>
          [
            ...this.#attachments.lister.byIndex(BY_VOLUME, metadata.name!),
            ...this.#created.values(),
          ].filter(
            ({ spec }) =>
              spec.source.persistentVolumeName === metadata.name && spec.nodeName !== name,
          ),
        unusedSince: (attachment) => {
          if (!this.#detachRequestedAt.has(attachment))
            this.#detachRequestedAt.set(attachment, now);
          return this.#detachRequestedAt.get(attachment)!;
        },
        now,
        forceDetachOnTimeout: this.#forceDetachOnTimeout,
      });
    let plan = planWith(this.#nodes.lister.get(name));
    // The cached node may not show yet that the kubelet has mounted the volume, so read the live
    // node before a detach.
    if (plan.writes.some(({ op }) => op === "delete"))
      plan = planWith(await this.#getLiveNode(name));
    const failures = new Failures();
    for (const write of plan.writes) {
      // Record the attachment first: another node may be synced while the request is in flight.
      if (write.op === "create")
        this.#created.set(write.object.metadata.name!, write.object as storage.VolumeAttachment);
      try {
        await execute(this.#ctx.transport, this.#events, write);
      } catch (error) {
        if (write.op === "create") this.#created.delete(write.object.metadata.name!);
        // No volume is detached while the node's status still offers it to the kubelet.
        if (write.op === "patch") throw error;
        failures.add(error);
      }
    }
    failures.throwFirst();
    return plan.requeueAfter === undefined ? undefined : { requeueAfter: plan.requeueAfter };
  }

  #desiredVolumes(node: string): Map<string, VolumeToAttach> {
    const desired = new Map<string, VolumeToAttach>();
    for (const pod of this.#pods.lister.byIndex(podsByNode.name, node)) {
      if (isTerminal(pod)) continue;
      for (const key of claimsOf(pod)) {
        const volume = this.#volumes.lister.get(
          this.#claims.lister.get(key)?.spec.volumeName ?? "",
        );
        const csi = volume?.spec.csi;
        if (!csi || this.#drivers.lister.get(csi.driver)?.spec.attachRequired === false) continue;
        const name = attachmentName(csi, node);
        desired.set(name, { volume, pods: [...(desired.get(name)?.pods ?? []), pod] });
      }
    }
    return desired;
  }

  /** Records the result of an attach as an event on each pod that uses the volume. */
  #recordAttachEvents(before: storage.VolumeAttachment, after: storage.VolumeAttachment): void {
    const volume = after.spec.source.persistentVolumeName;
    const error = after.status?.attachError?.message;
    const becameAttached = !before.status?.attached && after.status?.attached;
    if (!becameAttached && (!error || error === before.status?.attachError?.message)) return;
    for (const pod of this.#desiredVolumes(after.spec.nodeName).get(after.metadata.name!)?.pods ??
      []) {
      const podRef = referenceTo(pod, pods);
      if (becameAttached)
        this.#events.event(
          podRef,
          "Normal",
          "SuccessfulAttachVolume",
          `AttachVolume.Attach succeeded for volume "${volume}" `,
        );
      else
        this.#events.event(
          podRef,
          "Warning",
          "FailedAttachVolume",
          `AttachVolume.Attach failed for volume "${volume}" : ${error}`,
        );
    }
  }
}

const claimsOf = (pod: core.Pod): string[] =>
  (pod.spec.volumes ?? []).flatMap((volume) => {
    const claim = pvcNameOf(pod, volume);
    return claim ? [`${pod.metadata.namespace}/${claim}`] : [];
  });
