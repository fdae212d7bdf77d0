// Dispatches events to watchers. Synced watchers are looked up by each new event's key. Unsynced
// ones read the event log until they have caught up.

import { IntervalTree } from "./intervals.ts";
import { type Span, spanOf } from "./key.ts";
import type { Mvcc } from "./mvcc.ts";
import type { Event } from "./types.ts";

export interface WatchSpec {
  key: Uint8Array;
  end?: Uint8Array;
  /** The first revision to report. 0 or absent means the next revision. */
  startRevision?: number;
  noPut?: boolean;
  noDelete?: boolean;
}

export interface WatchSink {
  /**
   * Delivers the watcher's matching events since the previous call, up to and including `revision`.
   * `events` is never empty.
   */
  events(events: readonly Event[], revision: number): void;
  /** The next revision was compacted, and the watcher has been removed. */
  compacted(revision: number): void;
  /** The watcher has become synced. */
  caughtUp?(): void;
}

export class Watcher {
  readonly spec: WatchSpec;
  readonly span: Span & { single: boolean };
  readonly sink: WatchSink;
  /** The next revision to deliver. It does not advance while the watcher is synced. */
  nextRevision: number;
  synced = false;
  /** Set for a slow client. Its events wait in the log. */
  paused = false;
  batch: readonly Event[] | undefined;
  constructor(spec: WatchSpec, sink: WatchSink, next: number) {
    this.spec = spec;
    this.span = spanOf(spec.key, spec.end);
    this.sink = sink;
    this.nextRevision = next;
  }

  /** The filters as a bit mask. Watchers with the same span and filters get the same events. */
  get filterMask(): number {
    return (this.spec.noPut ? 1 : 0) | (this.spec.noDelete ? 2 : 0);
  }

  passesFilters(event: Event): boolean {
    return !(event.type === "put" ? this.spec.noPut : this.spec.noDelete);
  }
}

/** The synced watchers of one span. */
class Group {
  readonly watchers = new Set<Watcher>();
  /** The events being published, by filter mask. */
  readonly #batches: (Event[] | undefined)[] = [];

  /** Returns whether this is the batch's first event. */
  addEvent(event: Event): boolean {
    const first = this.#batches[0] === undefined;
    this.#batches[0] ??= [];
    this.#batches[0].push(event);
    return first;
  }

  /** Assigns each watcher its batch. Up-to-date watchers share one array. */
  distribute(toNotify: Watcher[]): void {
    const first = this.#batches[0]![0]!.kv.modRevision;
    for (const w of this.watchers) {
      const batch =
        w.nextRevision <= first
          ? this.#batchOf(w)
          : this.#batchOf(w).filter((e) => e.kv.modRevision >= w.nextRevision);
      if (batch.length === 0) continue;
      w.batch = batch;
      toNotify.push(w);
    }
    this.#batches.length = 0;
  }

  #batchOf(w: Watcher): Event[] {
    this.#batches[w.filterMask] ??= this.#batches[0]!.filter((e) => w.passesFilters(e));
    return this.#batches[w.filterMask]!;
  }
}

export class WatchHub {
  readonly #mvcc: Mvcc;
  readonly #byKey = new Map<string, Group>();
  readonly #byRange = new IntervalTree<Group>();
  readonly #unsynced = new Set<Watcher>();
  #count = 0;
  /** The last revision published to synced watchers. */
  #published: number;

  constructor(mvcc: Mvcc) {
    this.#mvcc = mvcc;
    this.#published = mvcc.revision;
  }

  get size(): number {
    return this.#count;
  }

  get unsynced(): number {
    return this.#unsynced.size;
  }

  /** Whether syncWatchers() has work to do. */
  get hasWatchersToSync(): boolean {
    for (const w of this.#unsynced) if (!w.paused) return true;
    return false;
  }

  /** Adds a watcher; it gets nothing before publish() or syncWatchers() is called. */
  add(spec: WatchSpec, sink: WatchSink): Watcher {
    const start =
      spec.startRevision && spec.startRevision > 0 ? spec.startRevision : this.#mvcc.revision + 1;
    const watcher = new Watcher(spec, sink, start);
    this.#count++;
    // A watcher that starts at a future revision counts as synced. `nextRevision` filters its
    // events.
    if (start > this.#published) this.#sync(watcher);
    else this.#unsynced.add(watcher);
    return watcher;
  }

  remove(watcher: Watcher): void {
    if (watcher.synced) this.#unsync(watcher);
    else if (!this.#unsynced.delete(watcher)) return;
    this.#count--;
  }

  /** Pauses a watcher, whose events then wait in the log until resume(). */
  pause(watcher: Watcher): void {
    watcher.paused = true;
    if (!watcher.synced) return;
    this.#unsync(watcher);
    this.#unsynced.add(watcher);
  }

  resume(watcher: Watcher): void {
    watcher.paused = false;
  }

  /** Whether all writes are published. If not, that happens within this event loop turn. */
  get isFullyPublished(): boolean {
    return this.#published === this.#mvcc.revision;
  }

  /**
   * Whether the watcher has received everything up to the latest revision, and does not start in
   * the future.
   */
  isCurrent(watcher: Watcher): boolean {
    return (
      watcher.synced &&
      watcher.batch === undefined &&
      watcher.nextRevision <= this.#mvcc.revision + 1 &&
      this.isFullyPublished
    );
  }

  /** Hands the events since the last call to the synced watchers. */
  publish(): void {
    const to = this.#mvcc.revision;
    const from = this.#published + 1;
    this.#published = to;
    if (from > to || this.#count === this.#unsynced.size) return;
    const groups: Group[] = [];
    const addToGroup = (group: Group, event: Event) => {
      if (group.addEvent(event)) groups.push(group);
    };
    for (let r = from; r <= to; r++) {
      this.#mvcc.log.visit(r, (event) => {
        const key = event.kv.keyString;
        const exact = this.#byKey.get(key);
        if (exact) addToGroup(exact, event);
        this.#byRange.visit(key, (group) => addToGroup(group, event));
      });
    }
    const toNotify: Watcher[] = [];
    for (const group of groups) group.distribute(toNotify);
    for (const w of toNotify) {
      const { batch } = w;
      // Another watcher's sink removed or paused this one.
      if (!batch) continue;
      w.batch = undefined;
      w.sink.events(batch, to);
    }
  }

  /** Reads up to this many revisions for unsynced watchers. Returns true when all are synced. */
  syncWatchers(revisions: number): boolean {
    let budget = revisions;
    for (const w of this.#unsynced) {
      if (w.paused) continue;
      if (budget <= 0) return false;
      if (w.nextRevision < this.#mvcc.compactRevision) {
        this.remove(w);
        w.sink.compacted(this.#mvcc.compactRevision);
        continue;
      }
      const from = Math.max(w.nextRevision, this.#mvcc.log.firstRevision);
      const to = Math.min(this.#published, from + budget - 1);
      const batch: Event[] = [];
      this.#mvcc.visitEvents(from, to, w.span, (event) => {
        if (w.passesFilters(event)) batch.push(event);
      });
      budget -= Math.max(1, to - from + 1);
      // Keep a start revision that is still in the future.
      w.nextRevision = Math.max(w.nextRevision, to + 1);
      const synced = to >= this.#published;
      if (synced) {
        this.#unsynced.delete(w);
        this.#sync(w);
      }
      if (batch.length > 0) w.sink.events(batch, to);
      if (synced) w.sink.caughtUp?.();
    }
    return !this.hasWatchersToSync;
  }

  #sync(watcher: Watcher): void {
    watcher.synced = true;
    const { span } = watcher;
    let group = span.single ? this.#byKey.get(span.start) : this.#byRange.get(span);
    if (!group) {
      group = new Group();
      if (span.single) this.#byKey.set(span.start, group);
      else this.#byRange.add(span, group);
    }
    group.watchers.add(watcher);
  }

  #unsync(watcher: Watcher): void {
    watcher.synced = false;
    // Resume at the undelivered batch, or else after the published revision.
    watcher.nextRevision = Math.max(
      watcher.nextRevision,
      watcher.batch?.[0]?.kv.modRevision ?? this.#published + 1,
    );
    watcher.batch = undefined;
    const { span } = watcher;
    const group = span.single ? this.#byKey.get(span.start) : this.#byRange.get(span);
    group?.watchers.delete(watcher);
    if (!group || group.watchers.size > 0) return;
    if (span.single) this.#byKey.delete(span.start);
    else this.#byRange.delete(span);
  }
}
