// Encodes a batch of events once for all watchers that receive it in the same format.
import { PreparedMessage } from "../../rpc/model/raw.ts";
import type { Event } from "../mvcc/types.ts";
import { eventSize, watchEvents } from "../wire/responses.ts";
import { type ServerContext, wireHeader } from "./context.ts";

export interface EventFormat {
  readonly watchId: bigint;
  readonly prevKv: boolean;
  /** Whether one revision's events may be split across messages. */
  readonly fragment: boolean;
}

/** The size of an event's tag and length. */
const EVENT_HEAD = 6;

export class EventWriter {
  readonly #context: ServerContext;
  /** The last batch, and its encodings by format. */
  #events: readonly Event[] | undefined;
  readonly #encoded: Map<bigint, readonly PreparedMessage[]>[] = [
    new Map(),
    new Map(),
    new Map(),
    new Map(),
  ];

  constructor(context: ServerContext) {
    this.#context = context;
  }

  /** Returns the responses for a batch that ends at `revision`. */
  messages(
    events: readonly Event[],
    revision: number,
    format: EventFormat,
  ): readonly PreparedMessage[] {
    if (this.#events !== events) {
      // Watchers that share a batch get it consecutively, so the cache only lasts for this turn.
      if (!this.#events) queueMicrotask(() => this.#clearCache());
      this.#clearCache();
      this.#events = events;
    }
    const cache = this.#encoded[(format.prevKv ? 1 : 0) | (format.fragment ? 2 : 0)]!;
    let messages = cache.get(format.watchId);
    if (!messages) {
      messages = this.#write(events, revision, format);
      cache.set(format.watchId, messages);
    }
    return messages;
  }

  #clearCache(): void {
    this.#events = undefined;
    for (const cache of this.#encoded) cache.clear();
  }

  #write(events: readonly Event[], revision: number, format: EventFormat): PreparedMessage[] {
    const header = wireHeader(this.#context);
    const maxBytes = this.#context.fragmentBytes;
    const messages: PreparedMessage[] = [];
    const { watchId, prevKv } = format;
    let from = 0;
    const flush = (to: number, upTo: number, fragment: boolean) => {
      messages.push(
        new PreparedMessage(
          watchEvents(header, upTo, watchId, events, from, to, { prevKv, fragment }),
        ),
      );
      from = to;
    };
    let bytes = 0;
    for (const [i, e] of events.entries()) {
      const size = eventSize(e, prevKv) + EVENT_HEAD;
      const before = i > from ? events[i - 1]! : undefined;
      if (before && bytes + size > maxBytes) {
        // A message can always end between revisions. Splitting a revision needs `fragment`.
        const isRevisionBoundary = before.kv.modRevision !== e.kv.modRevision;
        if (isRevisionBoundary || format.fragment) {
          flush(i, before.kv.modRevision, !isRevisionBoundary);
          bytes = 0;
        }
      }
      bytes += size;
    }
    flush(events.length, revision, false);
    return messages;
  }
}
