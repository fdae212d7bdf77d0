// Sends audit events to a webhook in batches (k8s.io/apiserver/plugin/pkg/audit/buffered).
import { logger } from "../../platform/log.ts";
import type { ReviewClient } from "../auth/webhooks/review-client.ts";

const log = logger("kube-apiserver");
const MAX_EXTRA_SENDERS = 64;
/** Events with bodies may have megabytes each, so their number does not limit the memory. */
export const MAX_BUFFERED_BYTES: number = 256 * 2 ** 20;

export interface AuditWebhookOptions {
  readonly client: Pick<ReviewClient, "send">;
  /** The maximum number of buffered events. Further ones are dropped. */
  readonly bufferSize: number;
  /** The maximum number of events per batch. */
  readonly batchSize: number;
  /** The maximum number of bytes per batch. */
  readonly batchBytes: number;
  /** Milliseconds after which a partial batch is sent. */
  readonly maxBatchWait: number;
  /**
   * In the blocking modes, a request waits until each of its events is delivered. A strict one is
   * rejected if its first event cannot be. Default: batch.
   */
  readonly mode?: "batch" | "blocking" | "blocking-strict";
}

export class AuditWebhook {
  readonly #options: AuditWebhookOptions;
  readonly #onDropped: (events: number) => void;
  #buffer: string[] = [];
  #bufferedBytes = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #sending: Promise<void> = Promise.resolve();
  readonly #extraSenders = new Set<Promise<void>>();
  readonly #deliveries = new Set<Promise<boolean>>();

  /** @param onDropped called with the number of dropped events */
  constructor(options: AuditWebhookOptions, onDropped: (events: number) => void) {
    this.#options = options;
    this.#onDropped = onDropped;
  }

  /**
   * Buffers an event.
   * @param event its JSON
   */
  enqueue(event: string): boolean {
    const { bufferSize, batchSize, maxBatchWait } = this.#options;
    if (this.#buffer.length >= bufferSize || this.#bufferedBytes >= MAX_BUFFERED_BYTES) {
      this.#onDropped(1);
      return false;
    }
    this.#buffer.push(event);
    this.#bufferedBytes += event.length;
    if (this.#buffer.length > bufferSize / 2) this.#addSender();
    if (this.#buffer.length >= batchSize || this.#bufferedBytes > MAX_BUFFERED_BYTES / 8)
      void this.flush();
    else this.#timer ??= setTimeout(() => void this.flush(), maxBatchWait);
    return true;
  }

  /** One batch at a time keeps the events in order, but that matters less than losing none. */
  #addSender(): void {
    if (this.#extraSenders.size >= MAX_EXTRA_SENDERS) return;
    if (this.#buffer.length <= this.#options.batchSize) return;
    const sender = this.#sendAll().finally(() => this.#extraSenders.delete(sender));
    this.#extraSenders.add(sender);
  }

  /** Sends an event without buffering. Resolves with whether the webhook accepted it. */
  deliver(event: string): Promise<boolean> {
    const sent = this.#send([event]).finally(() => this.#deliveries.delete(sent));
    this.#deliveries.add(sent);
    return sent;
  }

  /** Resolves when all buffered events are sent or dropped. */
  async flush(): Promise<void> {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#sending = this.#sending.then(() => this.#sendAll());
    await this.#sending;
    await Promise.all([...this.#extraSenders, ...this.#deliveries]);
  }

  async #sendAll(): Promise<void> {
    const { batchSize, batchBytes } = this.#options;
    while (this.#buffer.length > 0) {
      let [count, bytes] = [0, 0];
      while (count < Math.min(batchSize, this.#buffer.length)) {
        bytes += Buffer.byteLength(this.#buffer[count]!);
        if (count > 0 && bytes > batchBytes) break;
        count++;
      }
      const batch = this.#buffer.splice(0, count);
      for (const event of batch) this.#bufferedBytes -= event.length;
      await this.#send(batch);
    }
  }

  async #send(batch: readonly string[]): Promise<boolean> {
    try {
      await this.#options.client.send(
        `{"kind":"EventList","apiVersion":"audit.k8s.io/v1","metadata":{},"items":[${batch.join(",")}]}`,
      );
      return true;
    } catch (error) {
      this.#onDropped(batch.length);
      log.error("Failed to send audit events to the webhook", error, { events: batch.length });
      return false;
    }
  }
}
