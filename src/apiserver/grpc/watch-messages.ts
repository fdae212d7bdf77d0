// Turns the body of a REST watch into the messages of Watch or WatchMany. Watches get the same frame
// for a change, and through it share the message.
import type { PreparedMessage } from "../../rpc/model/raw.ts";
import { EventSplitter, type ObjectCodec } from "./codecs.ts";
import { watchEvent, watchManyEvents } from "./messages.ts";

/** Stands for the ID in a call of Watch. The IDs of WatchMany start at 1. */
export const NO_WATCH_ID = 0;
/** Clients choose the IDs, and each one holds a copy of the frame for as long as that is cached. */
const MAX_SHARED_IDS = 4;

/** By frame and watch ID. */
const sharedMessages = new WeakMap<Uint8Array, Map<number, PreparedMessage>>();

export class WatchMessages {
  readonly #splitter: EventSplitter;
  readonly #watchId: number;
  readonly #send: (message: PreparedMessage) => void;

  constructor(codec: ObjectCodec, watchId: number, send: (message: PreparedMessage) => void) {
    this.#splitter = new EventSplitter(codec);
    this.#watchId = watchId;
    this.#send = send;
  }

  /** Sends the events that end in this chunk. Throws an RpcError at an ERROR event. */
  write(chunk: Uint8Array): void {
    const startsWithEvent = this.#splitter.isBetweenEvents;
    const shared = startsWithEvent && sharedMessages.get(chunk)?.get(this.#watchId);
    if (shared) return this.#send(shared);
    const messages = this.#encodeAndSend(chunk);
    if (!startsWithEvent || !this.#splitter.isBetweenEvents || messages.length !== 1) return;
    const byId = sharedMessages.get(chunk) ?? new Map<number, PreparedMessage>();
    if (byId.size < MAX_SHARED_IDS) byId.set(this.#watchId, messages[0]!);
    sharedMessages.set(chunk, byId);
  }

  #encodeAndSend(chunk: Uint8Array): PreparedMessage[] {
    const sent: PreparedMessage[] = [];
    for (const events of this.#splitter.push(chunk)) {
      const messages =
        this.#watchId === NO_WATCH_ID
          ? events.map(watchEvent)
          : [watchManyEvents(this.#watchId, events)];
      for (const message of messages) {
        this.#send(message);
        sent.push(message);
      }
    }
    return sent;
  }
}
