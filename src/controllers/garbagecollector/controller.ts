// The garbage collector: watches every deletable resource, maintains the dependency graph, and
// checks with the API server before it deletes anything.

import type * as metaV1 from "../../api/gen/meta/v1.ts";
import { apiVersion, type KubeObject, parseApiVersion } from "../../api/object.ts";
import { isConflict, isNotFound, StatusError } from "../../api/status.ts";
import type { EventSink } from "../../client/events.ts";
import type { Collection } from "../../client/resources.ts";
import { type Outcome, WorkQueue } from "../../client/workqueue.ts";
import { errorMessage } from "../../platform/errors.ts";
import { backoffDelay } from "../../platform/time/backoff.ts";
import type { Timer } from "../../platform/time/clock.ts";
import type { Controller, ControllerContext } from "../framework/context.ts";
import { FIELD_MANAGER, queueOptions } from "../framework/context.ts";
import { type ApiResource, discover } from "../framework/discovery.ts";
import {
  type Decision,
  decideDeletion,
  FOREGROUND_FINALIZER,
  ORPHAN_FINALIZER,
  type OwnerState,
} from "./decision.ts";
import { blockingDependents, type Effects, Graph, type GraphNode, noEffects } from "./graph.ts";
import { formatIdentity, type Identity, ownerIdentity } from "./identity.ts";
import { RestMapper, UnknownKind } from "./rest-mapper.ts";

/** Milliseconds between discoveries of added and removed resources. */
const DISCOVERY_PERIOD = 30_000;
/**
 * Milliseconds from a change of a CRD to the next discovery. Upstream waits for the periodic
 * discovery, too slow for most tests.
 */
const CRD_DELAY = 500;
const CRDS = "apiextensions.k8s.io/customresourcedefinitions";
/** Milliseconds after which the workers start even if some informers have not synced. */
const SYNC_TIMEOUT = 30_000;
/** Milliseconds between checks that all informers have synced. */
const SYNC_PERIOD = 1_000;

export function garbageCollector(ctx: ControllerContext, workers: number): Controller {
  return new GarbageCollector(ctx, workers);
}

/** A cluster-scoped object refers to a namespaced owner. */
class UnknownNamespace extends Error {
  override readonly name = "UnknownNamespace";
}

interface Monitor {
  collection: Collection;
  /** Resolves when the graph has all objects of the first list. */
  synced: Promise<unknown>;
  hasSynced: () => boolean;
  /** No other controller uses the informer, so it can be stopped. */
  ownsInformer: boolean;
  unsubscribe: () => void;
}

class GarbageCollector implements Controller {
  readonly #ctx: ControllerContext;
  readonly #events: EventSink;
  readonly #graph = new Graph();
  readonly #mapper = new RestMapper();
  readonly #deletions: WorkQueue;
  readonly #orphanings: WorkQueue;
  /** By "group/resource". */
  readonly #monitors = new Map<string, Monitor>();
  #timer: Timer | undefined;
  #syncTimer: Timer | undefined;
  /** Whether `#timer` is set to the full discovery period. */
  #isIdle = false;
  #crdsChanged = false;
  /** The UIDs of objects whose deletion waits for a kind that is missing from discovery. */
  readonly #unresolved = new Set<string>();
  #stopped = false;

  constructor(ctx: ControllerContext, workers: number) {
    this.#ctx = ctx;
    this.#events = ctx.events("garbage-collector-controller");
    this.#deletions = new WorkQueue(
      "garbage_collector_attempt_to_delete",
      (uid) => this.#handleLookupErrors(uid, () => this.#attemptToDeleteItem(uid)),
      { ...queueOptions(ctx, workers), isPeriodic: true },
    );
    this.#orphanings = new WorkQueue(
      "garbage_collector_attempt_to_orphan",
      (uid) => this.#handleLookupErrors(uid, () => this.#attemptToOrphan(uid)),
      queueOptions(ctx, workers),
    );
  }

  start(): void {
    void this.#begin();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#syncTimer?.cancel();
    for (const { unsubscribe } of this.#monitors.values()) unsubscribe();
    await Promise.all([this.#deletions.stop(), this.#orphanings.stop()]);
  }

  async #begin(): Promise<void> {
    if (!(await this.#discover())) return;
    // One resource that cannot be listed must not block collection for all others.
    await Promise.race([
      Promise.all(this.#monitors.values().map(({ synced }) => synced)),
      new Promise<void>((resolve) => {
        this.#syncTimer = this.#ctx.clock.after(SYNC_TIMEOUT, resolve);
      }),
    ]);
    this.#syncTimer?.cancel();
    if (this.#stopped) return;
    this.#deletions.start();
    this.#orphanings.start();
  }

  /**
   * Resyncs the monitors with discovery, retrying until that succeeds, and schedules the next
   * resync.
   */
  async #discover(): Promise<boolean> {
    [this.#isIdle, this.#crdsChanged] = [false, false];
    for (let retries = 0; !this.#stopped; retries++) {
      try {
        await this.#resyncMonitors();
        if (this.#stopped) break;
        this.#scheduleDiscovery();
        return true;
      } catch (error) {
        this.#ctx.log.warn("Garbage collector failed to discover API resources", {
          err: errorMessage(error),
        });
        if (this.#stopped) break;
        await new Promise<void>((resolve) => {
          this.#timer = this.#ctx.clock.after(
            backoffDelay({ initial: 500, max: DISCOVERY_PERIOD }, retries),
            resolve,
          );
        });
      }
    }
    return false;
  }

  #scheduleDiscovery(): void {
    this.#timer?.cancel();
    this.#isIdle = !this.#crdsChanged;
    this.#timer = this.#ctx.clock.after(
      this.#isIdle ? DISCOVERY_PERIOD : CRD_DELAY,
      () => void this.#discover(),
      { isIdle: () => this.#isIdle },
    );
  }

  async #resyncMonitors(): Promise<void> {
    const found = await discover(this.#ctx.transport);
    if (this.#stopped) return;
    this.#mapper.update(found);
    const present = new Map<string, ApiResource>();
    for (const r of found.resources) {
      const collectable = ["list", "watch", "delete"].every((v) => r.verbs.includes(v));
      // Events are not watched, because they are numerous and normally have no owners or
      // dependents.
      const isEvents = r.resource === "events" && ["", "events.k8s.io"].includes(r.group);
      if (collectable && !isEvents) present.set(`${r.group}/${r.resource}`, r);
    }
    const isFirst = this.#monitors.size === 0;
    for (const [key, monitor] of this.#monitors) {
      const { collection, unsubscribe, ownsInformer } = monitor;
      // A group whose discovery failed may still exist.
      if (
        present.get(key)?.version === collection.version ||
        found.failures.some((f) => parseApiVersion(f.groupVersion).group === collection.group)
      )
        continue;
      unsubscribe();
      this.#monitors.delete(key);
      if (present.has(key)) this.#graph.markUnobserved(collection);
      if (ownsInformer) await this.#ctx.informers.drop(collection);
    }
    if (this.#stopped) return;
    const added = [...present].filter(([key]) => !this.#monitors.has(key));
    for (const [key, r] of added) this.#watch(key, r);
    for (const [key, collection] of isFirst ? [] : added)
      void this.#monitors.get(key)?.synced.then(() => {
        this.#processGraphChange((effects) => this.#graph.checkUnobserved(collection, effects));
      });
    if (added.length === 0) return;
    for (const uid of this.#unresolved) this.#deletions.add(uid);
    this.#unresolved.clear();
  }

  #watch(key: string, collection: Collection): void {
    const ownsInformer = !this.#ctx.informers.has(collection);
    const informer = this.#ctx.informers.for<KubeObject>(collection);
    const upsert = (o: KubeObject) => {
      this.#processGraphChange((effects) => this.#graph.upsert(collection, o, effects));
      if (key !== CRDS) return;
      this.#crdsChanged = true;
      if (this.#isIdle) this.#scheduleDiscovery();
    };
    const { remove: unsubscribe, visited } = informer.onInSlices({
      add: upsert,
      update: (_, o) => upsert(o),
      delete: (o) =>
        this.#processGraphChange((effects) => this.#graph.remove(collection, o, effects)),
    });
    let isVisited = visited === undefined;
    const synced = Promise.all([informer.synced, visited?.then(() => (isVisited = true))]);
    const hasSynced = (): boolean => isVisited && informer.hasSynced;
    this.#monitors.set(key, { collection, synced, hasSynced, ownsInformer, unsubscribe });
  }

  #processGraphChange(apply: (effects: Effects) => void): void {
    const effects = noEffects();
    apply(effects);
    for (const n of effects.attemptToDelete) this.#deletions.add(n.identity.uid);
    for (const n of effects.attemptToOrphan) this.#orphanings.add(n.identity.uid);
    for (const { dependent, ref } of effects.invalidNamespace) {
      const { namespace, ...involved } = dependent.identity;
      const owner = formatIdentity(ownerIdentity(ref, namespace));
      const message = `ownerRef ${owner} does not exist in namespace ${JSON.stringify(namespace ?? "")}`;
      this.#events.event(
        { ...involved, ...(namespace ? { namespace } : {}) },
        "Warning",
        "OwnerRefInvalidNamespace",
        message,
      );
    }
  }

  /**
   * An owner that cannot be looked up is not treated as deleted. Unknown kinds are retried after
   * the next discovery.
   */
  async #handleLookupErrors(uid: string, work: () => Promise<Outcome>): Promise<Outcome> {
    this.#unresolved.delete(uid);
    try {
      return await work();
    } catch (error) {
      if (error instanceof UnknownNamespace) return;
      if (!(error instanceof UnknownKind)) throw error;
      this.#ctx.log.info(
        "Skipping garbage collection of an object whose owner has an unknown kind",
        { err: error.message },
        5,
      );
      this.#unresolved.add(uid);
      return { requeueAfter: DISCOVERY_PERIOD };
    }
  }

  async #attemptToDeleteItem(uid: string): Promise<Outcome> {
    const node = this.#graph.get(uid);
    if (!node || (node.beingDeleted && !node.deletingDependents)) return;
    const collection = this.#collectionOf(node.identity);
    // A virtual node has its dependent's namespace, which is wrong for a cluster-scoped owner.
    if (node.virtual && !collection.namespaced)
      node.identity = { ...node.identity, namespace: undefined };
    const { identity } = node;
    const live = await this.#get(identity);
    if (!live) {
      this.#processGraphChange((effects) => this.#graph.markAbsent(identity, effects));
      return;
    }
    // The informer should observe the object, but may miss it during a relist, so check again
    // later.
    if (node.virtual) return { requeueAfter: DISCOVERY_PERIOD };
    if (node.deletingDependents) return this.#processDeletingDependentsItem(node);
    const owners: [metaV1.OwnerReference, OwnerState][] = [];
    for (const ref of live.metadata.ownerReferences ?? [])
      owners.push([ref, await this.#classifyReference(ownerIdentity(ref, identity.namespace))]);
    const finalizers = live.metadata.finalizers ?? [];
    const hasDeletingDependent = [...node.dependents].some((d) => d.deletingDependents);
    await this.#execute(
      collection,
      live,
      decideDeletion(owners, finalizers, node.dependents.size > 0, hasDeletingDependent),
    );
  }

  async #execute(collection: Collection, live: KubeObject, decision: Decision): Promise<void> {
    if (decision.action === "nothing") return;
    const target = targetOf(collection, live.metadata.namespace, live.metadata.name ?? "");
    const { uid, resourceVersion } = live.metadata;
    try {
      if (decision.action === "unlink") {
        await this.#ctx.transport.patch(
          target,
          "merge",
          { metadata: { uid, resourceVersion, ownerReferences: decision.remainingOwners } },
          { fieldManager: FIELD_MANAGER },
        );
        return;
      }
      let version = resourceVersion;
      if (decision.unblockOwners) {
        const owners = (live.metadata.ownerReferences ?? []).map((o) => ({
          ...o,
          blockOwnerDeletion: false,
        }));
        const body = { metadata: { uid, resourceVersion, ownerReferences: owners } };
        version = (
          await this.#ctx.transport.patch(target, "merge", body, { fieldManager: FIELD_MANAGER })
        ).metadata.resourceVersion;
      }
      this.#ctx.log.info(
        "Deleting item",
        {
          item: `${collection.resource}/${live.metadata.namespace ?? ""}/${live.metadata.name}`,
          propagation: decision.policy,
        },
        2,
      );
      // The resourceVersion precondition protects an object that has just gained another owner.
      await this.#ctx.transport.delete(target, {
        propagationPolicy: decision.policy,
        preconditions: { uid, resourceVersion: version },
      });
    } catch (error) {
      if (!isNotFound(error)) throw error;
    }
  }

  /** Foreground deletion: deletes the blocking dependents, then removes the finalizer. */
  async #processDeletingDependentsItem(node: GraphNode): Promise<void> {
    const blocking = blockingDependents(node);
    if (blocking.length === 0) await this.#removeFinalizer(node.identity, FOREGROUND_FINALIZER);
    for (const d of blocking) if (!d.deletingDependents) this.#deletions.add(d.identity.uid);
  }

  async #attemptToOrphan(uid: string): Promise<Outcome> {
    const owner = this.#graph.get(uid);
    if (!owner) return;
    // A dependent that is not in the graph yet would later be collected instead of orphaned.
    if (!this.#isSynced) return { requeueAfter: SYNC_PERIOD };
    await Promise.all(
      [...owner.dependents].map((d) => this.#removeOwnerReference(d.identity, uid)),
    );
    await this.#removeFinalizer(owner.identity, ORPHAN_FINALIZER);
  }

  get #isSynced(): boolean {
    return [...this.#monitors.values()].every((monitor) => monitor.hasSynced());
  }

  #removeOwnerReference(dependent: Identity, owner: string): Promise<void> {
    return this.#patchMetadata(dependent, ({ ownerReferences = [] }) => {
      const remaining = ownerReferences.filter((o) => o.uid !== owner);
      return remaining.length < ownerReferences.length ? { ownerReferences: remaining } : undefined;
    });
  }

  #removeFinalizer(identity: Identity, finalizer: string): Promise<void> {
    return this.#patchMetadata(identity, ({ finalizers = [] }) =>
      finalizers.includes(finalizer)
        ? { finalizers: finalizers.filter((f) => f !== finalizer) }
        : undefined,
    );
  }

  /** Patches the live object's metadata, and retries on conflicts. */
  async #patchMetadata(
    identity: Identity,
    change: (present: metaV1.ObjectMeta) => Partial<metaV1.ObjectMeta> | undefined,
  ): Promise<void> {
    const collection = this.#collectionOf(identity);
    for (let tries = 0; ; tries++) {
      const live = await this.#get(identity);
      const changes = live && change(live.metadata);
      if (!changes) return;
      const { uid, resourceVersion } = live.metadata;
      try {
        await this.#ctx.transport.patch(
          targetOf(collection, identity.namespace, identity.name),
          "merge",
          { metadata: { uid, resourceVersion, ...changes } },
          { fieldManager: FIELD_MANAGER },
        );
        return;
      } catch (error) {
        if (isNotFound(error)) return;
        if (!isConflict(error) || tries >= 5) throw error;
      }
    }
  }

  async #classifyReference(owner: Identity): Promise<OwnerState> {
    const { absentOwners } = this.#graph;
    const clusterScoped = { ...owner, namespace: undefined };
    if (absentOwners.has(owner) || absentOwners.has(clusterScoped)) return "dangling";
    const live = await this.#get(owner);
    if (!live) {
      absentOwners.add(this.#collectionOf(owner).namespaced ? owner : clusterScoped);
      return "dangling";
    }
    return live.metadata.deletionTimestamp &&
      live.metadata.finalizers?.includes(FOREGROUND_FINALIZER)
      ? "waiting"
      : "solid";
  }

  /**
   * Returns undefined if the object was deleted or has another UID. Throws if that cannot be
   * determined.
   */
  async #get(identity: Identity): Promise<KubeObject | undefined> {
    const collection = this.#collectionOf(identity);
    const namespace = collection.namespaced ? identity.namespace : undefined;
    if (collection.namespaced && !namespace)
      throw new UnknownNamespace("cluster-scoped objects cannot refer to namespaced owners");
    try {
      const found = await this.#ctx.transport.get(targetOf(collection, namespace, identity.name));
      return found.metadata.uid === identity.uid ? found : undefined;
    } catch (error) {
      if (!isNotFound(error)) throw error;
      // A resource that is not served is also a 404. One that names the object proves its absence.
      if (error instanceof StatusError && error.status.details?.name === identity.name)
        return undefined;
      return this.#findInList(collection, namespace, identity);
    }
  }

  /** For an aggregated API server whose 404 has no details. It may lack field selectors too. */
  async #findInList(
    collection: Collection,
    namespace: string | undefined,
    { uid }: Identity,
  ): Promise<KubeObject | undefined> {
    const { name: _, ...target } = targetOf(collection, namespace, "");
    try {
      const { items } = await this.#ctx.transport.list(target);
      return items.find(({ metadata }) => metadata.uid === uid);
    } catch (error) {
      throw new UnknownKind(
        `${apiVersion(collection)}/${collection.kind} is not served at the moment: ${errorMessage(error)}`,
      );
    }
  }

  #collectionOf({ apiVersion, kind }: Identity): Collection {
    return this.#mapper.find(apiVersion, kind);
  }
}

function targetOf(collection: Collection, namespace: string | undefined, name: string) {
  return {
    group: collection.group,
    version: collection.version,
    resource: collection.resource,
    ...(namespace ? { namespace } : {}),
    name,
  };
}
