// The shell of garbage collection: watches every kind that can be deleted,
// keeps the graph, and asks the apiserver before it deletes anything.
import type * as metaV1 from "../../api/gen/meta/v1.ts";
import { apiVersion, type KubeObject, parseApiVersion } from "../../api/object.ts";
import { isConflict, isNotFound, StatusError } from "../../api/status.ts";
import type { Timer } from "../../client/clock.ts";
import type { EventSink } from "../../client/events.ts";
import type { Informer } from "../../client/informer.ts";
import type { Collection } from "../../client/resources.ts";
import { type Outcome, WorkQueue } from "../../client/workqueue.ts";
import type { Controller, ControllerContext } from "../framework/context.ts";
import { FIELD_MANAGER, queueOptions } from "../framework/context.ts";
import { type Discovered, discover } from "../framework/discovery.ts";
import { blockingDependents, type Effects, Graph, type GraphNode, noEffects } from "./graph.ts";
import { describe, type Identity, referredTo } from "./identity.ts";
import { RestMapper, UnknownKind } from "./mapper.ts";
import { FOREGROUND_FINALIZER, judge, ORPHAN_FINALIZER, type OwnerState, type Verdict } from "./verdict.ts";

/** Milliseconds between looks for kinds that have come or gone. */
const DISCOVERY_PERIOD = 30_000;
/** Milliseconds from a change of a CRD to the next discovery. Upstream waits for the period, which outlasts most tests. */
const CRD_DELAY = 500;
const CRDS = "apiextensions.k8s.io/customresourcedefinitions";
/** Milliseconds after which work begins although some kinds have not shown their objects. */
const SYNC_TIMEOUT = 30_000;
/** Milliseconds between looks whether all kinds have. */
const SYNC_PERIOD = 1_000;

export function garbageCollector(ctx: ControllerContext, workers: number): Controller {
  return new GarbageCollector(ctx, workers);
}

/** An object that belongs to no namespace names an owner that can only be in one: which is not known. */
class UnknownNamespace extends Error {
  override readonly name = "UnknownNamespace";
}

interface Watched {
  of: Collection;
  informer: Informer<KubeObject>;
  /** No other controller looks at this kind, so its informer may end. */
  alone: boolean;
  off: () => void;
}

class GarbageCollector implements Controller {
  readonly #ctx: ControllerContext;
  readonly #events: EventSink;
  readonly #graph = new Graph();
  readonly #mapper = new RestMapper();
  readonly #deletions: WorkQueue;
  readonly #orphanings: WorkQueue;
  /** By "group/resource". */
  readonly #watched = new Map<string, Watched>();
  #timer: Timer | undefined;
  /** Ends the waiting for kinds that don't show their objects. */
  #patience: Timer | undefined;
  /** Whether `#timer` waits for the whole period. */
  #isIdle = false;
  #crdsChanged = false;
  /** UIDs whose deletion waits for a kind that discovery did not have. */
  readonly #unresolved = new Set<string>();
  #stopped = false;

  constructor(ctx: ControllerContext, workers: number) {
    this.#ctx = ctx;
    this.#events = ctx.events("garbage-collector-controller");
    const options = queueOptions(ctx, workers);
    this.#deletions = new WorkQueue(
      "garbage_collector_attempt_to_delete",
      (uid) => this.#resolvable(uid, () => this.#attempt(uid)),
      options,
    );
    this.#orphanings = new WorkQueue(
      "garbage_collector_attempt_to_orphan",
      (uid) => this.#resolvable(uid, () => this.#orphan(uid)),
      options,
    );
  }

  start(): void {
    void this.#begin();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#patience?.cancel();
    for (const { off } of this.#watched.values()) off();
    await Promise.all([this.#deletions.stop(), this.#orphanings.stop()]);
  }

  async #begin(): Promise<void> {
    if (!(await this.#discover())) return;
    // One kind that can't be listed must not keep the garbage of all others.
    await Promise.race([
      Promise.all(this.#watched.values().map(({ informer }) => informer.synced)),
      new Promise<void>((resolve) => {
        this.#patience = this.#ctx.clock.after(SYNC_TIMEOUT, resolve);
      }),
    ]);
    this.#patience?.cancel();
    if (this.#stopped) return;
    this.#deletions.start();
    this.#orphanings.start();
  }

  /** Watches what is new, forgets what is gone, and comes back later. Keeps trying until the first one works. */
  async #discover(): Promise<boolean> {
    [this.#isIdle, this.#crdsChanged] = [false, false];
    for (let delay = 500; !this.#stopped; delay = Math.min(delay * 2, DISCOVERY_PERIOD)) {
      try {
        await this.#sync();
        if (this.#stopped) break;
        this.#scheduleDiscovery();
        return true;
      } catch (error) {
        this.#ctx.log.warn("Garbage collector failed to discover API resources", {
          err: error instanceof Error ? error.message : String(error),
        });
        if (this.#stopped) break;
        await new Promise<void>((resolve) => {
          this.#timer = this.#ctx.clock.after(delay, resolve);
        });
      }
    }
    return false;
  }

  #scheduleDiscovery(): void {
    this.#timer?.cancel();
    this.#isIdle = !this.#crdsChanged;
    this.#timer = this.#ctx.clock.after(this.#isIdle ? DISCOVERY_PERIOD : CRD_DELAY, () => void this.#discover());
  }

  async #sync(): Promise<void> {
    const found = await discover(this.#ctx.transport);
    if (this.#stopped) return;
    this.#mapper.update(found);
    const present = new Map<string, Discovered>();
    for (const r of found.resources) {
      const collectable = ["list", "watch", "delete"].every((v) => r.verbs.includes(v));
      // Events own nothing, are owned by nothing, and there are very many.
      if (collectable && r.resource !== "events") present.set(`${r.group}/${r.resource}`, r);
    }
    for (const [key, watched] of this.#watched) {
      const { of, off, alone } = watched;
      // A group that did not answer is not gone.
      if (present.get(key)?.version === of.version || found.failures.some((f) => parseApiVersion(f.groupVersion).group === of.group))
        continue;
      off();
      this.#watched.delete(key);
      if (alone) await this.#ctx.informers.drop(of);
    }
    if (this.#stopped) return;
    const added = [...present].filter(([key]) => !this.#watched.has(key));
    for (const [key, r] of added) this.#watch(key, r);
    if (added.length === 0) return;
    for (const uid of this.#unresolved) this.#deletions.add(uid);
    this.#unresolved.clear();
  }

  #watch(key: string, of: Collection): void {
    const alone = !this.#ctx.informers.has(of);
    const informer = this.#ctx.informers.for<KubeObject>(of);
    const upsert = (o: KubeObject) => {
      this.#change((effects) => this.#graph.upsert(of, o, effects));
      if (key !== CRDS) return;
      this.#crdsChanged = true;
      if (this.#isIdle) this.#scheduleDiscovery();
    };
    const off = informer.on({
      add: upsert,
      update: (_, o) => upsert(o),
      delete: (o) => this.#change((effects) => this.#graph.remove(of, o, effects)),
    });
    this.#watched.set(key, { of, informer, alone, off });
  }

  #change(apply: (effects: Effects) => void): void {
    const effects = noEffects();
    apply(effects);
    for (const n of effects.attempt) this.#deletions.add(n.identity.uid);
    for (const n of effects.orphan) this.#orphanings.add(n.identity.uid);
    for (const { dependent, ref } of effects.misplaced) {
      const { namespace, ...about } = dependent.identity;
      const owner = describe(referredTo(ref, namespace));
      const message = `ownerRef ${owner} does not exist in namespace ${JSON.stringify(namespace ?? "")}`;
      this.#events.event({ ...about, ...(namespace ? { namespace } : {}) }, "Warning", "OwnerRefInvalidNamespace", message);
    }
  }

  /** What can't be looked up is not gone: it is left alone, and looked up again where that may help. */
  async #resolvable(uid: string, work: () => Promise<Outcome>): Promise<Outcome> {
    this.#unresolved.delete(uid);
    try {
      return await work();
    } catch (error) {
      if (error instanceof UnknownNamespace) return;
      if (!(error instanceof UnknownKind)) throw error;
      this.#ctx.log.info("Skipping garbage collection of an object whose owner has an unknown kind", { err: error.message }, 5);
      this.#unresolved.add(uid);
      return { requeueAfter: DISCOVERY_PERIOD };
    }
  }

  async #attempt(uid: string): Promise<Outcome> {
    const node = this.#graph.get(uid);
    if (!node || (node.beingDeleted && !node.deletingDependents)) return;
    const of = this.#collectionOf(node.identity);
    // Hearsay gave it the namespace of who named it.
    if (node.virtual && !of.namespaced) node.identity = { ...node.identity, namespace: undefined };
    const { identity } = node;
    const live = await this.#get(identity);
    if (!live) {
      this.#change((effects) => this.#graph.missing(identity, effects));
      return;
    }
    // It exists, and its informer will show it; unless it came and went while that was away.
    if (node.virtual) return { requeueAfter: DISCOVERY_PERIOD };
    if (node.deletingDependents) return this.#waitForDependents(node);
    const owners: [metaV1.OwnerReference, OwnerState][] = [];
    for (const ref of live.metadata.ownerReferences ?? []) owners.push([ref, await this.#ownerState(referredTo(ref, identity.namespace))]);
    const finalizers = live.metadata.finalizers ?? [];
    const dependentsDelete = [...node.dependents].some((d) => d.deletingDependents);
    await this.#carryOut(of, live, judge(owners, finalizers, node.dependents.size > 0, dependentsDelete));
  }

  async #carryOut(of: Collection, live: KubeObject, verdict: Verdict): Promise<void> {
    if (verdict.do === "nothing") return;
    const target = targetOf(of, live.metadata.namespace, live.metadata.name ?? "");
    const { uid, resourceVersion } = live.metadata;
    try {
      if (verdict.do === "unlink") {
        await this.#ctx.transport.patch(
          target,
          "merge",
          { metadata: { uid, resourceVersion, ownerReferences: verdict.keep } },
          { fieldManager: FIELD_MANAGER },
        );
        return;
      }
      let version = resourceVersion;
      if (verdict.unblock) {
        const owners = (live.metadata.ownerReferences ?? []).map((o) => ({ ...o, blockOwnerDeletion: false }));
        const body = { metadata: { uid, resourceVersion, ownerReferences: owners } };
        version = (await this.#ctx.transport.patch(target, "merge", body, { fieldManager: FIELD_MANAGER })).metadata.resourceVersion;
      }
      this.#ctx.log.info(
        "Deleting item",
        { item: `${of.resource}/${live.metadata.namespace ?? ""}/${live.metadata.name}`, propagation: verdict.policy },
        2,
      );
      // Of this version only: it may have been given another owner since.
      await this.#ctx.transport.delete(target, { propagationPolicy: verdict.policy, preconditions: { uid, resourceVersion: version } });
    } catch (error) {
      if (!isNotFound(error)) throw error;
    }
  }

  /** Foreground: once nothing blocks, the finalizer goes; until then the dependents are deleted. */
  async #waitForDependents(node: GraphNode): Promise<void> {
    const blocking = blockingDependents(node);
    if (blocking.length === 0) await this.#dropFinalizer(node.identity, FOREGROUND_FINALIZER);
    for (const d of blocking) if (!d.deletingDependents) this.#deletions.add(d.identity.uid);
  }

  async #orphan(uid: string): Promise<Outcome> {
    const owner = this.#graph.get(uid);
    if (!owner) return;
    // A dependent that is not known yet would be taken for garbage later.
    if (!this.#complete) return { requeueAfter: SYNC_PERIOD };
    await Promise.all([...owner.dependents].map((d) => this.#letGo(d.identity, uid)));
    await this.#dropFinalizer(owner.identity, ORPHAN_FINALIZER);
  }

  /** Every kind has shown all of its objects. */
  get #complete(): boolean {
    return [...this.#watched.values()].every((w) => w.informer.hasSynced);
  }

  /** Takes the owner out of the dependent's references. */
  #letGo(dependent: Identity, owner: string): Promise<void> {
    return this.#amend(dependent, ({ ownerReferences = [] }) => {
      const left = ownerReferences.filter((o) => o.uid !== owner);
      return left.length < ownerReferences.length ? { ownerReferences: left } : undefined;
    });
  }

  #dropFinalizer(identity: Identity, finalizer: string): Promise<void> {
    return this.#amend(identity, ({ finalizers = [] }) =>
      finalizers.includes(finalizer) ? { finalizers: finalizers.filter((f) => f !== finalizer) } : undefined,
    );
  }

  /** Changes the object as it is now, and again when another was quicker. */
  async #amend(identity: Identity, change: (present: metaV1.ObjectMeta) => Partial<metaV1.ObjectMeta> | undefined): Promise<void> {
    const of = this.#collectionOf(identity);
    for (let tries = 0; ; tries++) {
      const live = await this.#get(identity);
      const changes = live && change(live.metadata);
      if (!changes) return;
      const { uid, resourceVersion } = live.metadata;
      try {
        await this.#ctx.transport.patch(
          targetOf(of, identity.namespace, identity.name),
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

  async #ownerState(owner: Identity): Promise<OwnerState> {
    const { absent } = this.#graph;
    const clusterScoped = { ...owner, namespace: undefined };
    if (absent.has(owner) || absent.has(clusterScoped)) return "dangling";
    const live = await this.#get(owner);
    if (!live) {
      absent.add(this.#collectionOf(owner).namespaced ? owner : clusterScoped);
      return "dangling";
    }
    return live.metadata.deletionTimestamp && live.metadata.finalizers?.includes(FOREGROUND_FINALIZER) ? "waiting" : "solid";
  }

  /** The very object, or undefined when it is gone or another has its name. Throws when nobody can tell. */
  async #get(identity: Identity): Promise<KubeObject | undefined> {
    const of = this.#collectionOf(identity);
    const namespace = of.namespaced ? identity.namespace : undefined;
    if (of.namespaced && !namespace) throw new UnknownNamespace("cluster-scoped objects cannot refer to namespaced owners");
    try {
      const found = await this.#ctx.transport.get(targetOf(of, namespace, identity.name));
      return found.metadata.uid === identity.uid ? found : undefined;
    } catch (error) {
      if (!isNotFound(error)) throw error;
      // Only who has the collection can miss the object in it; a server without it says "not found" too.
      if (error instanceof StatusError && error.status.details?.name === identity.name) return undefined;
      throw new UnknownKind(`${apiVersion(of)}/${of.kind} is not served at the moment: ${error instanceof Error ? error.message : error}`);
    }
  }

  #collectionOf({ apiVersion, kind }: Identity): Collection {
    return this.#mapper.find(apiVersion, kind);
  }
}

function targetOf(of: Collection, namespace: string | undefined, name: string) {
  return { group: of.group, version: of.version, resource: of.resource, ...(namespace ? { namespace } : {}), name };
}
