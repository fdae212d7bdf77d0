// Recalculates the usage of ResourceQuotas. Admission charges for new objects, and this controller
// replenishes the quota when objects are deleted (k8s.io/kubernetes/pkg/controller/resourcequota).

import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import {
  type DeviceLookup,
  type GroupResource,
  objectCountQuotaName,
} from "../../api/rules/quota/mod.ts";
import { isConflict, isNotFound } from "../../api/status.ts";
import type { Informer } from "../../client/informer.ts";
import {
  type Collection,
  deviceClasses,
  keyOf,
  pods,
  resourceClaims,
  resourceQuotas,
} from "../../client/resources.ts";
import { type Outcome, WorkQueue } from "../../client/workqueue.ts";
import type { Timer } from "../../platform/time/clock.ts";
import {
  type Controller,
  type ControllerContext,
  FIELD_MANAGER,
  queueOptions,
} from "../framework/context.ts";
import { discover } from "../framework/discovery.ts";
import { Failures } from "../framework/failures.ts";
import {
  calculateUsage,
  hardLimitsChanged,
  hasMissingUsage,
  limitedResources,
  nextStatus,
  syncDelay,
  usageChanged,
} from "./core.ts";

/** Milliseconds until discovery is retried for a resource that is not served. */
const DISCOVERY_RETRY_DELAY = 10_000;
/** The minimum delay in milliseconds before a sync is retried after a conflict with admission. */
const CONFLICT_RETRY_DELAY = 20;

/** @param period Milliseconds between full resyncs; 0 disables them. */
export function resourceQuotaController(
  ctx: ControllerContext,
  workers: number,
  period: number,
): Controller {
  return new ResourceQuotaController(ctx, workers, period);
}

function devicesOf({ informers }: ControllerContext): DeviceLookup {
  const [classes, allPods, claims] = [
    informers.for(deviceClasses),
    informers.for(pods),
    informers.for(resourceClaims),
  ];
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
  /** The watched resources, by `objectCountQuotaName`. */
  readonly #watched = new Map<
    string,
    { informer: Informer<KubeObject>; unsubscribe: () => void }
  >();
  /** The resources from the last discovery, by objectCountQuotaName. */
  #served: Promise<Map<string, Collection>> | undefined;
  /** The earliest time of each quota's next sync, in the clock's elapsed time. */
  readonly #notBefore = new Map<string, number>();
  readonly #devices: DeviceLookup | undefined;
  #timer: Timer | undefined;

  constructor(ctx: ControllerContext, workers: number, period: number) {
    this.#ctx = ctx;
    this.#period = period;
    this.#devices = ctx.gates.enabled("DRAExtendedResource") ? devicesOf(ctx) : undefined;
    this.#queue = new WorkQueue(
      "resourcequota_primary",
      (key) => this.#reconcile(key),
      queueOptions(ctx, workers),
    );
    ctx.informers.for(resourceQuotas).on({
      add: (quota) => this.#queue.add(keyOf(quota)),
      update: (_, quota) => {
        if (hardLimitsChanged(quota)) this.#queue.add(keyOf(quota));
        else if (hasMissingUsage(quota)) this.#replenishQuota(quota);
      },
    });
  }

  start(): void {
    this.#queue.start();
    if (this.#period > 0) this.#scheduleResync();
  }

  async stop(): Promise<void> {
    this.#timer?.cancel();
    for (const { unsubscribe } of this.#watched.values()) unsubscribe();
    await this.#queue.stop();
  }

  #scheduleResync(): void {
    this.#timer = this.#ctx.clock.after(
      this.#period,
      () => {
        for (const quota of this.#quotas()) this.#queue.add(keyOf(quota));
        this.#scheduleResync();
      },
      { isIdle: () => this.#quotas().length === 0 },
    );
  }

  #quotas(namespace?: string): core.ResourceQuota[] {
    return this.#ctx.informers.for(resourceQuotas).lister.list(namespace);
  }

  async #reconcile(key: string): Promise<Outcome> {
    this.#notBefore.delete(key);
    if (!this.#ctx.informers.for(resourceQuotas).lister.get(key)) return;
    const { clock } = this.#ctx;
    const startedAt = clock.elapsed();
    try {
      return await this.#syncResourceQuota(key);
    } catch (error) {
      if (!isConflict(error)) throw error;
      return {
        requeueAfter: Math.max(CONFLICT_RETRY_DELAY, syncDelay(clock.elapsed() - startedAt)),
      };
    } finally {
      const now = clock.elapsed();
      this.#notBefore.set(key, now + syncDelay(now - startedAt));
    }
  }

  /** The delay batches a burst of deletions into one sync. */
  #replenishQuota(quota: core.ResourceQuota): void {
    const key = keyOf(quota);
    this.#queue.addAfter(key, (this.#notBefore.get(key) ?? 0) - this.#ctx.clock.elapsed());
  }

  /**
   * Reads the quota before the objects, and updates it conditionally. So an object that is created
   * meanwhile is either counted or causes a conflict.
   */
  async #syncResourceQuota(key: string): Promise<Outcome> {
    const [namespace = "", name = ""] = key.split("/");
    const { transport, clock } = this.#ctx;
    const target = { ...resourceQuotas, namespace, name };
    // Upstream's role for this controller allows list, but not get.
    const { items } = await transport.list<core.ResourceQuota>(
      { ...resourceQuotas, namespace },
      { fieldSelector: `metadata.name=${name}` },
    );
    const [quota] = items;
    if (!quota) return;
    const limited = limitedResources(quota, this.#devices);
    const failures = new Failures();
    const objects = new Map<GroupResource, readonly KubeObject[]>();
    for (const groupResource of limited) {
      const found = await failures.attempt(() => this.#list(groupResource, namespace));
      if (found) objects.set(groupResource, found);
    }
    const status = nextStatus(quota, calculateUsage(quota, objects, clock.now(), this.#devices));
    const stored =
      status &&
      (await transport.update<core.ResourceQuota>(
        { ...target, subresource: "status" },
        { ...quota, status },
        { fieldManager: FIELD_MANAGER },
      ));
    // Admission did not charge against the new limits until now, so the count may have missed an
    // object.
    if (stored && hardLimitsChanged(quota) && !hardLimitsChanged(stored))
      return { requeueAfter: 0 };
    failures.throwFirst();
    return objects.size === limited.length ? undefined : { requeueAfter: DISCOVERY_RETRY_DELAY };
  }

  /** Returns undefined if the resource is not served. */
  async #list(groupResource: GroupResource, namespace: string): Promise<KubeObject[] | undefined> {
    const collection = await this.#collection(groupResource);
    if (!collection) return undefined;
    this.#watch(groupResource, collection);
    // A list that waits for a dead conversion webhook would delay the counts of all other kinds.
    const { trouble } = this.#ctx.informers.for(collection);
    if (trouble) throw new Error(trouble);
    try {
      return (await this.#ctx.transport.list({ ...collection, namespace })).items;
    } catch (error) {
      // The CRD may have been deleted, or may serve another version now.
      if (isNotFound(error)) this.#served = undefined;
      throw error;
    }
  }

  async #collection(groupResource: GroupResource): Promise<Collection | undefined> {
    const name = objectCountQuotaName(groupResource);
    const known = (await this.#served)?.get(name);
    if (known) return known;
    const served = discover(this.#ctx.transport).then(
      ({ resources }) =>
        new Map(
          resources
            .filter((r) => r.namespaced && r.verbs.includes("list"))
            .map((r) => [objectCountQuotaName(r), r]),
        ),
    );
    const found = (await served).get(name);
    this.#served = served;
    return found;
  }

  /** Replenishes quotas when an object is deleted or its usage changes. */
  #watch(groupResource: GroupResource, collection: Collection): void {
    const name = objectCountQuotaName(groupResource);
    const informer = this.#ctx.informers.for<KubeObject>(collection);
    const known = this.#watched.get(name);
    if (known?.informer === informer) return;
    known?.unsubscribe();
    const replenish = (
      namespace: string | undefined,
      isAffected: (quota: core.ResourceQuota) => boolean = () => true,
    ) => {
      for (const quota of this.#quotas(namespace))
        if (
          limitedResources(quota, this.#devices).some(
            (limited) => objectCountQuotaName(limited) === name,
          ) &&
          isAffected(quota)
        )
          this.#replenishQuota(quota);
    };
    const unsubscribe = informer.on({
      update: (before, after) =>
        replenish(after.metadata.namespace, (quota) =>
          usageChanged(quota, groupResource, before, after, this.#ctx.clock.now()),
        ),
      delete: ({ metadata }) => replenish(metadata.namespace),
    });
    this.#watched.set(name, { informer, unsubscribe });
    // Deletions before the informer's first list produce no events.
    void informer.synced.then(() => replenish(undefined));
  }
}
