// Runs the watch hub. It publishes applied events, and syncs slow watchers without blocking the
// event loop.

import { Slices } from "../../platform/time/slices.ts";
import { onNextTurn } from "../../platform/time/timers.ts";
import type { Mvcc } from "../mvcc/mvcc.ts";
import { type Watcher, WatchHub, type WatchSink, type WatchSpec } from "../mvcc/watch.ts";

/** Time is checked after this many revisions, whose values may be large and on the disk. */
const REVISIONS_PER_STEP = 32;
/** Also ends a slice, where the clock stands still. */
const MAX_STEPS = 16;

export interface MemberSink extends WatchSink {
  /** Called when the store stops. */
  closed(error: Error): void;
}

export class Watches {
  readonly #mvcc: Mvcc;
  readonly #sinks = new Map<Watcher, MemberSink>();
  #hub: WatchHub;
  #stepping = false;
  /** The number of events delivered to watchers, for metrics. */
  eventsSent = 0;

  constructor(mvcc: Mvcc) {
    this.#mvcc = mvcc;
    this.#hub = new WatchHub(mvcc);
  }

  get size(): number {
    return this.#hub.size;
  }

  get unsynced(): number {
    return this.#hub.unsynced;
  }

  /** Starts at the store's current revision. */
  open(): void {
    this.#hub = new WatchHub(this.#mvcc);
  }

  add(spec: WatchSpec, sink: MemberSink): Watcher {
    const watcher = this.#hub.add(spec, {
      events: (events, revision) => {
        this.eventsSent += events.length;
        sink.events(events, revision);
      },
      compacted: (revision) => {
        this.#sinks.delete(watcher);
        sink.compacted(revision);
      },
      caughtUp: () => sink.caughtUp?.(),
    });
    this.#sinks.set(watcher, sink);
    this.#catchUp();
    return watcher;
  }

  remove(watcher: Watcher): void {
    this.#sinks.delete(watcher);
    this.#hub.remove(watcher);
  }

  pause(watcher: Watcher): void {
    this.#hub.pause(watcher);
  }

  resume(watcher: Watcher): void {
    this.#hub.resume(watcher);
    this.#catchUp();
  }

  get isFullyPublished(): boolean {
    return this.#hub.isFullyPublished;
  }

  isCurrent(watcher: Watcher): boolean {
    return this.#hub.isCurrent(watcher);
  }

  publish(): void {
    this.#hub.publish();
  }

  /** Resyncs all watchers after a snapshot replaced the store. */
  resyncAll(): void {
    const active = [...this.#sinks.keys()].filter((w) => !w.paused);
    for (const watcher of active) this.#hub.pause(watcher);
    this.#hub.publish();
    for (const watcher of active) this.#hub.resume(watcher);
    this.#catchUp();
  }

  /** Ends every watch. */
  close(error: Error): void {
    const sinks = [...this.#sinks];
    this.#sinks.clear();
    for (const [watcher, sink] of sinks) {
      this.#hub.remove(watcher);
      sink.closed(error);
    }
  }

  #catchUp(): void {
    if (this.#stepping || !this.#hub.hasWatchersToSync) return;
    this.#stepping = true;
    const runStep = () => {
      const slices = new Slices();
      for (let steps = 1; !this.#hub.syncWatchers(REVISIONS_PER_STEP); steps++)
        if (slices.isOver || steps === MAX_STEPS) return onNextTurn(runStep);
      this.#stepping = false;
    };
    // Events must not be delivered before add() has returned.
    queueMicrotask(runStep);
  }
}
