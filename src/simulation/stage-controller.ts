// Applies stages to the objects of one kind.
import type { KubeObject } from "../api/object.ts";
import { timestamp } from "../api/rules/time.ts";
import { isNotFound } from "../api/status.ts";
import { type EventSink, type EventType, referenceTo } from "../client/events.ts";
import type { Informer } from "../client/informer.ts";
import { type Collection, keyOf } from "../client/resources.ts";
import type { ApiTransport } from "../client/transport.ts";
import { type Outcome, WorkQueue } from "../client/workqueue.ts";
import type { Logger } from "../platform/log.ts";
import type { Clock } from "../platform/time/clock.ts";
import { collectionOf } from "./kinds.ts";
import { MAX_REQUESTS } from "./parallel.ts";
import { HEARTBEAT_STAGE } from "./stage/node-defaults.ts";
import { matchStage, type StageContext, type StageRule, type Step } from "./stage/rule.ts";

/** The maximum number of stages that one sync applies in a row through immediateNextStage. */
const MAX_IMMEDIATE = 100;

export interface StageControllerOptions {
  collection: Collection<KubeObject>;
  informer: Informer<KubeObject>;
  rules: readonly StageRule[];
  /** Whether the object is simulated at all. */
  isManaged(object: KubeObject): boolean;
  context: Omit<StageContext, "now">;
  api: ApiTransport;
  recorder: EventSink;
  random: () => number;
  clock: Clock;
  log: Logger;
}

interface PlannedStage {
  /** The resourceVersion for which the stage was planned. */
  resourceVersion: string | undefined;
  /** Undefined once the stage has been applied. */
  rule: StageRule | undefined;
  dueAt: number;
}

export class StageController {
  readonly #options: StageControllerOptions;
  readonly #planned = new Map<string, PlannedStage>();
  readonly #queue: WorkQueue;
  readonly #removeHandlers: () => void;

  constructor(options: StageControllerOptions) {
    this.#options = options;
    const { collection, informer, clock, log } = options;
    // The stages of nodes are their heartbeats.
    const isPeriodic = collection.resource === "nodes";
    this.#queue = new WorkQueue(`stages of ${collection.resource}`, (key) => this.#sync(key), {
      workers: MAX_REQUESTS,
      clock,
      log,
      isPeriodic,
      isIdle: (key) => this.#planned.get(key)?.rule?.name === HEARTBEAT_STAGE,
    });
    const enqueue = (object: KubeObject) => this.enqueue(object);
    this.#removeHandlers = informer.on({
      add: enqueue,
      update: (_, object) => enqueue(object),
      delete: (object) => void this.#planned.delete(keyOf(object)),
    });
  }

  start(): void {
    this.#queue.start();
  }
  async stop(): Promise<void> {
    this.#removeHandlers();
    await this.#queue.stop();
  }

  enqueue(object: KubeObject): void {
    if (this.#options.isManaged(object)) this.#queue.add(keyOf(object));
  }

  #plan(key: string, object: KubeObject, now: number): PlannedStage {
    const { rules, random } = this.#options;
    const version = object.metadata.resourceVersion;
    const known = this.#planned.get(key);
    if (known && known.resourceVersion === version) return known;
    const rule = matchStage(rules, object, random);
    const planned = {
      resourceVersion: version,
      rule,
      dueAt: now + (rule?.delay(object, now, random) ?? 0),
    };
    this.#planned.set(key, planned);
    return planned;
  }

  async #sync(key: string): Promise<Outcome> {
    const { informer, rules, random, clock, isManaged } = this.#options;
    let object = informer.lister.get(key);
    if (!object || !isManaged(object)) return void this.#planned.delete(key);
    const now = clock.now();
    const planned = this.#plan(key, object, now);
    // The stage's writes are not in the cache yet, or changed nothing.
    if (!planned.rule) return;
    if (planned.dueAt > now) return { requeueAfter: planned.dueAt - now };
    let { rule } = planned as { rule: StageRule | undefined };
    for (let i = 0; rule && object && i < MAX_IMMEDIATE; i++) {
      const next: KubeObject | undefined = await this.#playStage(rule, object);
      object = next;
      rule = rule.immediateNextStage && next ? matchStage(rules, next, random) : undefined;
      // If the next stage has a delay, stop here. The sync triggered by the object's watch event
      // will schedule that stage.
      if (rule && next && rule.delay(next, clock.now(), random) > 0) rule = undefined;
    }
    planned.rule = undefined;
  }

  /** Returns the updated object, or undefined if it was deleted. */
  async #playStage(rule: StageRule, object: KubeObject): Promise<KubeObject | undefined> {
    const { context, clock } = this.#options;
    let current: KubeObject | undefined = object;
    for (const step of rule.steps(object, { ...context, now: timestamp(clock.now()) })) {
      try {
        current = await this.#step(step, object, current);
      } catch (error) {
        if (isNotFound(error)) return undefined;
        throw error;
      }
    }
    return current;
  }

  async #step(
    step: Step,
    object: KubeObject,
    current: KubeObject | undefined,
  ): Promise<KubeObject | undefined> {
    const { api, collection, recorder } = this.#options;
    const { name, namespace, uid } = object.metadata;
    const target = { ...collection, name: name!, ...(namespace ? { namespace } : {}) };
    if (step.type === "event") {
      const { type = "Normal", reason = "", message = "" } = step.event;
      recorder.event(
        referenceTo(object, {
          group: collection.group,
          version: collection.version,
          kind: collection.kind,
        }),
        type as EventType,
        reason,
        message,
      );
      return current;
    }
    if (step.type === "finalizers") {
      const { finalizers = [], resourceVersion } = (current ?? object).metadata;
      const next = step.updateFinalizers(finalizers);
      if (next.join() === finalizers.join()) return current;
      // The precondition protects finalizers that other controllers have just added.
      return api.patch(target, "merge", { metadata: { finalizers: next, resourceVersion } });
    }
    if (step.type === "delete") {
      await api.delete(target, {
        gracePeriodSeconds: 0,
        ...(uid ? { preconditions: { uid } } : {}),
      });
      return undefined;
    }
    const subresource = step.subresource ? { subresource: step.subresource } : {};
    if (step.type === "patch") {
      // Include the UID, because the object may have been recreated.
      const body =
        step.patchType === "json"
          ? step.body
          : { ...(step.body as object), metadata: { ...(step.body as KubeObject).metadata, uid } };
      return api.patch({ ...target, ...subresource }, step.patchType, body);
    }
    const kind = `${step.object.apiVersion}/${step.object.kind}`;
    const targetCollection = await collectionOf(api, kind);
    if (!targetCollection) throw new Error(`the cluster has no ${kind}`);
    const { metadata } = step.object;
    const applyTarget = {
      ...targetCollection,
      name: metadata.name!,
      ...(targetCollection.namespaced ? { namespace: metadata.namespace ?? namespace } : {}),
    };
    await api.patch(
      { ...applyTarget, ...subresource },
      step.patchType,
      step.object,
      step.patchType === "apply" ? { fieldManager: "kubun-simulation", force: true } : {},
    );
    return current;
  }
}
