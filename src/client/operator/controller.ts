// An operator while it leads: informers, and a reconcile call whenever an object or its dependents
// change.

import { deepEqual } from "../../api/equal.ts";
import { type KubeObject, parseApiVersion } from "../../api/object.ts";
import {
  isConflict,
  isNamespaceTerminating,
  isNotFound,
  type StatusError,
} from "../../api/status.ts";
import { checkNotStandIn } from "../../migrations/client/stand-ins.ts";
import { errorMessage } from "../../platform/errors.ts";
import { type Logger, logger } from "../../platform/log.ts";
import { unlessAborted } from "../../platform/time/wait.ts";
import { checkedVerdict } from "../check-arguments.ts";
import type { Client } from "../client.ts";
import { versionsOf } from "../custom-resource.ts";
import { EventRecorder, referenceTo } from "../events.ts";
import { missingApiOf } from "../failed-requests.ts";
import { type Informer, InformerFactory } from "../informer.ts";
import type { Installation } from "../installation.ts";
import type { Stored } from "../object-types.ts";
import { type Collection, keyOf } from "../resources.ts";
import { warnOfRefusedSpec } from "../spec-check.ts";
import { type LoopOptions, type Outcome, WorkQueue } from "../workqueue.ts";
import { type CacheLimits, finalizerOf, type Operator, type Tools } from "./definition.ts";
import { Finalizer } from "./finalizer.ts";
import { forgottenFieldsOf } from "./forgotten-fields.ts";
import type { ControllerMetrics, ReconcileResult } from "./metrics.ts";
import { missingPermissionOf } from "./permissions.ts";
import { retiredVersionsRemover } from "./retired-versions.ts";
import { migrateStorage } from "./storage-migration.ts";
import { Watchdog } from "./watchdog.ts";

/** Milliseconds in which another running operator usually removes its finalizer. */
const HELD_WARNING_DELAY = 3000;
/** A change within this many milliseconds after a reconcile may be its own write. */
const ECHO_TIME = 250;
/** The number of reconciles in a row after which the operator is warned about a loop. */
const LOOP_LENGTH = 50;

/** Milliseconds after which a failure that goes on gets another Event. */
const EVENT_PERIOD = 300_000;
const MAX_EVENT_LENGTH = 1024;
/** How a list fails while its kind's conversion webhook is down. */
const WEBHOOK_TROUBLE = /conversion webhook|storage is \(re\)initializing/;

export interface ControllerOptions {
  /** The name of its queue. */
  readonly name: string;
  /** Aborts when the operator is stopped, or loses its Lease. */
  readonly leading: AbortSignal;
  readonly installation: Installation | undefined;
  readonly metrics: ControllerMetrics | undefined;
}

const whenAborted = (signal: AbortSignal): Promise<void> =>
  new Promise((resolve) => {
    if (signal.aborted) resolve();
    signal.addEventListener("abort", () => resolve(), { once: true });
  });

/** The lines of a stack trace, without the error's message. */
function framesOf(error: unknown): string[] {
  const { stack = "" } = (error ?? {}) as Partial<Error>;
  return stack.split("\n").filter((line) => /^\s+at |@.*:\d+$/.test(line));
}

/** Adds the kind and the stack to errors, which are usually in the program's own code. */
function operatorLogger(name: string, kind: string): Logger {
  const log = logger(name);
  return {
    ...log,
    error(message, error, fields) {
      // The stack of a request says nothing about a webhook that is down.
      const isOutage = /conversion webhook|failed calling webhook/.test(String(error));
      const stack = (isOutage ? [] : framesOf(error)).map((frame) => frame.trim()).join(" ");
      log.error(message, error, { kind, ...fields, stack: stack || undefined });
    },
  };
}

export class Controller<T extends KubeObject> {
  readonly #client: Client;
  readonly #operator: Operator<T>;
  readonly #options: ControllerOptions;
  /** Ends the operator with an error. */
  readonly #failed = new AbortController();
  readonly #leading: AbortSignal;
  readonly #log: Logger;
  readonly #informers: InformerFactory;
  readonly #objects: Informer<Stored<T>>;
  readonly #events: EventRecorder;
  readonly #queue: WorkQueue;
  readonly #watchdog: Watchdog;
  readonly #removeRetiredVersions: ReturnType<typeof retiredVersionsRemover> | undefined;
  /** The last Event about each object that is failing. */
  readonly #failures = new Map<string, { message: string; at: number }>();
  #hasSynced = false;
  readonly #finalizer: Finalizer<T> | undefined;
  /** The keys that the operator's own code has run for. */
  readonly #handled = new Set<string>();
  /** When to warn about each object that another finalizer holds. Infinite after the warning. */
  readonly #warnAt = new Map<string, number>();

  constructor(client: Client, operator: Operator<T>, options: ControllerOptions) {
    const { of, workers, finalize } = operator;
    const { name, transport } = client;
    const { clock } = client.environment;
    const log = operatorLogger(name, of.kind);
    this.#client = client;
    this.#operator = operator;
    this.#options = options;
    this.#leading = AbortSignal.any([options.leading, this.#failed.signal]);
    this.#log = log;
    this.#informers = new InformerFactory(transport, { clock, log });
    this.#objects = this.#informerFor(of as Collection<Stored<T>>);
    this.#events = new EventRecorder(transport, { component: name, clock });
    this.#queue = new WorkQueue(options.name, (key) => this.#process(key), {
      metrics: options.metrics?.queue,
      workers,
      clock,
      log,
      loops: this.#loopOptions(),
    });
    this.#finalizer = finalize && new Finalizer(client, of, finalizerOf(operator));
    this.#watchdog = new Watchdog({
      clock,
      log,
      kind: of.kind,
      timeout: operator.reconcileTimeout,
      onTimeout: () => options.metrics?.timedOut(),
    });
    // Only the manifests' own CRD is known to have just the versions of its definition.
    if (options.installation && versionsOf(of).length > 0)
      this.#removeRetiredVersions = retiredVersionsRemover(
        client,
        of,
        (operator.owns ?? []).map((owned) => [owned, this.#informerFor(owned)]),
      );
  }

  get problem(): string | undefined {
    const { of, workers = 1 } = this.#operator;
    const { hangingKeys } = this.#watchdog;
    if (hangingKeys.length >= workers)
      return `every worker is held by a ${of.kind}: ${hangingKeys.join(", ")}`;
    const { trouble } = this.#informers;
    // The program may serve that webhook itself, and is called only once it is ready.
    if (trouble) return WEBHOOK_TROUBLE.test(trouble) ? undefined : trouble;
    return this.#hasSynced ? undefined : "the caches are still being filled";
  }

  /** For how many milliseconds each running reconcile has run. */
  get ages(): number[] {
    return this.#watchdog.ages;
  }

  /** Watches and reconciles while it leads. After `stop`, it waits for running reconciles. */
  async run(stop: AbortSignal): Promise<void> {
    const signal = this.#leading;
    await using informers = this.#informers;
    this.#watch();
    using _dependents = this.#shareDependents();
    informers.start();
    const aborted = whenAborted(signal);
    await Promise.race([informers.synced(), aborted]);
    this.#hasSynced = true;
    if (!signal.aborted) this.#queue.start();
    // A request in flight must not delay the release of the Lease.
    void this.#migrateStorage();
    await aborted;
    const finished = this.#queue.stop();
    // After a lost Lease, the process must exit before another replica leads. And without its
    // cluster, a reconcile may never finish.
    if (stop.aborted)
      await unlessAborted(finished, this.#client.environment.signal).catch(() => undefined);
    await this.#events.stop();
    this.#failed.signal.throwIfAborted();
  }

  async #migrateStorage(): Promise<void> {
    const { of, namespace } = this.#operator;
    const { installation } = this.#options;
    // An operator for one namespace cannot tell that all objects are migrated.
    if (!installation || namespace || versionsOf(of).length < 2) return;
    const { isInProcess } = installation;
    await migrateStorage(this.#client, of, { log: this.#log, signal: this.#leading, isInProcess });
  }

  #informerFor<O extends KubeObject>(of: Collection<O> & CacheLimits): Informer<O> {
    const { labelSelector, fieldSelector, metadataOnly } = of;
    return this.#informers.for(of, {
      labelSelector,
      fieldSelector,
      metadataOnly,
      namespace: of.namespaced === false ? undefined : this.#operator.namespace,
    });
  }

  /** Lets `apply` see, without a request, that an object already has another owner. */
  #shareDependents(): Disposable {
    const { dependents } = this.#client;
    const caches = (this.#operator.owns ?? []).map((of) => ({
      of,
      lister: this.#informerFor(of).lister,
    }));
    for (const { of, lister } of caches) dependents.set(lister, of);
    return {
      [Symbol.dispose]() {
        for (const { lister } of caches) dependents.delete(lister);
      },
    };
  }

  #watch(): void {
    const { of, owns = [], watches = [] } = this.#operator;
    this.#objects.on({
      add: (object) => {
        void warnOfRefusedSpec(of, object);
        this.#reportForgottenFields(object);
        this.#queue.add(keyOf(object));
      },
      update: (before, after) => {
        if (before.metadata.generation !== after.metadata.generation)
          void warnOfRefusedSpec(of, after);
        if (!deepEqual(before.metadata.annotations, after.metadata.annotations))
          this.#reportForgottenFields(after);
        if (this.#isRelevant(before, after)) this.#queue.add(keyOf(after));
      },
      delete: (object) => {
        this.#handled.delete(keyOf(object));
        this.#warnAt.delete(keyOf(object));
        this.#failures.delete(keyOf(object));
      },
    });
    for (const owned of owns) this.#watchRelated(owned, (object) => controllerKeysOf(object, of));
    for (const { of: other, wakes, ...limits } of watches)
      this.#watchRelated({ ...limits, ...other }, (object) =>
        keysOfWoken(wakes(object, this.#objects.lister)),
      );
  }

  #reportForgottenFields(object: Stored<T>): void {
    const { of } = this.#operator;
    let message: string | undefined;
    try {
      message = forgottenFieldsOf(of, object);
    } catch {
      // A conversion that fails is reported when it is asked for.
    }
    if (!message) return;
    this.#log.warn(message, { kind: of.kind });
    const note = message.slice(0, MAX_EVENT_LENGTH);
    this.#events.event(referenceTo(object, of), "Warning", "FieldDropped", note);
    // A test must fail even if it reads only the old version, where the object looks whole.
    if (this.#options.installation?.isInProcess) this.#failed.abort(new Error(message));
  }

  #watchRelated(of: Collection, keysOf: (object: KubeObject) => string[]): void {
    const enqueue = (object: KubeObject): void => {
      for (const key of keysOf(object)) this.#queue.add(key);
    };
    this.#informerFor(of).on({
      add: enqueue,
      // An object that changes its owner or its labels also affects those that it leaves.
      update(before, after) {
        enqueue(before);
        enqueue(after);
      },
      delete: enqueue,
    });
  }

  #loopOptions(): LoopOptions {
    const { of } = this.#operator;
    return {
      length: LOOP_LENGTH,
      // Only the operator knows whether it makes progress.
      pause: 0,
      echoTime: ECHO_TIME,
      onSuspected: (key) => {
        if (!this.#handled.has(key)) return;
        this.#log.warn(
          `An object was reconciled ${LOOP_LENGTH} times without a pause, so the operator may be waking itself; look for a value that changes in each write, or a requeueAfter that is not positive`,
          { kind: of.kind, key },
        );
      },
    };
  }

  #isSelected(object: Stored<T>): boolean {
    const operator = this.#operator;
    return !operator.when || checkedVerdict("operate: when", operator.when(object));
  }

  #isManaged(object: Stored<T>): boolean {
    return !object.metadata.deletionTimestamp && this.#isSelected(object);
  }

  #isRelevant(before: Stored<T>, after: Stored<T>): boolean {
    const { generation } = after.metadata;
    if (!this.#operator.generationChangesOnly || !generation) return true;
    const hasLostFinalizer = this.#finalizer?.isOn(before) && !this.#finalizer.isOn(after);
    return (
      hasLostFinalizer ||
      generation !== before.metadata.generation ||
      this.#isManaged(before) !== this.#isManaged(after)
    );
  }

  async #process(key: string): Promise<Outcome> {
    let object = this.#objects.lister.get(key);
    if (!object || this.#leading.aborted) return;
    try {
      if (versionsOf(this.#operator.of).length > 1) checkNotStandIn(object);
      if (this.#removeRetiredVersions) object = await this.#removeRetiredVersions(object);
      const outcome = await this.#reconcileOrFinalize(key, object);
      this.#failures.delete(key);
      const delay = outcome?.requeueAfter;
      if (delay === undefined || delay > 0) return outcome;
      if (!(delay <= 0))
        throw new TypeError(`requeueAfter must be a number of milliseconds: got ${delay}`);
      // Without a delay, the operator wakes itself.
      this.#queue.add(key);
    } catch (error) {
      if (this.#leading.aborted) return;
      const explained = await this.#explained(error);
      this.#recordFailure(key, object, explained);
      throw explained;
    }
  }

  async #explained(error: unknown): Promise<unknown> {
    const { installation } = this.#options;
    const permission = installation && missingPermissionOf(error, installation, this.#operator);
    // The queue would take a NotFound for a routine race.
    const message = permission ?? (await missingApiOf(this.#client.transport, error));
    if (!message) return error;
    const explained = new Error(message);
    explained.stack = [`Error: ${message}`, ...framesOf(error)].join("\n");
    // A test must fail even if it does not look at what this request was for.
    if (permission && installation?.isInProcess) this.#failed.abort(explained);
    return explained;
  }

  /** Retries must not use up the object's allowance of Events. */
  #recordFailure(key: string, object: Stored<T>, error: unknown): void {
    const { name, kind } = (isNotFound(error) && (error as StatusError).status.details) || {};
    const isGone = name === object.metadata.name && kind === this.#operator.of.resource;
    if (isGone || isConflict(error) || isNamespaceTerminating(error)) return;
    const message = errorMessage(error).slice(0, MAX_EVENT_LENGTH);
    const at = this.#client.environment.clock.elapsed();
    const last = this.#failures.get(key);
    if (last?.message === message && at - last.at < EVENT_PERIOD) return;
    if (this.#objects.lister.get(key)) this.#failures.set(key, { message, at });
    const reason = object.metadata.deletionTimestamp ? "FinalizeFailed" : "ReconcileFailed";
    this.#events.event(referenceTo(object, this.#operator.of), "Warning", reason, message);
  }

  async #reconcileOrFinalize(key: string, cached: Stored<T>): Promise<Outcome> {
    const isManaged = this.#isManaged(cached);
    if (!isManaged && !this.#finalizer?.isOn(cached)) return this.#warnIfHeld(key, cached);
    this.#handled.add(key);
    if (isManaged) {
      // The finalizer comes first, before a reconcile creates anything.
      const object = (await this.#finalizer?.add(cached)) ?? cached;
      return await this.#call("reconcile", key, object);
    }
    await this.#call("finalize", key, cached);
    await this.#finalizer?.remove(cached);
  }

  async #call(hook: "reconcile" | "finalize", key: string, object: Stored<T>): Promise<Outcome> {
    const { clock } = this.#client.environment;
    const startedAt = clock.elapsed();
    let result: ReconcileResult = "error";
    try {
      const outcome = await this.#watchdog.run(
        key,
        this.#leading,
        async (signal) => await this.#operator[hook]?.(object, this.#toolsFor(object, signal)),
      );
      result = outcome?.requeueAfter === undefined ? "success" : "requeue_after";
      return outcome;
    } finally {
      this.#options.metrics?.reconciled(result, clock.elapsed() - startedAt);
    }
  }

  /** A renamed operator looks the same as a second one, whose finalizer must stay. */
  #warnIfHeld(key: string, object: Stored<T>): Outcome {
    const finalizers = this.#finalizer?.unclaimedOn(object) ?? [];
    if (finalizers.length === 0 || !this.#isSelected(object)) return;
    const now = this.#client.environment.clock.elapsed();
    const warnAt = this.#warnAt.get(key) ?? now + HELD_WARNING_DELAY;
    if (warnAt === Number.POSITIVE_INFINITY) return;
    this.#warnAt.set(key, now < warnAt ? warnAt : Number.POSITIVE_INFINITY);
    if (now < warnAt) return { requeueAfter: warnAt - now };
    for (const finalizer of finalizers)
      this.#log.warn(
        `A deleted object is held by the finalizer ${finalizer}; if this operator added it under an earlier name, set the option finalizer to that value`,
        { kind: this.#operator.of.kind, key },
      );
  }

  #toolsFor(object: T, signal: AbortSignal): Tools<T> {
    return {
      client: this.#client,
      event: (type, reason, message) =>
        this.#events.event(referenceTo(object, this.#operator.of), type, reason, message),
      signal,
      all: this.#objects.lister,
    };
  }
}

/** The key of the object's controller, if that is of the given kind. */
function controllerKeysOf({ metadata }: KubeObject, of: Collection): string[] {
  const owner = metadata.ownerReferences?.find((o) => o.controller);
  if (owner?.kind !== of.kind || parseApiVersion(owner.apiVersion ?? "").group !== of.group)
    return [];
  const namespace = of.namespaced ? metadata.namespace : undefined;
  return [keyOf({ metadata: { name: owner.name, namespace } })];
}

function keysOfWoken(objects: Iterable<KubeObject>): string[] {
  // Array.from would take a promise for an empty list.
  if (objects instanceof Promise)
    throw new TypeError("operate: wakes must return objects, not a promise");
  return Array.from(objects, keyOf);
}
