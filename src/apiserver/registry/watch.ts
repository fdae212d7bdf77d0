// WATCH: streams the changes of selected objects from a resourceVersion.

import { internalError, invalid, type Status, type StatusError } from "../../api/status.ts";
import type { WatchOptions } from "../../client/transport.ts";
import { errorMessage } from "../../platform/errors.ts";
import { Entry, type WatchCacheEvent } from "../storage/entry.ts";
import type { Storage } from "../storage/storage.ts";
import { parseResourceVersion, resourceVersionTooOld } from "./read.ts";
import type { Resource } from "./registry.ts";
import {
  candidateEntries,
  findMatching,
  matchesSelection,
  parseSelection,
  rangeOf,
  restrictToShard,
  type Selection,
  scopeOf,
} from "./select.ts";
import type { Shard } from "./shards.ts";
import { servedView, withServedViews } from "./view.ts";

export type WatchItem =
  | { type: "ADDED" | "MODIFIED" | "DELETED"; entry: Entry }
  | { type: "BOOKMARK"; resourceVersion: string; initialEventsEnd?: boolean }
  | { type: "ERROR"; status: Status };

/**
 * The maximum number of queued events. The watch of a client that falls further behind is closed.
 */
const MAX_QUEUED = 10_000;
/** The same limit in stored bytes. Queued events keep old versions of their objects in memory. */
export const MAX_QUEUED_BYTES = 32 * 2 ** 20;
/** A longer queue is not reused, so that a burst does not hold memory for the life of a watch. */
const MAX_REUSED = 64;
const BOOKMARK_INTERVAL = 60_000;

/** All watchers of a change share one entry, and so its encoding. */
const previousStates = new WeakMap<Entry, Entry>();

/** An object before a change, with the change's revision. A watcher sees only what it selects. */
function lastMatchingState({ entry }: WatchCacheEvent, before: Entry): Entry {
  let state = previousStates.get(entry);
  if (!state) {
    const { resourceVersion } = entry.object.metadata;
    const metadata = Object.freeze({ ...before.object.metadata, resourceVersion });
    state = new Entry(entry.key, entry.revision, Object.freeze({ ...before.object, metadata }));
    previousStates.set(entry, state);
  }
  return state;
}

/**
 * Translates a change for a selector. An object that starts or stops matching is ADDED or DELETED.
 * Where it can, it returns the change itself, which all watchers share.
 */
function forSelection(
  change: WatchCacheEvent,
  s: Selection,
): { type: "ADDED" | "MODIFIED" | "DELETED"; entry: Entry } | undefined {
  const { type, entry, before } = change;
  if (!s.matches && s.namespace === undefined) return change;
  if (type === "DELETED") return before && matchesSelection(s, before) ? change : undefined;
  const matchesNow = matchesSelection(s, entry);
  const matchedBefore = before !== undefined && matchesSelection(s, before);
  if (matchesNow) return matchedBefore || type === "ADDED" ? change : { type: "ADDED", entry };
  return matchedBefore ? { type: "DELETED", entry: lastMatchingState(change, before) } : undefined;
}

/** The event queue of one watch. Events are read in batches, to avoid a wake-up per event. */
export class Watcher {
  readonly #resource: Resource;
  #queue: WatchItem[] = [];
  #queuedBytes = 0;
  #lastBatchBytes = 0;
  #wake: (() => void) | undefined;
  #ended = false;
  /** Changes that wait for their conversion. */
  readonly #unconverted: WatchCacheEvent[] = [];
  #unconvertedBytes = 0;
  readonly #cleanups: (() => void)[] = [];

  constructor(resource: Resource) {
    this.#resource = resource;
  }

  /**
   * Returns the events since the last call, waiting for at least one. Returns undefined once the
   * watch has ended.
   */
  async next(): Promise<WatchItem[] | undefined> {
    for (;;) {
      if (this.#queue.length) return this.swapQueue([]);
      if (this.#ended) return undefined;
      await new Promise<void>((resolve) => this.wakeOnce(resolve));
    }
  }

  /** Whether no more events will be queued. */
  get hasEnded(): boolean {
    return this.#ended;
  }

  /** Returns the queued events, and reuses an array that the reader is done with for the next. */
  swapQueue(used: WatchItem[]): WatchItem[] {
    const batch = this.#queue;
    this.#queue = used.length > MAX_REUSED ? [] : used;
    // Unlike setting the length, this keeps the array's capacity.
    while (this.#queue.length > 0) this.#queue.pop();
    this.#lastBatchBytes = this.#queuedBytes;
    this.#queuedBytes = 0;
    return batch;
  }

  /** What the events that were taken last had counted against the queue's limit. */
  get lastBatchBytes(): number {
    return this.#lastBatchBytes;
  }

  /** Calls `wake` at the next event, or when the watch ends. */
  wakeOnce(wake: () => void): void {
    this.#wake = wake;
  }

  push(item: WatchItem, bytes = 0): void {
    if (this.#ended) return;
    if (this.#queue.length >= MAX_QUEUED || this.#queuedBytes >= MAX_QUEUED_BYTES)
      return this.close();
    this.#queuedBytes += bytes;
    this.#queue.push(item);
    this.#wakeReader();
  }

  pushAll(items: WatchItem[]): void {
    this.#queue = this.#queue.length ? this.#queue.concat(items) : items;
    this.#wakeReader();
  }

  /**
   * Queues a change if it affects the selection.
   * @param bytes what it counts against the queue's limit
   */
  handleChange(change: WatchCacheEvent, selection: Selection, bytes = change.bytes): void {
    if (this.#resource.strategy.versions?.convertByWebhook) {
      if (this.#ended) return;
      if (this.#unconverted.length >= MAX_QUEUED || this.#unconvertedBytes >= MAX_QUEUED_BYTES)
        return this.close();
      this.#unconverted.push({ ...change, bytes });
      this.#unconvertedBytes += bytes;
      if (this.#unconverted.length === 1) void this.#convertPending(selection);
      return;
    }
    try {
      this.#enqueueIfSelected(change, selection, bytes);
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Ends the watch with an ERROR event, after the events that are already queued. */
  #fail(error: unknown): void {
    const why = internalError(errorMessage(error));
    this.push({ type: "ERROR", status: why.status });
    this.close();
  }

  #enqueueIfSelected(change: WatchCacheEvent, selection: Selection, bytes: number): void {
    const item = forSelection(change, selection);
    if (!item) return;
    const entry = servedView(this.#resource, item.entry);
    this.push(entry === item.entry ? item : { type: item.type, entry }, bytes);
  }

  /** Converts pending changes through the webhook, and queues them in order. */
  async #convertPending(selection: Selection): Promise<void> {
    const entries = () =>
      this.#unconverted.flatMap(({ entry, before }) => (before ? [entry, before] : [entry]));
    try {
      for (let change = this.#unconverted[0]; change; change = this.#unconverted[0]) {
        const next = change;
        await withServedViews(this.#resource, entries, async () =>
          this.#enqueueIfSelected(next, selection, next.bytes),
        );
        this.#unconverted.shift();
        this.#unconvertedBytes -= next.bytes;
      }
    } catch (error) {
      this.#fail(error);
    }
  }

  onClose(cleanup: () => void): void {
    if (this.#ended) cleanup();
    else this.#cleanups.push(cleanup);
  }

  /**
   * Ends the watch and discards its queued events. If `status` is given, it is sent as a final
   * ERROR event.
   */
  abort(status: Status | undefined): void {
    this.#queue = status ? [{ type: "ERROR", status }] : [];
    this.close();
  }

  /** Ends the watch. `next` still returns the events that are already queued. */
  close(): void {
    if (this.#ended) return;
    this.#ended = true;
    for (const cleanup of this.#cleanups.splice(0)) cleanup();
    this.#wakeReader();
  }

  #wakeReader(): void {
    const wake = this.#wake;
    this.#wake = undefined;
    wake?.();
  }
}

/** Each watch has its own timer: bookmarks for thousands of kubelets at once would be a stall. */
function sendBookmarks(watcher: Watcher, storage: Storage): void {
  const send = (): void =>
    watcher.push({ type: "BOOKMARK", resourceVersion: String(storage.revision) });
  const timer = setInterval(send, BOOKMARK_INTERVAL);
  timer.unref?.();
  watcher.onClose(() => clearInterval(timer));
}

/**
 * Starts a watch. Throws 410 if the resourceVersion is too old, and 400 or 422 for invalid options.
 * The caller must close the watcher.
 */
export async function watch(
  resource: Resource,
  namespace: string | undefined,
  options: WatchOptions,
  name?: string,
  shard?: Shard,
): Promise<Watcher> {
  const selection = restrictToShard(
    parseSelection(resource, namespace, options.labelSelector, options.fieldSelector, name),
    shard,
  );
  const { storage } = resource;
  const requestedRevision = parseResourceVersion(options.resourceVersion);
  checkOptions(options);
  const begin = async () => {
    const start = () => startFromCache(resource, selection, options, requestedRevision);
    if (!options.resourceVersion)
      return storage.consistentRead(resource.watchCache, scopeOf(resource, selection), start);
    await storage.waitForRevision(requestedRevision);
    return start();
  };
  return resource.strategy.versions?.convertByWebhook
    ? withServedViews(resource, () => candidateEntries(resource, selection), begin)
    : begin();
}

/**
 * Starts a watch from the cache. This is synchronous, so that no change is missed or duplicated.
 */
function startFromCache(
  resource: Resource,
  selection: Selection,
  options: WatchOptions,
  requestedRevision: number,
): Watcher {
  const { storage, watchCache } = resource;
  const range = rangeOf(resource, selection);
  watchCache.checkReadable(range);
  const watcher = new Watcher(resource);
  const initial = options.sendInitialEvents ?? requestedRevision === 0;
  if (initial) {
    const items: WatchItem[] = findMatching(resource, selection).map((entry) => ({
      type: "ADDED",
      entry: servedView(resource, entry),
    }));
    if (options.sendInitialEvents && options.allowWatchBookmarks)
      items.push({
        type: "BOOKMARK",
        resourceVersion: String(storage.revision),
        initialEventsEnd: true,
      });
    watcher.pushAll(items);
  } else if (requestedRevision > 0) {
    const missed = watchCache.changesAfter(requestedRevision);
    if (!missed) throw resourceVersionTooOld(requestedRevision, watchCache.oldestRevision);
    // The history holds these anyway, and the client has had no chance to read them.
    for (const change of missed) watcher.handleChange(change, selection, 0);
  }
  resource.watchers.add(watcher);
  watcher.onClose(() => resource.watchers.delete(watcher));
  const { namespace, indexTerms } = selection;
  watcher.onClose(
    watchCache.listen((change) => watcher.handleChange(change, selection), {
      namespace,
      indexTerm: indexTerms[0],
    }),
  );
  watcher.onClose(storage.onReset(() => watcher.close()));
  watcher.onClose(
    storage.onUnreadable((affected) => {
      try {
        if (affected === watchCache) watchCache.checkReadable(range);
      } catch (error) {
        watcher.push({ type: "ERROR", status: (error as StatusError).status });
        watcher.close();
      }
    }),
  );
  if (options.allowWatchBookmarks) sendBookmarks(watcher, storage);
  return watcher;
}

function checkOptions(options: WatchOptions): void {
  const forbiddenOptionError = (field: string, message: string): StatusError =>
    invalid({ group: "meta.k8s.io", kind: "ListOptions" }, "", [
      { reason: "FieldValueForbidden", field, message: `Forbidden: ${message}` },
    ]);
  if (options.sendInitialEvents !== undefined && options.resourceVersionMatch !== "NotOlderThan")
    throw forbiddenOptionError(
      "resourceVersionMatch",
      "sendInitialEvents requires setting resourceVersionMatch to NotOlderThan",
    );
  if (options.sendInitialEvents === undefined && options.resourceVersionMatch)
    throw forbiddenOptionError(
      "resourceVersionMatch",
      "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided",
    );
}
