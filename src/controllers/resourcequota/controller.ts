// Counts what namespaces with a ResourceQuota hold: the apiserver charges what is
// made, and this finds what has gone (k8s.io/kubernetes/pkg/controller/resourcequota).
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { countName, type DeviceLookup, type GroupResource } from "../../api/rules/quota/mod.ts";
import { isConflict, isNotFound } from "../../api/status.ts";
import type { Timer } from "../../client/clock.ts";
import type { Informer } from "../../client/informer.ts";
import { type Collection, deviceClasses, keyOf, pods, resourceClaims, resourceQuotas } from "../../client/resources.ts";
import { type Outcome, WorkQueue } from "../../client/workqueue.ts";
import { type Controller, type ControllerContext, FIELD_MANAGER, queueOptions } from "../framework/context.ts";
import { discover } from "../framework/discovery.ts";
import { isOutdated, isUncounted, limitedResources, nextStatus, restAfter, usageOf, usesOther } from "./core.ts";

/** Milliseconds until a kind that is not served is looked for again. */
const UNKNOWN_KIND = 10_000;
/** The fewest milliseconds until a quota is counted again that was charged meanwhile. */
const CHARGED_MEANWHILE = 20;

/** @param period milliseconds between counts of all quotas; 0 for none */
export function resourceQuotaController(ctx: ControllerContext, workers: number, period: number): Controller {
  return new ResourceQuotaController(ctx, workers, period);
}

function devicesOf({ informers }: ControllerContext): DeviceLookup {
  const [classes, allPods, claims] = [informers.for(deviceClasses), informers.for(pods), informers.for(resourceClaims)];
  return {
    classes: () => classes.lister.list(),
    pods: (namespace) => allPods.lister.list(namespace),
    claims: (namespace) => claims.lister.list(namespace),
  };
}

class ResourceQuotaController implements Controller {
  readonly #ctx: ControllerContext;
  readonly #period: number;
  readonly #queue: WorkQueue;
  /** By countName. */
  readonly #watched = new Map<string, { informer: Informer<KubeObject>; off: () => void }>();
  /** The collections of the apiserver when it was last asked, by countName. */
  #served: Promise<Map<string, Collection>> | undefined;
  /** Until when a quota that was counted is left alone, by its key and the clock's elapsed time. */
  readonly #rests = new Map<string, number>();
  readonly #devices: DeviceLookup | undefined;
  #timer: Timer | undefined;

  constructor(ctx: ControllerContext, workers: number, period: number) {
    this.#ctx = ctx;
    this.#period = period;
    this.#devices = ctx.gates.enabled("DRAExtendedResource") ? devicesOf(ctx) : undefined;
    this.#queue = new WorkQueue("resourcequota_primary", (key) => this.#reconcile(key), queueOptions(ctx, workers));
    ctx.informers.for(resourceQuotas).on({
      add: (quota) => this.#queue.add(keyOf(quota)),
      update: (_, quota) => {
        if (isOutdated(quota)) this.#queue.add(keyOf(quota));
        else if (isUncounted(quota)) this.#recount(quota);
      },
    });
  }

  start(): void {
    this.#queue.start();
    if (this.#period > 0) this.#again();
  }

  async stop(): Promise<void> {
    this.#timer?.cancel();
    for (const { off } of this.#watched.values()) off();
    await this.#queue.stop();
  }

  #again(): void {
    this.#timer = this.#ctx.clock.after(this.#period, () => {
      for (const quota of this.#quotas()) this.#queue.add(keyOf(quota));
      this.#again();
    });
  }

  #quotas(namespace?: string): core.ResourceQuota[] {
    return this.#ctx.informers.for(resourceQuotas).lister.list(namespace);
  }

  async #reconcile(key: string): Promise<Outcome> {
    this.#rests.delete(key);
    if (!this.#ctx.informers.for(resourceQuotas).lister.get(key)) return;
    const { clock } = this.#ctx;
    const began = clock.elapsed();
    try {
      return await this.#count(key);
    } catch (error) {
      if (!isConflict(error)) throw error;
      return { requeueAfter: Math.max(CHARGED_MEANWHILE, restAfter(clock.elapsed() - began)) };
    } finally {
      const now = clock.elapsed();
      this.#rests.set(key, now + restAfter(now - began));
    }
  }

  /** Counts after something has gone: soon, and many that go together at once. */
  #recount(quota: core.ResourceQuota): void {
    const key = keyOf(quota);
    this.#queue.addAfter(key, (this.#rests.get(key) ?? 0) - this.#ctx.clock.elapsed());
  }

  /**
   * The quota is read before the objects, and written only if nobody has
   * charged it since: so what is made meanwhile is in the count, or the write fails.
   */
  async #count(key: string): Promise<Outcome> {
    const [namespace = "", name = ""] = key.split("/");
    const { transport, clock } = this.#ctx;
    const target = { ...resourceQuotas, namespace, name };
    // The role that upstream has for this controller lets it list quotas, and get none.
    const { items } = await transport.list<core.ResourceQuota>(
      { ...resourceQuotas, namespace },
      { fieldSelector: `metadata.name=${name}` },
    );
    const [quota] = items;
    if (!quota) return;
    const { objects, complete } = await this.#objects(quota);
    const status = nextStatus(quota, usageOf(quota, objects, clock.now(), this.#devices));
    if (status) await transport.update({ ...target, subresource: "status" }, { ...quota, status }, { fieldManager: FIELD_MANAGER });
    // Until now nothing was charged by the new limits, so something may have been missed.
    if (status && isOutdated(quota)) return { requeueAfter: 0 };
    return complete ? undefined : { requeueAfter: UNKNOWN_KIND };
  }

  /** What a quota is about; not complete where a kind is not served. */
  async #objects(quota: core.ResourceQuota): Promise<{ objects: Map<GroupResource, readonly KubeObject[]>; complete: boolean }> {
    const { namespace } = quota.metadata;
    const limited = limitedResources(quota, this.#devices);
    const objects = new Map<GroupResource, readonly KubeObject[]>();
    for (const of of limited) {
      const collection = await this.#collection(of);
      if (!collection) continue;
      this.#watch(of, collection);
      try {
        objects.set(of, (await this.#ctx.transport.list({ ...collection, namespace })).items);
      } catch (error) {
        // Its definition may have gone, or serve another version.
        if (isNotFound(error)) this.#served = undefined;
        throw error;
      }
    }
    return { objects, complete: objects.size === limited.length };
  }

  async #collection(of: GroupResource): Promise<Collection | undefined> {
    const name = countName(of);
    const known = (await this.#served)?.get(name);
    if (known) return known;
    const served = discover(this.#ctx.transport).then(
      ({ resources }) => new Map(resources.filter((r) => r.namespaced && r.verbs.includes("list")).map((r) => [countName(r), r])),
    );
    const found = (await served).get(name);
    this.#served = served;
    return found;
  }

  /** Counts again where something goes, or takes less than before. */
  #watch(of: GroupResource, collection: Collection): void {
    const name = countName(of);
    const informer = this.#ctx.informers.for<KubeObject>(collection);
    const known = this.#watched.get(name);
    if (known?.informer === informer) return;
    known?.off();
    const look = (namespace: string | undefined, isOther: (quota: core.ResourceQuota) => boolean = () => true) => {
      for (const quota of this.#quotas(namespace))
        if (limitedResources(quota, this.#devices).some((limited) => countName(limited) === name) && isOther(quota)) this.#recount(quota);
    };
    const off = informer.on({
      update: (before, after) => look(after.metadata.namespace, (quota) => usesOther(quota, of, before, after, this.#ctx.clock.now())),
      delete: ({ metadata }) => look(metadata.namespace),
    });
    this.#watched.set(name, { informer, off });
    // What went before its first list is told by nobody.
    void informer.synced.then(() => look(undefined));
  }
}
