// The attach/detach controller: syncs a node whenever the volumes of its pods change.

import type * as core from "../../api/gen/core/v1.ts";
import type * as storage from "../../api/gen/storage/v1.ts";
import { isReady } from "../../api/rules/conditions.ts";
import { ignoreNotFound, isAlreadyExists } from "../../api/status.ts";
import { type EventSink, referenceTo } from "../../client/events.ts";
import type { Informer } from "../../client/informer.ts";
import {
  nodes,
  persistentVolumes,
  pods,
  resource,
  volumeAttachments,
} from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { errorMessage } from "../../platform/errors.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { Failures } from "../framework/failures.ts";
import { create, patch, remove, type Write } from "../framework/write.ts";
import { attachFailure, type NodePlan, reconcileNode, type VolumeToAttach } from "./core.ts";
import { DesiredVolumes } from "./desired.ts";
import { Holders } from "./holders.ts";
import { attachmentCounts, timeAttachments } from "./metrics.ts";
import { attachmentName, sourceOf, uniqueVolumeName } from "./names.ts";

/** In milliseconds (upstream's maxDurationBeforeRetry). */
const MAX_RETRY_DELAY = 122_000;

const BY_NODE = "node";
const BY_VOLUME = "volume";

export const attachDetachController = (
  ctx: ControllerContext,
  forceDetachOnTimeout: boolean,
): Controller => new AttachDetachController(ctx, forceDetachOnTimeout);

/** What a node's sync depends on. */
const volumeStateOf = (node: core.Node): string =>
  JSON.stringify([
    node.status?.volumesInUse,
    node.status?.volumesAttached,
    node.spec?.taints,
    isReady(node),
  ]);

class AttachDetachController implements Controller {
  readonly #ctx: ControllerContext;
  readonly #forceDetachOnTimeout: boolean;
  readonly #events: EventSink;
  readonly #queue: WorkQueue;
  readonly #nodes: Informer<core.Node>;
  readonly #volumes: Informer<core.PersistentVolume>;
  readonly #attachments: Informer<storage.VolumeAttachment>;
  readonly #desired: DesiredVolumes;
  readonly #holders = new Holders();
  /** By node, the attachments whose creation was requested, and that the cache has not shown. */
  readonly #requested = new Map<string, Set<string>>();
  /** The UIDs of the attachments that this controller has deleted, and that the cache still has. */
  readonly #detaching = new Set<string>();
  /**
   * The attachments that a pod has needed, or that existed at the start. As upstream, others are
   * left to whoever has created them.
   */
  readonly #managed = new Set<string>();
  /** The last `volumesInUse` of deleted nodes. */
  readonly #lastInUse = new Map<string, readonly string[]>();
  /** The `since` of each node's last plan. */
  readonly #since = new Map<string, NodePlan["since"]>();

  constructor(ctx: ControllerContext, forceDetachOnTimeout: boolean) {
    this.#ctx = ctx;
    this.#forceDetachOnTimeout = forceDetachOnTimeout;
    this.#events = ctx.events("attachdetach-controller");
    this.#queue = new WorkQueue(
      "attach_detach",
      (name) => this.#reconcile(name),
      queueOptions(ctx, 8, MAX_RETRY_DELAY),
    );
    this.#desired = new DesiredVolumes(ctx.informers, (node) => this.#queue.add(node));
    this.#volumes = ctx.informers.for(persistentVolumes);
    this.#nodes = ctx.informers.for(nodes);
    this.#attachments = ctx.informers
      .for(volumeAttachments)
      .addIndex(BY_NODE, ({ spec }) => [spec.nodeName])
      .addIndex(BY_VOLUME, ({ spec }) => [spec.source.persistentVolumeName ?? ""]);
    this.#volumes.on({
      add: ({ metadata }) => {
        for (const attachment of this.#attachments.lister.byIndex(BY_VOLUME, metadata.name!))
          this.#onAttachment(attachment);
      },
    });
    this.#nodes.on({
      add: (node) => {
        this.#attachmentsOf(node.metadata.name!).forEach((each) => this.#identify(each));
        this.#queue.add(node.metadata.name!);
      },
      update: (before, after) => {
        const name = after.metadata.name!;
        const hasVolumes = after.status?.volumesAttached || this.#attachmentsOf(name).length > 0;
        if (hasVolumes && volumeStateOf(before) !== volumeStateOf(after)) this.#queue.add(name);
      },
      delete: ({ metadata, status }, { stale }) => {
        if (!stale) this.#lastInUse.set(metadata.name!, status?.volumesInUse ?? []);
        this.#queue.add(metadata.name!);
      },
    });
    this.#attachments.on({
      add: (attachment, isInitial) => {
        if (isInitial) this.#managed.add(attachment.metadata.name!);
        this.#onAttachment(attachment);
      },
      update: (before, after) => {
        if (!before.status?.attached && after.status?.attached) this.#reportSuccess(after);
        this.#onAttachment(after);
      },
      delete: ({ metadata, spec }) => {
        this.#detaching.delete(metadata.uid!);
        this.#managed.delete(metadata.name!);
        this.#release(metadata.name!);
        this.#queue.add(spec.nodeName);
      },
    });
    timeAttachments(ctx, this.#attachments);
  }

  readonly #collect = (): string =>
    attachmentCounts(
      this.#nodes.lister
        .list()
        .flatMap(({ metadata }) => [...this.#desired.of(metadata.name!).values()]),
      this.#attachments.lister.list(),
    );

  start(): void {
    this.#ctx.controllerMetrics?.collectors.add(this.#collect);
    this.#queue.start();
  }

  stop(): Promise<void> {
    this.#ctx.controllerMetrics?.collectors.delete(this.#collect);
    return this.#queue.stop();
  }

  #attachmentsOf(node: string): readonly storage.VolumeAttachment[] {
    return this.#attachments.lister.byIndex(BY_NODE, node);
  }

  #onAttachment(attachment: storage.VolumeAttachment): void {
    this.#requested.get(attachment.spec.nodeName)?.delete(attachment.metadata.name!);
    this.#identify(attachment);
    this.#queue.add(attachment.spec.nodeName);
  }

  /** Returns an attachment's volume. Once its PV is deleted, only the node's status tells it. */
  #identify({ metadata, spec }: storage.VolumeAttachment, node?: core.Node): string | undefined {
    const name = metadata.name!;
    const known = this.#holders.volumeOf(name);
    if (known) return known;
    const { status } = node ?? this.#nodes.lister.get(spec.nodeName) ?? {};
    const listed = [
      ...(status?.volumesInUse ?? []),
      ...(status?.volumesAttached ?? []).map((each) => each.name),
    ];
    const source =
      this.#volumes.lister.get(spec.source.persistentVolumeName ?? "")?.spec.csi ??
      listed.map(sourceOf).find((each) => each && attachmentName(each, spec.nodeName) === name);
    if (source) this.#holders.add(name, { volume: uniqueVolumeName(source), node: spec.nodeName });
    return this.#holders.volumeOf(name);
  }

  #release(attachment: string): void {
    for (const node of this.#holders.remove(attachment)) this.#queue.add(node);
  }

  async #reconcile(name: string): Promise<void> {
    const failures = new Failures();
    if (this.#requested.has(name)) await failures.attempt(() => this.#releaseUncreated(name));
    let node = this.#nodes.lister.get(name);
    let plan = this.#plan(name, node);
    // The cached node may not show yet that the kubelet has mounted the volume.
    if (plan.detach.length > 0 && node) {
      node = (await resource(this.#ctx.transport, nodes).get(name).catch(ignoreNotFound)) ?? node;
      plan = this.#plan(name, node);
    }
    this.#remember(name, plan);
    // No await may come between the plan and these reservations: other nodes sync meanwhile.
    const attaches = Array.from(plan.attach, ([attachment, wanted]) =>
      failures.attempt(() => this.#attach(attachment, wanted, name)),
    );
    for (const { pod, message } of plan.failures) this.#reportFailure(pod, message);
    await failures.attempt(async () => {
      await this.#updateStatus(node, plan);
      await Promise.all(plan.detach.map((each) => failures.attempt(() => this.#detach(each))));
    });
    await Promise.all(attaches);
    failures.throwFirst();
  }

  #plan(name: string, node: core.Node | undefined): NodePlan {
    const desired = this.#desired.of(name);
    for (const attachment of desired.keys()) this.#managed.add(attachment);
    return reconcileNode({
      gates: this.#ctx.gates,
      name,
      node,
      inUse: node ? (node.status?.volumesInUse ?? []) : this.#lastInUse.get(name),
      desired,
      attachments: this.#attachmentsOf(name)
        .filter(({ metadata }) => this.#managed.has(metadata.name!))
        .map((object) => ({
          object,
          volume: this.#identify(object, node),
          isDetaching: this.#detaching.has(object.metadata.uid!),
        })),
      usersElsewhere: ({ csi }) => {
        const others = this.#holders.blocking(uniqueVolumeName(csi), name);
        const usersOn = (other: string): core.Pod[] =>
          this.#desired.of(other).get(attachmentName(csi, other))?.pods ?? [];
        return others.length > 0 ? others.flatMap(usersOn) : undefined;
      },
      since: this.#since.get(name) ?? new Map(),
      now: this.#ctx.clock.elapsed(),
      forceDetachOnTimeout: this.#forceDetachOnTimeout,
    });
  }

  #remember(node: string, { since, requeueAfter }: NodePlan): void {
    if (since.size > 0) this.#since.set(node, since);
    else this.#since.delete(node);
    if (this.#nodes.lister.get(node) || this.#attachmentsOf(node).length === 0)
      this.#lastInUse.delete(node);
    if (requeueAfter !== undefined) this.#queue.addAfter(node, requeueAfter);
  }

  /** A create that has failed may still have been stored, so its volume is free only after a check. */
  async #releaseUncreated(node: string): Promise<void> {
    const requested = this.#requested.get(node)!;
    const desired = this.#desired.of(node);
    const attachments = resource(this.#ctx.transport, volumeAttachments);
    for (const name of [...requested]) {
      if (desired.has(name) && this.#nodes.lister.get(node)) continue;
      if (await attachments.get(name).catch(ignoreNotFound)) continue;
      requested.delete(name);
      this.#release(name);
    }
    if (requested.size === 0) this.#requested.delete(node);
  }

  async #attach(name: string, wanted: VolumeToAttach, nodeName: string): Promise<void> {
    const { volume, csi } = wanted;
    this.#holders.add(name, { volume: uniqueVolumeName(csi), node: nodeName });
    this.#requested.getOrInsertComputed(nodeName, () => new Set()).add(name);
    const source = { persistentVolumeName: volume.metadata.name! };
    const spec = { attacher: csi.driver, nodeName, source };
    try {
      await this.#execute(create(volumeAttachments, { metadata: { name }, spec }));
    } catch (error) {
      // The cache is behind, which is no failure of the volume.
      if (isAlreadyExists(error)) throw error;
      const cause = `kubernetes.io/csi: attacher.Attach failed: ${errorMessage(error)}`;
      for (const pod of wanted.pods) this.#reportFailure(pod, attachFailure(wanted, cause));
      throw error;
    }
  }

  /** The precondition keeps a volume listed that the kubelet has begun to mount since the read. */
  async #updateStatus(node: core.Node | undefined, { volumesAttached }: NodePlan): Promise<void> {
    if (!node || !volumesAttached) return;
    const { uid, resourceVersion } = node.metadata;
    const body = {
      metadata: { uid, resourceVersion },
      status: { volumesAttached: volumesAttached.length > 0 ? volumesAttached : null },
    };
    await this.#execute(patch(nodes, node, "merge", body, "status"));
  }

  async #detach(attachment: storage.VolumeAttachment): Promise<void> {
    await this.#execute(remove(volumeAttachments, attachment));
    const { name = "", uid = "" } = attachment.metadata;
    if (this.#attachments.lister.get(name)?.metadata.uid === uid) this.#detaching.add(uid);
  }

  #execute(write: Write): Promise<unknown> {
    return execute(this.#ctx.transport, this.#events, write);
  }

  #reportFailure(pod: core.Pod, message: string): void {
    this.#events.event(referenceTo(pod, pods), "Warning", "FailedAttachVolume", message);
  }

  #reportSuccess({ metadata, spec }: storage.VolumeAttachment): void {
    const message = `AttachVolume.Attach succeeded for volume "${spec.source.persistentVolumeName}" `;
    for (const pod of this.#desired.of(spec.nodeName).get(metadata.name!)?.pods ?? [])
      this.#events.event(referenceTo(pod, pods), "Normal", "SuccessfulAttachVolume", message);
  }
}
