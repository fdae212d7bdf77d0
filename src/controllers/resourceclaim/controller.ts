// Creates pods' ResourceClaims from templates, and deallocates claims that no pod uses any more.

import type * as core from "../../api/gen/core/v1.ts";
import type * as resource from "../../api/gen/resource/v1.ts";
import { isNotFound } from "../../api/status.ts";
import { type EventSink, referenceTo } from "../../client/events.ts";
import type { Informer } from "../../client/informer.ts";
import {
  keyOf,
  pods,
  resourceClaims,
  resourceClaimTemplates,
  splitKey,
} from "../../client/resources.ts";
import { WorkQueue } from "../../client/workqueue.ts";
import { errorMessage } from "../../platform/errors.ts";
import {
  type Controller,
  type ControllerContext,
  execute,
  queueOptions,
} from "../framework/context.ts";
import { byController, isControlledBy } from "../framework/controller-ref-manager.ts";
import { create, patch, remove, update, updateStatus } from "../framework/write.ts";
import {
  claimName,
  FINALIZER,
  isPodDone,
  newClaim,
  POD_CLAIM_ANNOTATION,
  removeConsumers,
  reserveForPod,
} from "./core.ts";

const BY_CLAIM = "resource claims";

export const resourceClaimController = (ctx: ControllerContext, workers: number): Controller =>
  new ResourceClaimController(ctx, workers);

class ResourceClaimController implements Controller {
  readonly #ctx: ControllerContext;
  readonly #events: EventSink;
  readonly #pods: Informer<core.Pod>;
  readonly #claims: Informer<resource.ResourceClaim>;
  readonly #templates: Informer<resource.ResourceClaimTemplate>;
  readonly #podQueue: WorkQueue;
  readonly #claimQueue: WorkQueue;
  /**
   * The names of created claims, by pod UID and pod claim name. The cache may not show them yet.
   */
  readonly #created = new Map<string, Map<string, string>>();

  constructor(ctx: ControllerContext, workers: number) {
    this.#ctx = ctx;
    this.#events = ctx.events("resource_claim");
    this.#podQueue = new WorkQueue(
      "resource_claim_pod",
      (key) => this.#syncPod(key),
      queueOptions(ctx, workers),
    );
    this.#claimQueue = new WorkQueue(
      "resource_claim",
      (key) => this.#syncClaim(key),
      queueOptions(ctx, workers),
    );
    this.#claims = ctx.informers
      .for(resourceClaims)
      .addIndex(byController.name, byController.values);
    this.#templates = ctx.informers.for(resourceClaimTemplates);
    this.#pods = ctx.informers.for(pods).addIndex(BY_CLAIM, (pod) => this.#claimsOf(pod));
    this.#pods.on({
      add: (pod) => this.#enqueuePod(pod),
      update: (_, pod) => this.#enqueuePod(pod),
      delete: (pod) => {
        this.#created.delete(pod.metadata.uid ?? "");
        for (const key of this.#claimsOf(pod)) this.#claimQueue.add(key);
      },
    });
    const enqueueClaim = (claim: resource.ResourceClaim) => {
      this.#claimQueue.add(keyOf(claim));
      for (const pod of this.#pods.lister.byIndex(BY_CLAIM, keyOf(claim)))
        this.#podQueue.add(keyOf(pod));
    };
    this.#claims.on({
      add: enqueueClaim,
      update: (_, claim) => enqueueClaim(claim),
      delete: enqueueClaim,
    });
    this.#templates.on({
      add: ({ metadata }) => {
        for (const pod of this.#pods.lister.list(metadata.namespace))
          if (pod.spec.resourceClaims?.some((c) => c.resourceClaimTemplateName === metadata.name))
            this.#podQueue.add(keyOf(pod));
      },
    });
  }

  start(): void {
    this.#podQueue.start();
    this.#claimQueue.start();
  }

  async stop(): Promise<void> {
    await Promise.all([this.#podQueue.stop(), this.#claimQueue.stop()]);
  }

  #claimsOf(pod: core.Pod): string[] {
    const names = (pod.spec.resourceClaims ?? []).map((claim) => claimName(pod, claim));
    const all = [...names, pod.status?.extendedResourceClaimStatus?.resourceClaimName];
    return all.flatMap((name) => (name ? [`${pod.metadata.namespace}/${name}`] : []));
  }

  #enqueuePod(pod: core.Pod): void {
    if (isPodDone(pod)) for (const key of this.#claimsOf(pod)) this.#claimQueue.add(key);
    if (pod.spec.resourceClaims?.length) this.#podQueue.add(keyOf(pod));
  }

  async #syncPod(key: string): Promise<void> {
    const pod = this.#pods.lister.get(key);
    if (!pod || pod.metadata.deletionTimestamp || isPodDone(pod)) return;
    const created: core.PodResourceClaimStatus[] = [];
    for (const claim of pod.spec.resourceClaims ?? []) {
      try {
        const name = await this.#claimFor(pod, claim);
        if (name && name !== claimName(pod, claim))
          created.push({ name: claim.name, resourceClaimName: name });
      } catch (error) {
        const message = `PodResourceClaim ${claim.name}: ${errorMessage(error)}`;
        this.#events.event(
          referenceTo(pod, pods),
          "Warning",
          "FailedResourceClaimCreation",
          message,
        );
        throw error;
      }
    }
    if (created.length > 0) {
      const others = (pod.status?.resourceClaimStatuses ?? []).filter(
        (s) => !created.some((m) => m.name === s.name),
      );
      const body = {
        metadata: { uid: pod.metadata.uid },
        status: { resourceClaimStatuses: [...others, ...created] },
      };
      await execute(
        this.#ctx.transport,
        this.#events,
        patch(pods, pod, "strategic", body, "status"),
      );
      // The cached status may still name a claim that is not this pod's. The change syncs it again.
      return;
    }
    // The scheduler reserves the claims of unscheduled pods.
    if (!pod.spec.nodeName) return;
    for (const name of this.#claimsOf(pod)) {
      const claim = this.#claims.lister.get(name);
      const next = claim && reserveForPod(claim, pod);
      if (next)
        await execute(this.#ctx.transport, this.#events, updateStatus(resourceClaims, next));
    }
  }

  /**
   * Returns the claim's name, creating the claim if needed. Returns undefined if it has no template
   * or is not needed.
   */
  async #claimFor(
    pod: core.Pod,
    { name, resourceClaimTemplateName: template }: core.PodResourceClaim,
  ): Promise<string | undefined> {
    const { namespace, uid = "" } = pod.metadata;
    const nameInStatus = claimName(pod, { name });
    if (!template || nameInStatus === null) return undefined;
    const present = nameInStatus && this.#claims.lister.get(`${namespace}/${nameInStatus}`);
    if (present && isControlledBy(present, pod)) return nameInStatus;
    const earlier = this.#created.get(uid)?.get(name);
    const [found] = this.#claims.lister
      .byIndex(byController.name, byController.ownerKey(pod))
      .filter((c) => c.metadata.annotations?.[POD_CLAIM_ANNOTATION] === name);
    if (found) return found.metadata.name;
    if (earlier && (await this.#exists(namespace, earlier))) return earlier;
    const claimTemplate = this.#templates.lister.get(`${namespace}/${template}`);
    if (!claimTemplate)
      throw new Error(
        `resource claim template ${JSON.stringify(template)}: resourceclaimtemplate.resource.k8s.io ${JSON.stringify(template)} not found`,
      );
    const claim = newClaim(pod, name, claimTemplate, !this.#ctx.gates.has("ClaimDoesNotBlockPod"));
    const write = create(resourceClaims, claim);
    const created = await execute(this.#ctx.transport, this.#events, write).catch(
      (error: unknown) => {
        throw new Error(`create ResourceClaim : ${errorMessage(error)}`);
      },
    );
    this.#created.getOrInsertComputed(uid, () => new Map()).set(name, created!.metadata.name!);
    return created!.metadata.name;
  }

  async #exists(namespace: string | undefined, name: string): Promise<boolean> {
    return (await this.#get(resourceClaims, namespace, name)) !== undefined;
  }

  async #get<T>(
    collection: { group: string; version: string; resource: string; item?: T },
    namespace: string | undefined,
    name: string,
  ) {
    const { group, version, resource: plural } = collection;
    try {
      return await this.#ctx.transport.get<T>({
        group,
        version,
        resource: plural,
        namespace,
        name,
      });
    } catch (error) {
      if (!isNotFound(error)) throw error;
      return undefined;
    }
  }

  async #syncClaim(key: string): Promise<void> {
    const cached = this.#claims.lister.get(key);
    if (!cached) return;
    let claim: resource.ResourceClaim = cached;
    const { transport } = this.#ctx;
    const finished = await this.#finishedConsumers(claim);
    const next = removeConsumers(claim, finished);
    if (next)
      claim = (await execute(
        transport,
        this.#events,
        updateStatus(resourceClaims, next),
      )) as resource.ResourceClaim;
    const { finalizers = [], deletionTimestamp } = claim.metadata;
    const isFree = !claim.status?.allocation && !claim.status?.reservedFor?.length;
    if (finalizers.includes(FINALIZER) && isFree && (next || deletionTimestamp)) {
      const metadata = { ...claim.metadata, finalizers: finalizers.filter((f) => f !== FINALIZER) };
      await execute(transport, this.#events, update(resourceClaims, { ...claim, metadata }));
    }
    if (claim.status?.reservedFor?.length || deletionTimestamp) return;
    // Delete a generated claim now, because its finished pod may be kept for a long time.
    const owner = claim.metadata.ownerReferences?.find(
      (o) => o.controller && o.apiVersion === "v1" && o.kind === pods.kind,
    );
    const pod = owner && this.#pods.lister.get(`${splitKey(key).namespace}/${owner.name}`);
    if (pod && (pod.metadata.uid !== owner.uid || isPodDone(pod)))
      await execute(transport, this.#events, remove(resourceClaims, claim));
  }

  /** The UIDs of consumers that no longer need the claim. Throws if a consumer is not a pod. */
  async #finishedConsumers(claim: resource.ResourceClaim): Promise<Set<string>> {
    const { namespace } = claim.metadata;
    const finished = new Set<string>();
    for (const { apiGroup, resource: plural, name, uid } of claim.status?.reservedFor ?? []) {
      if (apiGroup || plural !== pods.resource)
        throw new Error(`unsupported ReservedFor entry: ${plural}.${apiGroup} ${name}`);
      // The scheduler may be ahead of the cache, so confirm a pod's absence with the API server.
      const cached = this.#pods.lister.get(`${namespace}/${name}`);
      const pod = cached?.metadata.uid === uid ? cached : await this.#get(pods, namespace, name);
      if (!pod || pod.metadata.uid !== uid || isPodDone(pod)) finished.add(uid);
    }
    return finished;
  }
}
