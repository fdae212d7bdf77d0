// Event recorders: core v1 events as the kubelet and the controllers write
// them (client-go/tools/record), and events.k8s.io/v1 as the scheduler does
// (client-go/tools/events). For a repeated event, both increment the count of the existing Event
// instead of creating a new Event.

import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as eventsV1 from "../api/gen/events/v1.ts";
import { apiVersion, type GroupVersionKind, type KubeObject } from "../api/object.ts";
import { nameWithSuffix } from "../api/rules/generated-names.ts";
import { microTimestamp, timestamp } from "../api/rules/time.ts";
import { isNamespaceTerminating, isNotFound, StatusError } from "../api/status.ts";
import { errorMessage } from "../platform/errors.ts";
import { FailureLog } from "../platform/failure-log.ts";
import { type Logger, logger } from "../platform/log.ts";
import { LruCache } from "../platform/model/lru-cache.ts";
import { hostname } from "../platform/process-info.ts";
import { type Clock, realClock, type Timer, UNREF, wait } from "../platform/time/clock.ts";
import { TokenBucket } from "../platform/time/token-bucket.ts";
import { EventQueue, type QueuedEvent } from "./model/event-queue.ts";
import { coreEvents, events } from "./resources.ts";
import type { ApiTransport } from "./transport.ts";

const MAX_NOTE_BYTES = 1024;

/** Cuts a note to the API server's limit, between two characters. */
function truncateNote(note: string): string {
  // A UTF-16 code unit takes at most three bytes.
  if (3 * note.length <= MAX_NOTE_BYTES) return note;
  return note.slice(0, new TextEncoder().encodeInto(note, new Uint8Array(MAX_NOTE_BYTES)).read);
}

/** The type of an Event. */
export type EventType = "Normal" | "Warning";

export interface EventDetails {
  /**
   * The action that was taken or attempted, such as "Binding". Only in events.k8s.io/v1, where it
   * is required.
   */
  action?: string;
  related?: coreV1.ObjectReference;
  annotations?: Record<string, string>;
}

export interface EventSink {
  /** Never throws and never waits: an event that can't be written is dropped. */
  event(
    regarding: coreV1.ObjectReference,
    type: EventType,
    reason: string,
    message: string,
    details?: EventDetails,
  ): void;
}

export interface RecorderOptions {
  /** The component that reports: "deployment-controller", "kubelet". */
  component: string;
  /** The source host, or the reporting instance in events.k8s.io/v1. */
  host?: string;
  clock?: Clock;
  log?: Logger;
}

/** Builds an ObjectReference. Pass `kind` for list items, which may lack it. */
export function referenceTo(
  object: KubeObject,
  kind?: GroupVersionKind,
  fieldPath?: string,
): coreV1.ObjectReference {
  const m = object.metadata;
  return {
    kind: kind?.kind ?? object.kind,
    ...(m.namespace ? { namespace: m.namespace } : {}),
    name: m.name,
    uid: m.uid,
    apiVersion: kind ? apiVersion(kind) : object.apiVersion,
    ...(m.resourceVersion ? { resourceVersion: m.resourceVersion } : {}),
    ...(fieldPath ? { fieldPath } : {}),
  };
}

const MAX_TRIES = 12;
/** The maximum delay before a retry, in milliseconds. */
const MAX_RETRY_DELAY = 10_000;
/** Milliseconds for the queued events to be written when the recorder stops. */
const STOP_GRACE = 500;
/** The memory of a queued event's objects and short strings, in bytes. */
const EVENT_OVERHEAD = 800;

type Write = () => Promise<void>;

/** Estimates a queued event's memory. Its key in the recorder's cache has a copy of the message. */
function bytesOf(key: string, message: string, annotations: Record<string, string> = {}): number {
  let characters = key.length + message.length;
  for (const name in annotations) characters += name.length + annotations[name]!.length;
  return EVENT_OVERHEAD + 2 * characters;
}

/** Writes a recorder's events in the background. */
abstract class Writer {
  protected readonly transport: ApiTransport;
  protected readonly options: RecorderOptions;
  protected readonly clock: Clock;
  readonly #log: Logger;
  readonly #failures: FailureLog;
  readonly #queue = new EventQueue<Write>();
  /** Resolves when the queue is empty. */
  #drained: PromiseWithResolvers<void> | undefined;
  /** Whether the recorder has stopped, and discards the rest of its queue. */
  #isAbandoned = false;
  #dropped = 0;
  readonly #end = new AbortController();

  constructor(transport: ApiTransport, options: RecorderOptions) {
    this.transport = transport;
    this.options = options;
    this.clock = options.clock ?? realClock;
    this.#log = options.log ?? logger(options.component);
    this.#failures = new FailureLog({
      log: this.#log,
      clock: this.clock,
      recovery: "Events are written again",
    });
  }

  protected enqueue({ uid, name }: coreV1.ObjectReference, bytes: number, write: Write): void {
    if (this.#end.signal.aborted) return;
    if (this.#queue.add(uid ?? name ?? "", bytes, write)) this.#startWrites();
    else this.#dropped++;
  }

  #startWrites(): void {
    for (let event = this.#queue.take(); event; event = this.#queue.take()) {
      if (this.#isAbandoned) this.#queue.done(event, false);
      else void this.#write(event);
    }
    if (this.#queue.size > 0) return;
    this.#drained?.resolve();
    this.#drained = undefined;
    if (this.#dropped === 0) return;
    this.#log.warn("Dropped events because the queue was full", { events: this.#dropped });
    this.#dropped = 0;
  }

  async #write(event: QueuedEvent<Write>): Promise<void> {
    let isServed = true;
    for (let attempt = 1; ; attempt++) {
      try {
        await event.value();
        this.#failures.succeeded();
        break;
      } catch (error) {
        // Only connection errors are retried: the server would reject the event again.
        if (error instanceof StatusError || attempt >= MAX_TRIES || this.#end.signal.aborted) {
          // This is expected if the namespace is terminating or deleted.
          isServed = isNotFound(error) || isNamespaceTerminating(error);
          const err = errorMessage(error);
          if (isServed) this.#log.info("Server rejected event (will not retry!)", { err }, 4);
          else this.#failures.failed("Unable to write event", error);
          break;
        }
        await wait(this.clock, MAX_RETRY_DELAY * Math.random(), this.#end.signal);
      }
    }
    if (!isServed && this.#end.signal.aborted) this.#isAbandoned = true;
    this.#queue.done(event, isServed);
    this.#startWrites();
  }

  /** Resolves when every event recorded so far has been written or dropped. */
  async flush(): Promise<void> {
    if (this.#queue.size === 0) return;
    this.#drained ??= Promise.withResolvers();
    await this.#drained.promise;
  }

  /** Goes on writing the queued events for half a second, or until a write fails. */
  async stop(): Promise<void> {
    this.#end.abort();
    if (this.#queue.size === 0) return;
    const written = new AbortController();
    void this.flush().finally(() => written.abort());
    await wait(realClock, STOP_GRACE, written.signal);
    this.#isAbandoned = true;
  }
}

/** Stands in for nanoseconds. All recorders share it, because two can write in one millisecond. */
let sequence = 0n;

function eventName({ name }: coreV1.ObjectReference, now: number): string {
  return nameWithSuffix(
    name,
    `.${(BigInt(now) * 1_000_000n + (sequence++ % 1_000_000n)).toString(16)}`,
  );
}

/**
 * Events for the same object and reason are combined once they have more than this many distinct
 * messages.
 */
const AGGREGATE_AFTER = 10;
const AGGREGATE_INTERVAL = 600_000;
const CACHE_SIZE = 4096;
/** The API server's default event TTL, in milliseconds. */
const EVENT_LIFETIME = 3_600_000;

interface RecordedEvent {
  name: string;
  namespace: string;
  count: number;
  firstTimestamp: string;
}

/** Records core v1 events, with client-go's correlator: spam filter, aggregation, count. */
export class EventRecorder extends Writer implements EventSink {
  readonly #spamFilter = new LruCache<TokenBucket>(CACHE_SIZE, () => this.clock.now());
  readonly #groups = new LruCache<Set<string>>(CACHE_SIZE, () => this.clock.now());
  readonly #written = new LruCache<RecordedEvent>(CACHE_SIZE, () => this.clock.now());

  event(
    regarding: coreV1.ObjectReference,
    type: EventType,
    reason: string,
    message: string,
    details: EventDetails = {},
  ): void {
    const now = this.clock.now();
    const { component, host } = this.options;
    const sourceKey = [
      component,
      host,
      regarding.kind,
      regarding.namespace,
      regarding.name,
      regarding.uid,
      regarding.apiVersion,
      type,
    ].join("\0");

    // The spam filter's token bucket expires from the cache after two idle hours, because it has
    // almost refilled by then.
    const bucket = this.#spamFilter.set(
      sourceKey,
      this.#spamFilter.get(sourceKey) ?? new TokenBucket(1 / 300, 25),
      2 * 3_600_000,
    );

    const group = [sourceKey, reason].join("\0");
    const messages = this.#groups.get(group) ?? new Set<string>();
    messages.add(message);
    this.#groups.set(group, messages, AGGREGATE_INTERVAL);
    const combined = messages.size > AGGREGATE_AFTER;
    if (combined) messages.delete(messages.values().next().value!);
    const text = combined ? `(combined from similar events): ${message}` : message;
    const key = combined ? group : [group, regarding.fieldPath, message].join("\0");

    if (!bucket.tryTake(this.clock.elapsed())) return;
    const time = timestamp(now);
    const namespace = regarding.namespace ?? "default";
    const name = eventName(regarding, now);
    this.enqueue(regarding, bytesOf(key, text, details.annotations), async () => {
      const before = this.#written.get(key);
      if (before) {
        try {
          const patch = { count: before.count + 1, lastTimestamp: time, message: text };
          await this.transport.patch(
            { ...coreEvents, namespace: before.namespace, name: before.name },
            "strategic",
            patch,
          );
          this.#written.set(key, { ...before, count: before.count + 1 }, EVENT_LIFETIME);
          return;
        } catch (error) {
          if (!isNotFound(error)) throw error;
          this.#written.delete(key);
        }
      }
      const event: coreV1.Event = {
        apiVersion: "v1",
        kind: "Event",
        metadata: {
          name,
          namespace,
          ...(details.annotations ? { annotations: details.annotations } : {}),
        },
        involvedObject: regarding,
        reason,
        message: text,
        source: { component, ...(host ? { host } : {}) },
        firstTimestamp: time,
        lastTimestamp: time,
        count: 1,
        type,
        reportingComponent: component,
        reportingInstance: host ?? "",
      };
      await this.transport.create({ ...coreEvents, namespace }, event);
      this.#written.set(key, { name, namespace, count: 1, firstTimestamp: time }, EVENT_LIFETIME);
    });
  }
}

/** A series ends if its event does not recur for this long. */
const SERIES_END = 360_000;
/** A series that goes on is written this often, so that its Event does not expire. */
const SERIES_REFRESH = 1_800_000;

interface Series {
  readonly event: eventsV1.Event;
  readonly bytes: number;
  count: number;
  lastObservedTime: number;
  /** On the monotonic clock. */
  observedAt: number;
  writtenAt: number;
}

/**
 * Records events.k8s.io/v1 events. As in client-go, the first repetition starts a series, and later
 * ones are counted in memory until the series ends or is refreshed.
 */
export class SeriesRecorder extends Writer implements EventSink {
  readonly #series = new LruCache<Series>(CACHE_SIZE, () => this.clock.elapsed());
  /** The series whose count is ahead of their Event's. */
  readonly #unwritten = new Set<Series>();
  readonly #instance = this.options.host ?? `${this.options.component}-${hostname()}`;
  #timer: Timer | undefined;

  event(
    regarding: coreV1.ObjectReference,
    type: EventType,
    reason: string,
    note: string,
    details: EventDetails = {},
  ): void {
    const now = this.clock.now();
    const elapsed = this.clock.elapsed();
    const action = details.action ?? reason;
    // client-go leaves the note out, and so shows a new one only after the next attempt.
    const key = JSON.stringify([type, action, reason, note, regarding, details.related ?? null]);
    const series = this.#series.get(key) ?? {
      event: {
        apiVersion: "events.k8s.io/v1",
        kind: "Event",
        metadata: {
          name: eventName(regarding, now),
          namespace: regarding.namespace ?? "default",
          ...(details.annotations ? { annotations: details.annotations } : {}),
        },
        eventTime: microTimestamp(now),
        reportingController: this.options.component,
        reportingInstance: this.#instance,
        action,
        reason,
        regarding,
        ...(details.related ? { related: details.related } : {}),
        note: truncateNote(note),
        type,
      },
      bytes: bytesOf(key, note, details.annotations),
      count: 0,
      lastObservedTime: now,
      observedAt: elapsed,
      writtenAt: elapsed,
    };
    series.count++;
    series.lastObservedTime = now;
    series.observedAt = elapsed;
    this.#series.set(key, series, SERIES_END);
    if (series.count <= 2) return this.#write(series);
    this.#unwritten.add(series);
    this.#scheduleWrites();
  }

  override stop(): Promise<void> {
    this.#timer?.cancel();
    return super.stop();
  }

  #scheduleWrites(): void {
    this.#timer ??= this.clock.after(SERIES_END, () => this.#writeDue(), UNREF);
  }

  #writeDue(): void {
    this.#timer = undefined;
    const elapsed = this.clock.elapsed();
    for (const series of this.#unwritten)
      if (elapsed - series.observedAt >= SERIES_END || elapsed - series.writtenAt >= SERIES_REFRESH)
        this.#write(series);
    if (this.#unwritten.size > 0) this.#scheduleWrites();
  }

  #write(current: Series): void {
    this.#unwritten.delete(current);
    current.writtenAt = this.clock.elapsed();
    const { event, count, lastObservedTime } = current;
    const { namespace, name = "" } = event.metadata;
    const series = count > 1 && { count, lastObservedTime: microTimestamp(lastObservedTime) };
    this.enqueue(event.regarding!, current.bytes, async () => {
      if (series) {
        try {
          await this.transport.patch({ ...events, namespace, name }, "merge", { series });
          return;
        } catch (error) {
          if (!isNotFound(error)) throw error;
        }
      }
      await this.transport.create({ ...events, namespace }, series ? { ...event, series } : event);
    });
  }
}
