// Outgoing messages. Each is held until the state that it depends on is durable.
import type { WriteTracker } from "./disk.ts";
import type { Message } from "./messages.ts";

export class Outbox {
  readonly #disk: WriteTracker;
  #messages: Message[] = [];
  #held: { message: Message; write: number }[] = [];

  constructor(disk: WriteTracker) {
    this.#disk = disk;
  }

  /** @param write the write that must be durable before the message is sent */
  send(message: Message, write: number): void {
    if (write <= this.#disk.lastDurableWrite) this.#messages.push(message);
    else this.#held.push({ message, write });
  }

  /** Releases the messages whose writes have completed. */
  release(): void {
    const held = this.#held;
    let n = 0;
    for (const h of held) {
      if (h.write <= this.#disk.lastDurableWrite) this.#messages.push(h.message);
      else held[n++] = h;
    }
    held.length = n;
  }

  drain(): readonly Message[] {
    if (this.#messages.length === 0) return none;
    const messages = this.#messages;
    this.#messages = [];
    return messages;
  }
}

const none: readonly Message[] = [];
