import type { ErrorCode, Http2Error } from "./http2-errors.ts";
import type { Output } from "./output.ts";

/** Why a stream ended early: RST_STREAM or a lost connection. */
export interface StreamFailure {
  readonly error: Http2Error;
  /** The peer did not process the stream, so a retry is safe. */
  readonly unprocessed: boolean;
  /** The whole connection failed. */
  readonly connection: boolean;
}

export interface StreamListener {
  /** Response headers or trailers, as alternating names and values. */
  headers(fields: readonly string[], end: boolean): void;
  /** Call Stream.consume for processed data, or the peer stalls when its window is empty. */
  data(data: Uint8Array, end: boolean): void;
  /** The data that sendData queued has been written. */
  drain?(): void;
  /** The last event. Not called after a local reset(). */
  failed(failure: StreamFailure): void;
}

/** The part of the HTTP/2 connection that a Stream calls. */
export interface StreamOwner {
  writeHeaders(stream: Stream, fields: readonly string[], end: boolean): void;
  /** Writes all of the data at once, or nothing and returns false; see Sender.writeDirect. */
  writeDirect(stream: Stream, data: Uint8Array, end: boolean, flags: number): boolean;
  /** Writes as much of the queue as flow control allows. Returns true if it is empty. */
  writeQueued(stream: Stream): boolean;
  resetStream(stream: Stream, code: ErrorCode): void;
  consumed(stream: Stream, bytes: number): void;
}

/** One request and its response. */
export class Stream {
  readonly id: number;
  /** The flow control windows. The send window may be negative (RFC 9113, section 6.9.2). */
  sendWindow: number;
  receiveWindow: number;
  /** Consumed bytes for which no WINDOW_UPDATE has been sent. */
  unacknowledged = 0;
  listener: StreamListener | undefined;
  remoteEnded = false;
  localEnded = false;
  /** Nothing more is sent or received. */
  closed = false;
  gotHead = false;
  /** On a client: whether its request has the method HEAD. */
  isHeadRequest = false;
  /** The remaining bytes of the peer's body, by its content-length; negative if unknown. */
  bodyLeft = -1;
  /** Data to be sent; the first item starts at queueOffset. */
  readonly queue: Uint8Array[] = [];
  queueOffset = 0;
  /** Bytes in the queue. */
  queued = 0;
  /**
   * How to end the stream once the queue is empty: `true` sends END_STREAM, and a field list is
   * sent as trailers with END_STREAM.
   */
  endAfterQueue: true | readonly string[] | undefined;
  readonly #owner: StreamOwner;

  constructor(id: number, owner: StreamOwner, sendWindow: number, receiveWindow: number) {
    this.id = id;
    this.#owner = owner;
    this.sendWindow = sendWindow;
    this.receiveWindow = receiveWindow;
  }

  /** Sends a header section: the head of a message, or with `end` the trailers after all data. */
  sendHeaders(fields: readonly string[], end = false): void {
    if (this.closed || this.localEnded || this.endAfterQueue) return;
    if (end && this.queued > 0) this.endAfterQueue = fields;
    else this.#owner.writeHeaders(this, fields, end);
  }

  /**
   * Sends data, or queues it until flow control allows. The bytes must not change afterwards.
   * @param prefix sent before the data, in the same frame
   * @returns false if data was queued: wait for `drain`
   */
  sendData(data: Uint8Array, end = false, prefix?: Uint8Array): boolean {
    if (this.closed || this.localEnded || this.endAfterQueue) return true;
    const hadQueuedData = this.queued > 0;
    if (!hadQueuedData && !prefix && this.#owner.writeDirect(this, data, end, -1)) return true;
    if (prefix) this.#enqueue(prefix);
    if (data.length > 0) this.#enqueue(data);
    if (end) this.endAfterQueue = true;
    // The connection is already draining this queue, round-robin with other streams.
    if (hadQueuedData) return false;
    return this.#owner.writeQueued(this);
  }

  /** Like sendData, with the five-byte prefix of a gRPC message. */
  sendMessage(message: Uint8Array, flags: number, end = false): boolean {
    if (this.closed || this.localEnded || this.endAfterQueue) return true;
    if (this.queued === 0 && this.#owner.writeDirect(this, message, end, flags)) return true;
    const { length } = message;
    return this.sendData(
      message,
      end,
      Uint8Array.of(flags, length >>> 24, length >>> 16, length >>> 8, length),
    );
  }

  #enqueue(data: Uint8Array): void {
    this.queue.push(data);
    this.queued += data.length;
  }

  /**
   * Moves `length` bytes of the queue to the end of `out`, and subtracts them from the send window.
   */
  dequeue(length: number, out: Output): void {
    let at = out.reserve(length);
    for (let left = length; left > 0;) {
      const first = this.queue[0]!;
      const take = Math.min(left, first.length - this.queueOffset);
      out.bytes.set(
        take === first.length ? first : first.subarray(this.queueOffset, this.queueOffset + take),
        at,
      );
      at += take;
      left -= take;
      this.queueOffset += take;
      if (this.queueOffset === first.length) {
        this.queue.shift();
        this.queueOffset = 0;
      }
    }
    this.queued -= length;
    this.sendWindow -= length;
  }

  /** Ends the sending side. */
  end(): void {
    this.sendData(empty, true);
  }

  /** Ends both sides at once. */
  reset(code: ErrorCode): void {
    if (!this.closed) this.#owner.resetStream(this, code);
  }

  /** Counts bytes of the body; false if it is longer, or ends shorter, than its content-length. */
  checkContentLength(bytes: number, last: boolean): boolean {
    if (this.bodyLeft < 0) return true;
    this.bodyLeft -= bytes;
    return this.bodyLeft >= 0 && !(last && this.bodyLeft > 0);
  }

  /** Lets the peer send `bytes` more. */
  consume(bytes: number): void {
    if (!this.closed && !this.remoteEnded) this.#owner.consumed(this, bytes);
  }
}

const empty = new Uint8Array(0);
