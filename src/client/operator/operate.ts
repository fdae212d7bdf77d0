// A small controller-runtime: leader election, informers, and a reconcile call whenever an object
// or its dependents change.
import { type KubeObject, parseApiVersion } from "../../api/object.ts";
import { type Logger, logger } from "../../platform/log.ts";
import { unlessAborted } from "../../platform/time/wait.ts";
import { checkedVerdict, checkSignal } from "../check-arguments.ts";
import { type Client, checkClient } from "../client.ts";
import { EventRecorder, referenceTo } from "../events.ts";
import { missingApiOf, qualifiedResource } from "../failed-requests.ts";
import { type Informer, InformerFactory } from "../informer.ts";
import type { Stored } from "../object-types.ts";
import { type Collection, keyOf } from "../resources.ts";
import { warnOfRefusedSpec } from "../spec-check.ts";
import { type LoopOptions, type Outcome, type QueueMetrics, WorkQueue } from "../workqueue.ts";
import {
  type CacheLimits,
  checkOperator,
  finalizerOf,
  type Operator,
  type Tools,
} from "./definition.ts";
import { Finalizer } from "./finalizer.ts";
import type { OperatorHealth, ReconcileStatistics } from "./health.ts";
import { electionProblem, runWhileLeading } from "./shared-election.ts";
import { Watchdog } from "./watchdog.ts";

/**
 * Runs an operator until the signal aborts, the client is disposed, or the client's `Cluster` stops.
 * Only the leader reconciles. The Lease has the client's name and namespace, and operators for
 * different kinds share it. On a `Cluster`, their timers follow its clock.
 *
 * ```ts
 * const configMaps = builtin("v1/ConfigMap");
 * void operate(client, {
 *   of: builtin("v1/Namespace"),
 *   owns: [configMaps],
 *   async reconcile(namespace, { client }) {
 *     const { name } = namespace.metadata;
 *     await client.apply(configMaps, { metadata: { name: "team", namespace: name }, data: { name } }, { owner: namespace });
 *   },
 * });
 * await cluster.waitFor("v1/ConfigMap", "team", () => true, { namespace: "default" });
 * ```
 * @throws Error if leadership is lost. The process should then exit and be restarted.
 */
export async function operate<T extends KubeObject>(
  client: Client,
  operator: Operator<T>,
  signal: AbortSignal = new AbortController().signal,
): Promise<void> {
  checkClient("operate", client);
  checkOperator(operator);
  checkSignal("operate", signal);
  const { environment } = client;
  const stop = AbortSignal.any([signal, environment.signal]);
  if (stop.aborted) return;
  const { of, namespace = "all namespaces", lease, healthAddress } = operator;
  const finalizer = finalizerOf(operator);
  const selected = [qualifiedResource(of), of.labelSelector, of.fieldSelector]
    .filter(Boolean)
    .join(" ");
  const subject = `${selected} in ${namespace}${finalizer ? ` with ${finalizer}` : ""}`;
  let controller: Controller<T> | undefined;
  const health: OperatorHealth = {
    name: client.name,
    controller: queueNameOf(client, operator),
    problem: () => (controller ? controller.problem : electionProblem(client)),
    statistics: () => controller?.statistics,
  };
  using served =
    healthAddress === undefined
      ? undefined
      : await (await import("./health.ts")).serveHealth(healthAddress, health);
  if (stop.aborted) return;
  await environment.track(
    runWhileLeading(client, subject, lease, stop, (leading) => {
      controller = new Controller(client, operator, leading, served?.queues);
      return controller.run(stop);
    }),
  );
  if (!stop.aborted) throw new Error(`${client.name} lost the leader election`);
}

/** Milliseconds in which another running operator usually removes its finalizer. */
const HELD_WARNING_DELAY = 3000;
/** A change within this many milliseconds after a reconcile may be its own write. */
const ECHO_TIME = 250;
/** The number of reconciles in a row after which the operator is warned about a loop. */
const LOOP_LENGTH = 50;

/** Operators that share a client need different labels in their metrics. */
const queueNameOf = (
  { name }: Client,
  { of, healthAddress }: Pick<Operator<KubeObject>, "of" | "healthAddress">,
): string => (healthAddress ? `${name}/${of.resource}` : name);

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
      const stack = framesOf(error)
        .map((frame) => frame.trim())
        .join(" ");
      log.error(message, error, { kind, ...fields, stack: stack || undefined });
    },
  };
}

/** An operator while it leads. */
class Controller<T extends KubeObject> {
  readonly #client: Client;
  readonly #operator: Operator<T>;
  /** Aborts when the operator is stopped, or loses its Lease. */
  readonly #leading: AbortSignal;
  readonly #log: Logger;
  readonly #informers: InformerFactory;
  readonly #objects: Informer<Stored<T>>;
  readonly #events: EventRecorder;
  readonly #queue: WorkQueue;
  readonly #watchdog: Watchdog;
  readonly #results: ReconcileStatistics["results"] = { success: 0, error: 0, requeue_after: 0 };
  #hasSynced = false;
  readonly #finalizer: Finalizer<T> | undefined;
  /** The keys that the operator's own code has run for. */
  readonly #handled = new Set<string>();
  /** When to warn about each object that another finalizer holds. Infinite after the warning. */
  readonly #warnAt = new Map<string, number>();

  constructor(client: Client, operator: Operator<T>, leading: AbortSignal, metrics?: QueueMetrics) {
    const { of, workers, finalize } = operator;
    const { name, transport } = client;
    const { clock } = client.environment;
    const log = operatorLogger(name, of.kind);
    this.#client = client;
    this.#operator = operator;
    this.#leading = leading;
    this.#log = log;
    this.#informers = new InformerFactory(transport, { clock, log });
    this.#objects = this.#informerFor(of as Collection<Stored<T>>);
    this.#events = new EventRecorder(transport, { component: name, clock });
    this.#queue = new WorkQueue(queueNameOf(client, operator), (key) => this.#process(key), {
      metrics,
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
    });
  }

  get problem(): string | undefined {
    const { of, workers = 1 } = this.#operator;
    const { hangingKeys } = this.#watchdog;
    if (hangingKeys.length >= workers)
      return `every worker is held by a ${of.kind}: ${hangingKeys.join(", ")}`;
    return (
      this.#informers.trouble ?? (this.#hasSynced ? undefined : "the caches are still being filled")
    );
  }

  get statistics(): ReconcileStatistics {
    return { results: this.#results, longestRunning: this.#watchdog.longestRunning };
  }

  /** Watches and reconciles while it leads. After `stop`, it waits for running reconciles. */
  async run(stop: AbortSignal): Promise<void> {
    const signal = this.#leading;
    await using informers = this.#informers;
    this.#watch();
    using _ = this.#shareDependents();
    informers.start();
    const aborted = whenAborted(signal);
    await Promise.race([informers.synced(), aborted]);
    this.#hasSynced = true;
    if (!signal.aborted) this.#queue.start();
    await aborted;
    const finished = this.#queue.stop();
    // After a lost Lease, the process must exit before another replica leads. And without its
    // cluster, a reconcile may never finish.
    if (stop.aborted)
      await unlessAborted(finished, this.#client.environment.signal).catch(() => undefined);
    await this.#events.stop();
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
        this.#queue.add(keyOf(object));
      },
      update: (before, after) => {
        if (before.metadata.generation !== after.metadata.generation)
          void warnOfRefusedSpec(of, after);
        if (this.#isRelevant(before, after)) this.#queue.add(keyOf(after));
      },
      delete: (object) => {
        this.#handled.delete(keyOf(object));
        this.#warnAt.delete(keyOf(object));
      },
    });
    for (const owned of owns) this.#watchRelated(owned, (object) => controllerKeysOf(object, of));
    for (const { of: other, wakes, ...limits } of watches)
      this.#watchRelated({ ...limits, ...other }, (object) =>
        keysOfWoken(wakes(object, this.#objects.lister)),
      );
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
    const { transport } = this.#client;
    const object = this.#objects.lister.get(key);
    if (!object || this.#leading.aborted) return;
    try {
      const outcome = await this.#reconcileOrFinalize(key, object);
      const delay = outcome?.requeueAfter;
      if (delay === undefined || delay > 0) return outcome;
      if (!(delay <= 0))
        throw new TypeError(`requeueAfter must be a number of milliseconds: got ${delay}`);
      // Without a delay, the operator wakes itself.
      this.#queue.add(key);
    } catch (error) {
      if (this.#leading.aborted) return;
      const missing = await missingApiOf(transport, error);
      // The queue would take a NotFound for a routine race.
      throw missing ? Object.assign(new Error(missing), { stack: (error as Error).stack }) : error;
    }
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
    try {
      const outcome = await this.#watchdog.run(
        key,
        this.#leading,
        async (signal) => await this.#operator[hook]?.(object, this.#toolsFor(object, signal)),
      );
      this.#results[outcome?.requeueAfter === undefined ? "success" : "requeue_after"]++;
      return outcome;
    } catch (error) {
      this.#results.error++;
      throw error;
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
