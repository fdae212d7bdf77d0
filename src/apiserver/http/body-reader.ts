// Reads a request body, and tracks whether the client has disconnected.

import { Buffer } from "../../platform/buffer.ts";
import type { Exchange } from "../../rpc/model/exchange.ts";
import type { StreamListener } from "../../rpc/model/stream.ts";

/** The request body did not arrive completely. */
export class BodyError extends Error {
  override name = "BodyError";
  /** Whether the cause is a timeout. */
  readonly isTimeout: boolean;
  constructor(message: string, isTimeout = false) {
    super(message);
    this.isTimeout = isTimeout;
  }
}

interface PendingRead {
  limit: number;
  resolve(body: Uint8Array | undefined): void;
  reject(error: BodyError): void;
  timer: ReturnType<typeof setTimeout>;
}

const noBytes = new Uint8Array(0);
/**
 * Bytes of an oversized body that are read and discarded: few clients read the response before they
 * finish sending.
 */
const MAX_DRAIN_BYTES = 16 * 1024 * 1024;
/** The maximum number of bytes that a body stream buffers, apart from the last chunk. */
const STREAM_BUFFER_BYTES = 256 * 1024;

interface BodyConsumer {
  write(chunk: Uint8Array): void;
  end(): void;
  fail(error: BodyError): void;
}

export class BodyReader implements StreamListener {
  readonly #exchange: Exchange | undefined;
  /** Received but unread chunks. */
  #chunks: Uint8Array[] = [];
  #length = 0;
  #complete: boolean;
  /** Set once the body has been read or has exceeded the limit. Later chunks are discarded. */
  #closed = false;
  #pendingRead: PendingRead | undefined;
  #consumer: BodyConsumer | undefined;
  #disconnected = false;
  #abort: AbortController | undefined;
  #onDrain: (() => void) | undefined;
  #onComplete: (() => void) | undefined;

  /** @param complete true if the request has no body */
  constructor(complete: boolean, exchange: Exchange | undefined) {
    this.#complete = complete;
    this.#exchange = exchange;
  }

  /** Whether the whole body has arrived. */
  get complete(): boolean {
    return this.#complete;
  }

  /** Whether the client disconnected before the response was complete. */
  get disconnected(): boolean {
    return this.#disconnected;
  }

  /** Aborts when the client disconnects. */
  get signal(): AbortSignal {
    this.#abort ??= new AbortController();
    if (this.#disconnected) this.#abort.abort();
    return this.#abort.signal;
  }

  /** Resolves when the send buffer has drained or the client has disconnected. */
  drained(): Promise<void> {
    return this.#disconnected
      ? Promise.resolve()
      : new Promise((resolve) => (this.#onDrain = resolve));
  }

  /**
   * Resolves when the body has arrived, the client has disconnected, or `timeout` milliseconds have
   * passed.
   */
  waitUntilComplete(timeout: number): Promise<void> {
    if (this.#complete || this.#disconnected) return Promise.resolve();
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, timeout);
      this.#onComplete = () => {
        clearTimeout(timer);
        resolve();
      };
    });
  }

  /**
   * Reads the whole body, once. Resolves with undefined if it exceeds `limit` bytes.
   * @param contentLength the Content-Length, if any
   * @param timeout milliseconds for the whole body
   * @throws {BodyError}
   */
  read(limit: number, contentLength: number, timeout: number): Promise<Uint8Array | undefined> {
    if (this.#disconnected) return Promise.reject(new BodyError("the client closed the request"));
    if (
      contentLength > limit &&
      (this.#exchange?.withheld || contentLength > limit + MAX_DRAIN_BYTES)
    ) {
      this.#takeBuffered();
      return Promise.resolve(undefined);
    }
    this.#exchange?.proceed?.();
    this.#exchange?.consume(this.#length);
    if (this.#complete)
      return Promise.resolve(this.#length > limit ? undefined : this.#takeBuffered());
    return new Promise((resolve, reject) => {
      const timer = setTimeout(
        () => this.#fail(new BodyError("request did not complete within requested timeout", true)),
        timeout,
      );
      this.#pendingRead = { limit, resolve, reject, timer };
    });
  }

  /**
   * Streams the body with backpressure, as an alternative to read(). The stream fails with a
   * BodyError.
   */
  stream(): ReadableStream<Uint8Array> {
    this.#exchange?.proceed?.();
    let unacknowledged = 0;
    const start = (to: ReadableStreamDefaultController<Uint8Array>) => {
      const write = (chunk: Uint8Array) => {
        to.enqueue(chunk);
        unacknowledged += chunk.length;
        if ((to.desiredSize ?? 0) > 0) pull();
      };
      const before = this.#takeBuffered();
      if (before.length > 0) write(before);
      if (this.#disconnected) return to.error(new BodyError("the client closed the request"));
      if (this.#complete) return to.close();
      this.#consumer = { write, end: () => to.close(), fail: (error) => to.error(error) };
    };
    const pull = () => {
      this.#exchange?.consume(unacknowledged);
      unacknowledged = 0;
    };
    const cancel = () => {
      this.#consumer = undefined;
    };
    return new ReadableStream(
      { start, pull, cancel },
      { highWaterMark: STREAM_BUFFER_BYTES, size: (chunk) => chunk?.length ?? 0 },
    );
  }

  /** Returns the buffered bytes and stops buffering. */
  #takeBuffered(): Uint8Array {
    const chunks = this.#chunks;
    this.#chunks = [];
    this.#closed = true;
    return chunks.length === 1 ? chunks[0]! : chunks.length === 0 ? noBytes : Buffer.concat(chunks);
  }

  #settle(body: Uint8Array | undefined): void {
    const waiting = this.#pendingRead!;
    this.#pendingRead = undefined;
    clearTimeout(waiting.timer);
    waiting.resolve(body);
  }

  #fail(error: BodyError): void {
    const waiting = this.#pendingRead;
    this.#pendingRead = undefined;
    this.#takeBuffered();
    if (!waiting) return;
    clearTimeout(waiting.timer);
    waiting.reject(error);
  }

  // The methods of StreamListener follow.

  /** Trailers are ignored. */
  headers(_fields: readonly string[], end: boolean): void {
    if (end) this.data(noBytes, true);
  }

  data(chunk: Uint8Array, end: boolean): void {
    this.#complete ||= end;
    if (end) this.#onComplete?.();
    if (this.#consumer) {
      if (chunk.length > 0) this.#consumer.write(chunk);
      if (end) this.#consumer.end();
      return;
    }
    const waiting = this.#pendingRead;
    if (this.#closed && !waiting) return;
    this.#length += chunk.length;
    if (waiting && this.#length > waiting.limit) {
      this.#takeBuffered();
      if (end || this.#length > waiting.limit + MAX_DRAIN_BYTES) return this.#settle(undefined);
    } else {
      if (chunk.length > 0) this.#chunks.push(chunk);
      if (end && waiting) return this.#settle(this.#takeBuffered());
    }
    if (waiting) this.#exchange?.consume(chunk.length);
  }

  drain(): void {
    this.#onDrain?.();
    this.#onDrain = undefined;
  }

  failed(): void {
    if (this.#disconnected) return;
    this.#disconnected = true;
    const error = new BodyError("the client closed the request");
    if (!this.#complete) this.#consumer?.fail(error);
    this.#consumer = undefined;
    this.#fail(error);
    this.#abort?.abort();
    this.#onComplete?.();
    this.drain();
  }
}
