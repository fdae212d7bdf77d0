// A small controller-runtime: leader election, informers, and a reconcile call whenever an object
// or its dependents change.
import { type KubeObject, parseApiVersion } from "../api/object.ts";
import type { Settings } from "../api/options/settings.ts";
import {
  checkArgument,
  checkCollection,
  checkOptions,
  checkSignal,
  type OptionRules,
} from "./check-arguments.ts";
import type { Client } from "./client.ts";
import { EventRecorder, type EventType, referenceTo } from "./events.ts";
import { InformerFactory } from "./informer.ts";
import { type Collection, keyOf } from "./resources.ts";
import type { electionOptions } from "./settings.ts";
import { runWhileLeading } from "./shared-election.ts";
import type { Lister } from "./store.ts";
import { type Outcome, WorkQueue } from "./workqueue.ts";

/** Another kind that an operator reads, such as the Secrets that its objects refer to. */
export interface Watched<T extends KubeObject> {
  of: Collection;
  /** Returns the objects to reconcile when `object` changes. */
  wakes(object: KubeObject, all: Lister<T>): Iterable<T>;
}

/** The definition of an operator, for `operate`. */
export interface Operator<T extends KubeObject> {
  /** The kind to reconcile. */
  of: Collection<T>;
  /**
   * The kinds that the operator applies with `owner`. A change to such an object reconciles its
   * owner.
   */
  owns?: readonly Collection[];
  /** Other kinds that the operator reads. */
  watches?: readonly Watched<T>[];
  /** Restricts the operator to this namespace. */
  namespace?: string;
  /**
   * How many objects are reconciled concurrently. An object is never reconciled by two workers at
   * once.
   */
  workers?: number;
  /** The leader election's durations, in milliseconds. */
  lease?: Partial<Settings<typeof electionOptions>>;
  /**
   * Moves the cluster toward the object's desired state. It is called for each object at startup
   * and after each change, so it must be idempotent. An error is logged, and the call is retried
   * with backoff.
   * @returns `{ requeueAfter }` in milliseconds, to be called again without a change
   */
  reconcile(object: T, tools: Tools<T>): Promise<Outcome>;
  /** Cleans up before the object is deleted. The object remains for as long as this throws. */
  finalize?(object: T, tools: Tools<T>): Promise<void>;
}

/** The context that `reconcile` and `finalize` receive. */
export interface Tools<T extends KubeObject> {
  client: Client;
  /** Records an Event for the object, which `kubectl describe` shows. */
  event(type: EventType, reason: string, message: string): void;
  /** The cached objects of the kind. */
  all: Lister<T>;
}

const operatorRules: OptionRules<Operator<KubeObject>> = {
  types: {
    of: "object",
    owns: "array",
    watches: "array",
    namespace: "string",
    workers: "number",
    lease: "object",
    reconcile: "function",
    finalize: "function",
  },
  critical: ["namespace", "finalize"],
};

function checkOperator<T extends KubeObject>(operator: Operator<T>): void {
  checkArgument("operate", "operator", operator, "object");
  // An instance of a class can have fields of its own.
  if (operator.constructor.name === "Object") checkOptions("operate", operator, operatorRules);
  checkCollection("operate", "of", operator.of);
  checkArgument("operate", "reconcile", operator.reconcile, "function");
  for (const owned of operator.owns ?? []) checkCollection("operate", "each entry of owns", owned);
  for (const { of, wakes } of operator.watches ?? []) {
    checkCollection("operate", "watches[].of", of);
    checkArgument("operate", "watches[].wakes", wakes, "function");
  }
}

/**
 * Runs an operator until the signal aborts. Only the leader reconciles.
 * The Lease has the client's name and namespace. Operators for different kinds share it if they
 * have the same client, or clients of the same `Cluster`, whose clock their timers then follow.
 *
 * ```ts
 * const end = new AbortController();
 * const configMaps = builtin("v1/ConfigMap");
 * const running = operate(
 *   client,
 *   {
 *     of: builtin("v1/Namespace"),
 *     owns: [configMaps],
 *     async reconcile(namespace, { client }) {
 *       const { name } = namespace.metadata;
 *       await client.apply(configMaps, { metadata: { name: "team", namespace: name }, data: { name: name! } }, { owner: namespace });
 *     },
 *   },
 *   end.signal,
 * );
 * await cluster.waitFor("v1/ConfigMap", "team", () => true, { namespace: "default" });
 * end.abort();
 * await running;
 * ```
 * @throws Error if leadership is lost. The process should then exit and be restarted.
 */
export async function operate<T extends KubeObject>(
  client: Client,
  operator: Operator<T>,
  signal: AbortSignal,
): Promise<void> {
  if (!client?.environment)
    throw new TypeError("operate: the first argument must be a Client, such as cluster.client");
  checkOperator(operator);
  checkSignal("operate", signal);
  if (signal.aborted) return;
  const { of, namespace, lease } = operator;
  const subject = `${of.resource}${of.group ? `.${of.group}` : ""} in ${namespace ?? "all namespaces"}`;
  await runWhileLeading(client, subject, lease, signal, (leading) =>
    runAsLeader(client, operator, leading),
  );
  if (!signal.aborted) throw new Error(`${client.name} lost the leader election`);
}

/** Watches and reconciles until the signal aborts and running reconciles have finished. */
async function runAsLeader<T extends KubeObject>(
  client: Client,
  operator: Operator<T>,
  signal: AbortSignal,
): Promise<void> {
  const { of, owns = [], watches = [], namespace, workers = 1 } = operator;
  const { clock } = client.environment;
  await using informers = new InformerFactory(client.transport, { clock });
  const events = new EventRecorder(client.transport, { component: client.name, clock });
  const objects = informers.for(of, { namespace });
  const toolsFor = (object: T): Tools<T> => ({
    client,
    event: (type, reason, message) => events.event(referenceTo(object, of), type, reason, message),
    all: objects.lister,
  });
  const queue = new WorkQueue(
    client.name,
    async (key) => {
      const found = objects.lister.get(key);
      if (!found) return;
      const object = await ensureFinalizer(client, operator, found);
      if (!object.metadata.deletionTimestamp) return operator.reconcile(object, toolsFor(object));
      if (!operator.finalize || !hasFinalizer(object, of)) return;
      await operator.finalize(object, toolsFor(object));
      await setFinalizers(
        client,
        of,
        object,
        (object.metadata.finalizers ?? []).filter((f) => f !== finalizerOf(of)),
      );
    },
    { workers, clock },
  );
  objects.on({ add: (o) => queue.add(keyOf(o)), update: (_, o) => queue.add(keyOf(o)) });
  for (const owned of owns) {
    const enqueueRelated = (object: KubeObject) => {
      const owner = controllerKeyOf(object, of);
      if (owner) queue.add(owner);
    };
    // A cluster-scoped owner may have objects in every namespace.
    informers
      .for(owned, { namespace })
      .on({ add: enqueueRelated, update: (_, o) => enqueueRelated(o), delete: enqueueRelated });
  }
  for (const { of: other, wakes } of watches) {
    const enqueueRelated = (object: KubeObject) => {
      for (const related of wakes(object, objects.lister)) queue.add(keyOf(related));
    };
    informers
      .for(other, { namespace })
      .on({ add: enqueueRelated, update: (_, o) => enqueueRelated(o), delete: enqueueRelated });
  }
  informers.start();
  const aborted = new Promise<void>((resolve) => {
    if (signal.aborted) resolve();
    signal.addEventListener("abort", () => resolve(), { once: true });
  });
  await Promise.race([informers.synced(), aborted]);
  if (!signal.aborted) queue.start();
  await aborted;
  await queue.stop();
  await events.stop();
}

/** Adds the finalizer before the first reconcile creates anything. */
async function ensureFinalizer<T extends KubeObject>(
  client: Client,
  { of, finalize }: Operator<T>,
  object: T,
): Promise<T> {
  if (!finalize || object.metadata.deletionTimestamp || hasFinalizer(object, of)) return object;
  return setFinalizers(client, of, object, [
    ...(object.metadata.finalizers ?? []),
    finalizerOf(of),
  ]);
}

const finalizerOf = (of: Collection): string => `${of.group}/${of.resource}`;
const hasFinalizer = (object: KubeObject, of: Collection): boolean =>
  object.metadata.finalizers?.includes(finalizerOf(of)) ?? false;

/**
 * Replaces an object's finalizers. Sending the resourceVersion turns a concurrent change of the
 * list into a conflict.
 */
function setFinalizers<T extends KubeObject>(
  client: Client,
  of: Collection<T>,
  object: T,
  finalizers: string[],
): Promise<T> {
  const { name = "", namespace, resourceVersion } = object.metadata;
  return client
    .in(of, namespace)
    .patch(name, "merge", { metadata: { finalizers, resourceVersion } });
}

/** The key of the object's controller, if that is of the given kind. */
function controllerKeyOf(object: KubeObject, of: Collection): string | undefined {
  const owner = object.metadata.ownerReferences?.find((o) => o.controller);
  if (
    !owner ||
    owner.kind !== of.kind ||
    parseApiVersion(owner.apiVersion ?? "").group !== of.group
  )
    return undefined;
  return keyOf({
    metadata: {
      name: owner.name,
      ...(of.namespaced ? { namespace: object.metadata.namespace } : {}),
    },
  });
}
