// Reflector and shared informers (k8s.io/client-go/tools/cache): one list and watch per collection,
// shared by all handlers.

import { deepEqual } from "../api/equal.ts";
import type { GroupVersionResource, KubeList, KubeObject } from "../api/object.ts";
import {
  isForbidden,
  isGone,
  isNotFound,
  isReason,
  isVersionTooLarge,
  StatusError,
} from "../api/status.ts";
import { errorMessage } from "../platform/errors.ts";
import { FailureLog } from "../platform/failure-log.ts";
import { type Logger, logger } from "../platform/log.ts";
import { Backoff, reflectorBackoff } from "../platform/time/backoff.ts";
import { type Clock, realClock } from "../platform/time/clock.ts";
import { Slices } from "../platform/time/slices.ts";
import { checkOptions, type OptionRules } from "./check-arguments.ts";
import { unservedHint } from "./failed-requests.ts";
import { readLimits } from "./limits.ts";
import { listMetadata, partialObjectOf } from "./metadata-only.ts";
import { keyOf } from "./resources.ts";
import { waitToRetry } from "./retry-now.ts";
import { type IndexFunction, type Lister, Store } from "./store.ts";
import type { ApiTransport, Target } from "./transport.ts";

/** Receives an informer's events, like client-go's ResourceEventHandler. */
export interface Handler<T> {
  /** `initial` is true for objects from the first list. */
  add?(object: T, initial: boolean): void;
  /** Also called for changes that a relist finds. */
  update?(before: T, after: T): void;
  /**
   * `stale` means that a relist found the object missing (DeletedFinalStateUnknown), so `last` may
   * not be its final state.
   */
  delete?(last: T, tombstone: { stale: boolean }): void;
}

/** Restricts the objects that an informer caches. */
export interface Selection {
  namespace?: string;
  labelSelector?: string;
  fieldSelector?: string;
  /** Keeps only `metadata`, without managedFields and kubectl's last applied configuration. */
  metadataOnly?: boolean;
}

export interface Transform<T> {
  /**
   * Trims an object before it is cached, like client-go's TransformFunc. It must keep the metadata.
   */
  keep?(object: T): T;
}

export interface InformerOptions extends Selection {
  clock?: Clock;
  log?: Logger;
  /** Stops the informer. */
  signal?: AbortSignal;
  /**
   * Gets the initial objects from a streaming list (WatchList, KEP-3157) instead of a LIST request.
   */
  streamInitial?: boolean;
  /** Called with the error when a list or watch fails, and with undefined on recovery. */
  onTrouble?(errorMessage: string | undefined): void;
  /** Do not report NotFound to `onTrouble`. */
  mayBeUnserved?: boolean;
  /** Called instead of logging a warning when RBAC denies access. The informer keeps retrying. */
  onForbidden?(error: StatusError): void;
}

/** Watches time out after one to two times this many seconds, as in client-go. */
const MIN_WATCH_SECONDS = 300;

/** Milliseconds. A list that takes longer is applied over several turns of the event loop. */
const MIN_SLICE = 20;

/** Objects have these fields in watch events, and may lack them in lists. */
const noType = { apiVersion: "", kind: "" };

/** After etcd was restored from a backup, one resourceVersion can stand for two contents. */
const isSameObject = (a: KubeObject, b: KubeObject): boolean =>
  a.metadata.resourceVersion === b.metadata.resourceVersion &&
  deepEqual({ ...a, ...noType }, { ...b, ...noType });

/** Keeps a cache of one collection up to date, and notifies handlers of changes. */
export class Informer<T extends KubeObject> implements AsyncDisposable {
  readonly lister: Lister<T>;
  /** Resolves when the handlers have seen the first list. */
  readonly synced: Promise<void>;
  /**
   * Resolves if the server does not serve the collection or cannot read it, for example without its
   * KMS plugin. The informer keeps retrying.
   */
  readonly unserved: Promise<void>;
  readonly #unserved = Promise.withResolvers<void>();
  readonly #store = new Store<T>();
  readonly #handlers = new Set<Handler<T>>();
  /**
   * While a list is applied: how many changes it has made to the cache, and how many of them each
   * handler that was added meanwhile has found there.
   */
  #replacement: { changes: number; seen: Map<Handler<T>, number> } | undefined;
  readonly #transport: ApiTransport;
  readonly #target: Target;
  readonly #options: InformerOptions;
  readonly #transform: (object: T) => T;
  readonly #clock: Clock;
  readonly #log: Logger;
  readonly #stop = new AbortController();
  readonly #stopped: AbortSignal;
  #markSynced: () => void = () => {};
  #hasSynced = false;
  #running: Promise<void> | undefined;
  #resourceVersion = "";
  #streamInitial: boolean;
  #trouble: string | undefined;

  constructor(
    transport: ApiTransport,
    of: GroupVersionResource & { item?: T },
    options: InformerOptions & Transform<T> = {},
  ) {
    this.#transport = transport;
    const { metadataOnly } = options;
    const keep = options.keep ?? ((object: T): T => object);
    this.#transform = metadataOnly ? (object) => keep(partialObjectOf(object) as T) : keep;
    this.#target = {
      group: of.group,
      version: of.version,
      resource: of.resource,
      ...(options.namespace ? { namespace: options.namespace } : {}),
      ...(metadataOnly && { metadataOnly }),
    };
    this.#options = options;
    this.#stopped = options.signal
      ? AbortSignal.any([this.#stop.signal, options.signal])
      : this.#stop.signal;
    this.#clock = options.clock ?? realClock;
    this.#log = options.log ?? logger("informer");
    this.#streamInitial = options.streamInitial ?? false;
    this.lister = this.#store;
    this.unserved = this.#unserved.promise;
    this.synced = new Promise((resolve) => {
      this.#markSynced = resolve;
    });
  }

  get hasSynced(): boolean {
    return this.#hasSynced;
  }

  /** The error of the list or watch, while it fails. */
  get trouble(): string | undefined {
    return this.#trouble;
  }

  #setTrouble(trouble: string | undefined): void {
    if (trouble === undefined && this.#trouble === undefined) return;
    this.#trouble = trouble;
    this.#options.onTrouble?.(trouble);
  }

  /** The version of the collection that the cache reflects. */
  get resourceVersion(): string {
    return this.#resourceVersion;
  }

  /** Adds an index; may be called at any time. */
  addIndex(name: string, values: IndexFunction<T>): this {
    this.#store.addIndex(name, values);
    return this;
  }

  /**
   * The length of `lister.byIndex`, in constant time.
   * @internal
   */
  countByIndex(index: string, value: string): number {
    return this.#store.countByIndex(index, value);
  }

  /**
   * The values under which an index has objects.
   * @internal
   */
  indexValues(index: string): Iterable<string> {
    return this.#store.indexValues(index);
  }

  /**
   * Calls the handler for each cached object, and then for each change. Returns a function that
   * removes it.
   */
  on(handler: Handler<T>): () => void {
    this.#handlers.add(handler);
    this.#replacement?.seen.set(handler, this.#replacement.changes);
    for (const object of this.#store.list()) this.#call(() => handler.add?.(object, true));
    return () => void this.#handlers.delete(handler);
  }

  /**
   * Like `on`, but visits a large cache over several turns of the event loop. The handler may get an
   * object's change before its `add`, and `add` twice, but never an older version after a newer.
   * @internal
   */
  onInSlices(handler: Handler<T>): { remove: () => void; visited: Promise<void> | undefined } {
    this.#handlers.add(handler);
    const visited = this.#newSlices().forEach(this.#store.values(), (object) => {
      if (this.#handlers.has(handler)) this.#call(() => handler.add?.(object, true));
    });
    return { remove: () => void this.#handlers.delete(handler), visited };
  }

  #newSlices(): Slices {
    return new Slices({ minimum: MIN_SLICE, clock: this.#clock });
  }

  /** Starts listing and watching in the background. */
  start(): void {
    this.#running ??= this.#run();
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#running;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #run(): Promise<void> {
    const signal = this.#stopped;
    const backoff = new Backoff(reflectorBackoff);
    let listed = false;
    let emptyWatches = 0;
    const failures = new FailureLog({
      log: this.#log,
      clock: this.#clock,
      recovery: `Watch of ${this.#target.resource} works again`,
      fields: { server: this.#transport.host },
    });
    const reportRecovery = () => {
      this.#setTrouble(undefined);
      // The server also opens a watch that then ends at once.
      if (emptyWatches <= 1) failures.succeeded();
    };
    const onSuccess = () => {
      emptyWatches = 0;
      backoff.reset();
      reportRecovery();
    };
    while (!signal.aborted) {
      try {
        if (!listed && !this.#streamInitial) {
          await this.#list();
          listed = true;
          onSuccess();
        }
        if (signal.aborted) return;
        const startedAt = this.#clock.now();
        const onInitialEventsEnd = () => {
          listed = true;
          onSuccess();
        };
        const events = await this.#watch(!listed, onInitialEventsEnd, reportRecovery);
        // Back off if the watch ended immediately without events, to avoid a busy loop.
        if (events === 0 && this.#clock.now() - startedAt < 1000) {
          if (++emptyWatches > 1 && !signal.aborted) {
            const cause = "it keeps ending at once";
            this.#setTrouble(`watch of ${this.#target.resource}: ${cause}`);
            failures.failed(`Failed watch of ${this.#target.resource}; will retry`, cause);
          }
          await waitToRetry(this.#clock, backoff.next(), signal);
        } else onSuccess();
      } catch (error) {
        if (signal.aborted) return;
        // A 410 Gone shows that the server is responding again, for example after a restart, so
        // reset the backoff.
        if (isGone(error) && listed) backoff.reset();
        if (isGone(error) || isVersionTooLarge(error)) listed = false;
        else if (
          !listed &&
          this.#streamInitial &&
          error instanceof StatusError &&
          (error.code === 400 || error.code === 422)
        ) {
          this.#streamInitial = false; // The API server predates KEP-3157.
          continue;
        }
        const isUnreadable =
          isReason(error, "InternalError") || isReason(error, "StorageReadError");
        if (isNotFound(error) || isUnreadable) this.#unserved.resolve();
        const delay = backoff.next();
        const operation = `${listed ? "watch" : "list"} of ${this.#target.resource}`;
        const message = errorMessage(error);
        if (this.#options.mayBeUnserved && isNotFound(error)) this.#setTrouble(undefined);
        else if (!isGone(error)) this.#setTrouble(`${operation}: ${message}`);
        const { onForbidden } = this.#options;
        if (onForbidden && isForbidden(error)) onForbidden(error as StatusError);
        else if (isGone(error))
          this.#log.info(
            "Watch expired; will list again",
            { resource: this.#target.resource, err: message },
            2,
          );
        // The resource's CRD was deleted.
        else if (this.#hasSynced && isNotFound(error))
          this.#log.info(
            "Resource is no longer served; will retry",
            { resource: this.#target.resource },
            2,
          );
        else
          failures.failed(`Failed ${operation}; will retry`, error, {
            hint: isNotFound(error) ? unservedHint(this.#target) : undefined,
            in: `${Math.round(delay)}ms`,
          });
        await waitToRetry(this.#clock, delay, signal);
      }
    }
  }

  async #list(): Promise<void> {
    // The first list may come from the watch cache ("0"). A relist must not go back in time, so it
    // is a consistent read.
    const list = this.#options.metadataOnly
      ? ((await listMetadata(this.#transport, this.#target, this.#selectors())) as KubeList<T>)
      : await this.#transport.list<T>(this.#target, {
          resourceVersion: this.#hasSynced ? "" : "0",
          ...this.#selectors(),
        });
    if (this.#stopped.aborted) return;
    const version = list.metadata.resourceVersion ?? "";
    await this.#newSlices().run(this.#replace(list.items, version, this.#transform));
  }

  #selectors(): Pick<Selection, "labelSelector" | "fieldSelector"> {
    const { labelSelector, fieldSelector } = this.#options;
    return {
      ...(labelSelector ? { labelSelector } : {}),
      ...(fieldSelector ? { fieldSelector } : {}),
    };
  }

  /** Runs one watch until the server closes it, and returns the number of events received. */
  async #watch(
    withInitialEvents: boolean,
    onInitialEventsEnd: () => void,
    opened: () => void,
  ): Promise<number> {
    let initial: T[] | undefined = withInitialEvents ? [] : undefined;
    let count = 0;
    const events = this.#transport.watch<T>(
      this.#target,
      {
        allowWatchBookmarks: true,
        timeoutSeconds: Math.floor(MIN_WATCH_SECONDS * (1 + Math.random())),
        // A resumed watch may have no events, so its opening counts as recovery.
        ...(withInitialEvents ? {} : { opened }),
        ...(withInitialEvents
          ? { sendInitialEvents: true, resourceVersionMatch: "NotOlderThan" as const }
          : { resourceVersion: this.#resourceVersion }),
        ...this.#selectors(),
      },
      this.#stopped,
    );
    for await (const event of events) {
      if (this.#stopped.aborted) break;
      count++;
      const version = event.object.metadata.resourceVersion ?? "";
      if (initial) {
        if (event.type !== "BOOKMARK") initial.push(this.#transform(event.object));
        else if (event.object.metadata.annotations?.["k8s.io/initial-events-end"] === "true") {
          await this.#newSlices().run(this.#replace(initial, version, (object) => object));
          initial = undefined;
          onInitialEventsEnd();
        }
        continue;
      }
      if (event.type === "DELETED") this.#remove(event.object);
      else if (event.type !== "BOOKMARK") this.#put(this.#transform(event.object));
      if (version) this.#resourceVersion = version;
    }
    return count;
  }

  #put(object: T, initial = false): void {
    const before = this.#store.set(object);
    if (!before) for (const h of this.#handlers) this.#call(() => h.add?.(object, initial));
    else if (before.metadata.uid !== object.metadata.uid) {
      // The object was deleted and recreated in between.
      for (const h of this.#handlers) this.#call(() => h.delete?.(before, { stale: true }));
      for (const h of this.#handlers) this.#call(() => h.add?.(object, initial));
    } else if (before.metadata.resourceVersion !== object.metadata.resourceVersion)
      for (const h of this.#handlers) this.#call(() => h.update?.(before, object));
  }

  #remove(last: T): void {
    if (!this.#store.delete(keyOf(last))) return;
    for (const h of this.#handlers) this.#call(() => h.delete?.(last, { stale: false }));
  }

  /** Replaces the cache with a list. It yields after each object, where it may be paused. */
  *#replace(
    listed: readonly T[],
    resourceVersion: string,
    transform: (object: T) => T,
  ): Generator<void> {
    // A transform may throw, so all of them run before the cache changes.
    const objects: T[] = [];
    const present = new Set<string>();
    for (const object of listed) {
      objects.push(transform(object));
      if (this.#hasSynced) present.add(keyOf(objects.at(-1)!));
      yield;
    }
    const replacement = { changes: 0, seen: new Map<Handler<T>, number>() };
    this.#replacement = replacement;
    const unaware = (change: number): Handler<T>[] =>
      [...this.#handlers].filter((h) => (replacement.seen.get(h) ?? 0) <= change);
    for (const key of this.#store.keys()) {
      if (!present.has(key))
        this.#notifyOfListed(unaware(replacement.changes++), this.#store.delete(key));
      yield;
    }
    // Update the whole cache before any handler of these objects can read it.
    const first = replacement.changes;
    const before: (T | undefined)[] = [];
    for (const object of objects) {
      before.push(this.#store.set(object));
      replacement.changes++;
      yield;
    }
    for (let i = 0; i < objects.length; i++) {
      this.#notifyOfListed(unaware(first + i), before[i], objects[i]);
      yield;
      if (this.#stopped.aborted) return;
    }
    this.#replacement = undefined;
    this.#resourceVersion = resourceVersion;
    if (this.#hasSynced) return;
    this.#hasSynced = true;
    this.#markSynced();
  }

  #notifyOfListed(handlers: readonly Handler<T>[], before?: T, after?: T): void {
    const call = (fn: (handler: Handler<T>) => void): void => {
      for (const h of handlers) if (this.#handlers.has(h)) this.#call(() => fn(h));
    };
    if (before && after && before.metadata.uid === after.metadata.uid) {
      if (!isSameObject(before, after)) call((h) => h.update?.(before, after));
      return;
    }
    if (before) call((h) => h.delete?.(before, { stale: true }));
    if (after) call((h) => h.add?.(after, !this.#hasSynced));
  }

  /** Calls a handler. A handler that throws must not affect the cache or other handlers. */
  #call(fn: () => void): void {
    try {
      fn();
    } catch (error) {
      this.#log.error(`Informer event handler for ${this.#target.resource} failed`, error);
    }
  }
}

type SharedOptions<T> = Selection & Transform<T> & Pick<InformerOptions, "mayBeUnserved">;

const selectionRules: OptionRules<SharedOptions<KubeObject>> = {
  types: {
    namespace: "string",
    labelSelector: "string",
    fieldSelector: "string",
    metadataOnly: "boolean",
    keep: "function",
    mayBeUnserved: "boolean",
  },
  limits: readLimits,
};

/**
 * Shares informers by collection and selection, like client-go's SharedInformerFactory.
 *
 * ```ts
 * await using informers = new InformerFactory(client.transport);
 * const nodes = informers.for(builtin("v1/Node")).addIndex("zone", ({ metadata }) => [metadata.labels?.zone ?? "none"]);
 * nodes.on({ delete: ({ metadata }) => console.log(`${metadata.name} was deleted`) });
 * informers.start();
 * await informers.synced();
 * expect(nodes.lister.byIndex("zone", "none").length).toBe(3);
 * ```
 */
export class InformerFactory implements AsyncDisposable {
  readonly transport: ApiTransport;
  readonly #options: InformerOptions;
  readonly #informers = new Map<string, Informer<KubeObject>>();
  readonly #errors = new Map<string, string>();
  #started = false;

  constructor(
    transport: ApiTransport,
    options: Omit<InformerOptions, keyof Selection | "onTrouble"> = {},
  ) {
    this.transport = transport;
    this.#options = options;
  }

  /**
   * Returns the shared informer, creating it if necessary. It starts immediately if the factory has
   * started. Only the first caller's `keep` is used.
   */
  for<T extends KubeObject>(
    of: GroupVersionResource & { item?: T },
    selection: SharedOptions<T> = {},
  ): Informer<T> {
    checkOptions("InformerFactory.for", selection, selectionRules);
    const key = JSON.stringify([
      of.group,
      of.version,
      of.resource,
      selection.namespace ?? "",
      selection.labelSelector ?? "",
      selection.fieldSelector ?? "",
      selection.metadataOnly ?? false,
    ]);
    const found = this.#informers.get(key);
    if (found) return found as unknown as Informer<T>;
    const created = new Informer<T>(this.transport, of, {
      ...this.#options,
      ...selection,
      onTrouble: (errorMessage) => {
        if (errorMessage === undefined) this.#errors.delete(key);
        else this.#errors.set(key, errorMessage);
      },
    });
    this.#informers.set(key, created as unknown as Informer<KubeObject>);
    if (this.#started) created.start();
    return created;
  }

  /** Whether the collection has an informer. */
  has(of: GroupVersionResource): boolean {
    return [...this.#informers.keys()].some(isKeyOf(of));
  }

  /** Stops and removes a collection's informers. */
  async drop(of: GroupVersionResource): Promise<void> {
    const isDropped = isKeyOf(of);
    for (const [key, informer] of this.#informers) {
      if (!isDropped(key)) continue;
      this.#informers.delete(key);
      this.#errors.delete(key);
      await informer.stop();
    }
  }

  /** Starts all informers concurrently. */
  start(): void {
    this.#started = true;
    for (const informer of this.#informers.values()) informer.start();
  }

  /** Resolves when all current informers have synced. */
  async synced(): Promise<void> {
    await Promise.all([...this.#informers.values()].map((i) => i.synced));
  }

  /** Like `synced`, but does not wait for collections that are not served. */
  async settled(): Promise<void> {
    await Promise.all(
      [...this.#informers.values()].map((i) => Promise.race([i.synced, i.unserved])),
    );
  }

  /** The error of a failing list or watch, if any. */
  get trouble(): string | undefined {
    return this.#errors.values().next().value;
  }

  /** Like `trouble`, for some collections. */
  troubleWith(...collections: GroupVersionResource[]): string | undefined {
    return [...this.#errors].find(([key]) => collections.some((of) => isKeyOf(of)(key)))?.[1];
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#informers.values()].map((i) => i.stop()));
    this.#informers.clear();
    this.#started = false;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }
}

/** Tests whether a key of the factory's informer map has this group, version and resource. */
function isKeyOf(of: GroupVersionResource): (key: string) => boolean {
  const prefix = JSON.stringify([of.group, of.version, of.resource]).slice(0, -1);
  return (key) => key.startsWith(prefix);
}
