// A watch over REST. A balancer can keep a connection open and forward nothing, so a watch that has
// been silent for too long continues on a new connection. The HTTP client's pings do not suffice:
// HTTP/1.1 and browsers have none, and a balancer may answer them itself.
import type { KubeList, KubeObject } from "../api/object.ts";
import { isForbidden, isGone } from "../api/status.ts";
import { isSilence, SilentConnection } from "../platform/http/silence.ts";
import { type Clock, type Timer, UNREF } from "../platform/time/clock.ts";
import type { Dialer } from "./dialer.ts";
import type { WatchEvent, WatchOptions } from "./transport.ts";
import { JsonLines } from "./watch-lines.ts";

/** Milliseconds. API servers send a bookmark every minute, but upstream only if it has news. */
export const MAX_SILENCE = 70_000;
/** Milliseconds in which the server must accept the watch that replaces a silent one. */
export const RESUME_TIMEOUT = 15_000;

type Query = Omit<WatchOptions, "opened">;

/** What a watch needs from its transport. */
export interface WatchSource {
  readonly clock: Clock;
  readonly dialer: Pick<Dialer, "pool" | "abandon">;
  open(query: Query, signal: AbortSignal): Promise<Response>;
  /** Throws StatusError for an ERROR event. */
  decode(line: string): WatchEvent | Promise<WatchEvent>;
  list(): Promise<KubeList<KubeObject>>;
  /** Adds the request's URL to an error. */
  describe(error: unknown): unknown;
}

/** Aborts its signal when one wait for the server takes too long. A slow consumer does not count. */
class SilenceTimer {
  readonly #clock: Clock;
  readonly #expired = new AbortController();
  #deadline: number | undefined;
  #timer: Timer;

  /** @param limit milliseconds for the first wait, which starts now */
  constructor(clock: Clock, limit: number) {
    this.#clock = clock;
    this.#deadline = clock.elapsed() + limit;
    this.#timer = clock.after(limit, () => this.#check(), UNREF);
  }

  get signal(): AbortSignal {
    return this.#expired.signal;
  }

  startWaiting(): void {
    this.#deadline = this.#clock.elapsed() + MAX_SILENCE;
  }

  stopWaiting(): void {
    this.#deadline = undefined;
  }

  cancel(): void {
    this.#timer.cancel();
  }

  #check(): void {
    const left =
      this.#deadline === undefined ? MAX_SILENCE : this.#deadline - this.#clock.elapsed();
    if (left > 0) this.#timer = this.#clock.after(left, () => this.#check(), UNREF);
    else this.#expired.abort(new SilentConnection());
  }
}

/** An aggregated API may send objects without a UID. */
const identityOf = ({ metadata }: KubeObject): string =>
  metadata.uid ?? `${metadata.namespace}/${metadata.name}`;

/** Where a watch can continue without losing or repeating an event. */
class Position {
  /** Undefined while the events may be the initial ones, whose versions are in no order. */
  resourceVersion: string | undefined;
  /** The objects so far, for a watch that nothing tells where its initial events end. */
  #initial: Map<string, KubeObject> | undefined;

  constructor({ resourceVersion, resourceVersionMatch, sendInitialEvents }: Query) {
    if (sendInitialEvents) return;
    if (resourceVersion && resourceVersion !== "0") this.resourceVersion = resourceVersion;
    else if (!resourceVersionMatch) this.#initial = new Map();
  }

  get canCatchUp(): boolean {
    return this.#initial !== undefined;
  }

  advance({ type, object }: WatchEvent): void {
    // Nothing checks the events of an aggregated API.
    if (!object?.metadata) return;
    if (this.resourceVersion === undefined && type === "ADDED") {
      this.#initial?.set(identityOf(object), object);
      return;
    }
    this.resourceVersion = object.metadata.resourceVersion;
    this.#initial = undefined;
  }

  /** Moves to a list's version, and returns the changes on the way. */
  catchUp({ items, metadata }: KubeList<KubeObject>): WatchEvent[] {
    const missing = this.#initial!;
    const changes: WatchEvent[] = [];
    for (const object of items) {
      const before = missing.get(identityOf(object));
      missing.delete(identityOf(object));
      if (before?.metadata.resourceVersion !== object.metadata.resourceVersion)
        changes.push({ type: before ? "MODIFIED" : "ADDED", object });
    }
    this.resourceVersion = metadata.resourceVersion;
    this.#initial = undefined;
    const deletions = [...missing.values()].map(
      (object): WatchEvent => ({ type: "DELETED", object }),
    );
    return [...deletions, ...changes];
  }
}

/** Yields events until the signal aborts or the server ends the watch. */
export async function* restWatch(
  source: WatchSource,
  { opened, ...options }: WatchOptions,
  signal: AbortSignal,
): AsyncGenerator<WatchEvent> {
  const { clock, dialer } = source;
  const { labelSelector, fieldSelector, shardSelector, timeoutSeconds } = options;
  const startedAt = clock.elapsed();
  const position = new Position(options);
  const secondsLeft = (): number =>
    (timeoutSeconds || Number.POSITIVE_INFINITY) - (clock.elapsed() - startedAt) / 1000;
  const resumedQuery = (): Query => ({
    labelSelector,
    fieldSelector,
    shardSelector,
    resourceVersion: position.resourceVersion,
    timeoutSeconds: timeoutSeconds && Math.max(1, Math.ceil(secondsLeft())),
  });
  for (let isResumed = false; ; isResumed = true) {
    const { pool } = dialer;
    const query = isResumed ? resumedQuery() : options;
    const silence = new SilenceTimer(clock, isResumed ? RESUME_TIMEOUT : MAX_SILENCE);
    let reader: ReadableStreamDefaultReader<Uint8Array> | undefined;
    try {
      // Bookmarks are the only sign of life that a watch can have.
      const request = { ...query, allowWatchBookmarks: true };
      const response = await source.open(request, AbortSignal.any([signal, silence.signal]));
      if (!isResumed) opened?.();
      reader = response.body?.getReader();
      if (!reader) return;
      const lines = new JsonLines();
      for (;;) {
        silence.startWaiting();
        const { done, value } = await reader.read();
        silence.stopWaiting();
        if (done) return silence.signal.throwIfAborted();
        for (const line of lines.push(value)) {
          const event = await source.decode(line);
          if (signal.aborted) return;
          position.advance(event);
          if (event.type !== "BOOKMARK" || options.allowWatchBookmarks) yield event;
        }
      }
    } catch (error) {
      if (signal.aborted) return;
      // The caller did not choose this version, so its expiry is like the server's timeout.
      if (isResumed && isGone(error)) return;
      if (!silence.signal.aborted && !isSilence(error))
        throw reader ? source.describe(error) : error;
      dialer.abandon(pool);
      const canResume = position.resourceVersion !== undefined || position.canCatchUp;
      if (!reader || !canResume) throw source.describe(new SilentConnection());
    } finally {
      silence.cancel();
      await reader?.cancel().catch(() => undefined); // An aborted body has nothing left to cancel.
    }
    if (!position.canCatchUp) continue;
    const list = await source.list().catch((error: unknown) => {
      if (!signal.aborted && !isForbidden(error)) throw error;
    });
    if (!list) return;
    for (const event of position.catchUp(list)) if (!signal.aborted) yield Object.freeze(event);
  }
}
