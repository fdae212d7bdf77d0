// SPDY/3.1 as Kubernetes uses it. The peer is nearly always github.com/moby/spdystream, which has
// no flow control and treats SETTINGS and WINDOW_UPDATE as errors. So neither is sent, and a slow
// reader blocks the whole connection.

import { getUint32, putUint32 } from "../../platform/big-endian.ts";
import { copyBytes } from "../../platform/bytes.ts";
import type { ByteChannel, ByteStream } from "../model/bytes.ts";
import { MessageQueue } from "../model/queue.ts";
import { HeaderReader, HeaderWriter, type SpdyHeaders } from "./headers.ts";

const Type = {
  SYN_STREAM: 1,
  SYN_REPLY: 2,
  RST_STREAM: 3,
  SETTINGS: 4,
  PING: 6,
  GOAWAY: 7,
  HEADERS: 8,
  WINDOW_UPDATE: 9,
} as const;
const FIN = 1;

/** Status of RST_STREAM (section 2.6.3). */
export const RstStatus = {
  PROTOCOL_ERROR: 1,
  INVALID_STREAM: 2,
  REFUSED_STREAM: 3,
  CANCEL: 5,
  INTERNAL_ERROR: 6,
} as const;

/** The socket is paused above HIGH_WATER unread bytes, and resumed below LOW_WATER. */
const HIGH_WATER = 256 * 1024;
const LOW_WATER = 64 * 1024;
const MAX_CONTROL_FRAME = 64 * 1024;
const MAX_DATA_FRAME = 64 * 1024;
const MAX_STREAMS = 1000;

export class SpdyError extends Error {
  override name = "SpdyError";
}

export class SpdyStream implements ByteStream {
  readonly id: number;
  readonly headers: SpdyHeaders;
  /** The peer's data. It ends on FIN or CANCEL, and throws on any other abort. */
  readonly readable: MessageQueue<Uint8Array>;
  /** Resolves on SYN_REPLY: the peer's for a stream that we opened, otherwise our own. */
  readonly accepted: Promise<void>;
  /** @internal */
  readonly acceptedResolvers: { resolve(): void; reject(error: Error): void };
  localEnded = false;
  remoteEnded: boolean;
  readonly #connection: SpdyConnection;

  constructor(connection: SpdyConnection, id: number, headers: SpdyHeaders, remoteEnded: boolean) {
    this.#connection = connection;
    this.id = id;
    this.headers = headers;
    this.remoteEnded = remoteEnded;
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    promise.catch(() => {});
    this.accepted = promise;
    this.acceptedResolvers = { resolve, reject };
    this.readable = new MessageQueue<Uint8Array>(
      (bytes) => connection.onConsumed(bytes),
      () => {},
    );
    if (remoteEnded) this.readable.end();
  }

  /** Accepts a stream that the other side has opened. */
  accept(): void {
    this.#connection.reply(this);
  }

  write(data: Uint8Array): Promise<void> | undefined {
    return this.localEnded ? undefined : this.#connection.writeData(this, data, false);
  }

  end(): void {
    if (!this.localEnded) this.#connection.writeData(this, new Uint8Array(0), true);
  }

  reset(status: number = RstStatus.CANCEL): void {
    this.#connection.reset(this, status);
  }
}

export interface SpdyEvents {
  /** The other side opens a stream: accept or reset it. */
  stream?(stream: SpdyStream): void;
  /** Called after the connection and all of its streams have ended. */
  closed?(error: Error | undefined): void;
}

export class SpdyConnection {
  readonly #channel: ByteChannel;
  readonly #events: SpdyEvents;
  readonly #streams = new Map<number, SpdyStream>();
  readonly #writer = new HeaderWriter();
  readonly #reader = new HeaderReader();
  #nextId: number;
  readonly #client: boolean;
  #partial: Uint8Array | undefined;
  #partialLength = 0;
  #buffered = 0;
  #paused = false;
  #closed = false;
  #goingAway = false;
  #drain: { promise: Promise<void>; resolve(): void } | undefined;

  constructor(role: "client" | "server", channel: ByteChannel, events: SpdyEvents = {}) {
    this.#channel = channel;
    this.#events = events;
    this.#client = role === "client";
    this.#nextId = this.#client ? 1 : 2;
    channel.start({
      data: (chunk) => this.#receive(chunk),
      drain: () => this.#drained(),
      closed: (error) => this.#end(error),
    });
  }

  get closed(): boolean {
    return this.#closed;
  }

  /** Opens a stream. Await its `accepted` before expecting a response. */
  open(headers: SpdyHeaders): SpdyStream {
    if (this.#closed || this.#goingAway) throw new SpdyError("the SPDY connection is closed");
    const stream = new SpdyStream(this, this.#nextId, headers, false);
    this.#nextId += 2;
    this.#streams.set(stream.id, stream);
    const block = this.#writer.encode(headers);
    const frame = control(Type.SYN_STREAM, 0, 10 + block.length);
    putUint32(frame, 8, stream.id);
    frame.set(block, 18);
    this.#channel.write(frame);
    return stream;
  }

  /** The peer echoes it. */
  ping(): void {
    const frame = control(Type.PING, 0, 4);
    putUint32(frame, 8, this.#client ? 1 : 2);
    this.#channel.write(frame);
  }

  /** Closes the connection after flushing it. */
  close(): void {
    if (this.#closed) return;
    const frame = control(Type.GOAWAY, 0, 8);
    this.#channel.write(frame);
    this.#channel.end();
    this.#end(undefined);
  }

  destroy(): void {
    this.#channel.destroy();
    this.#end(new SpdyError("the SPDY connection was dropped"));
  }

  /** @internal */
  reply(stream: SpdyStream): void {
    if (this.#closed) return;
    const block = this.#writer.encode({});
    const frame = control(Type.SYN_REPLY, 0, 4 + block.length);
    putUint32(frame, 8, stream.id);
    frame.set(block, 12);
    this.#channel.write(frame);
    stream.acceptedResolvers.resolve();
  }

  /** @internal */
  writeData(stream: SpdyStream, data: Uint8Array, fin: boolean): Promise<void> | undefined {
    if (this.#closed) return undefined;
    let writable = true;
    let at = 0;
    do {
      const part = data.subarray(at, at + MAX_DATA_FRAME);
      at += part.length;
      const header = new Uint8Array(8);
      putUint32(header, 0, stream.id);
      putUint32(header, 4, part.length);
      if (fin) header[4] = FIN;
      writable = this.#channel.write(header);
      if (part.length > 0) writable = this.#channel.write(part);
    } while (at < data.length);
    if (fin) {
      stream.localEnded = true;
      this.#removeIfClosed(stream);
    }
    return writable ? undefined : this.#whenDrained();
  }

  /** @internal */
  reset(stream: SpdyStream, status: number): void {
    if (!this.#streams.delete(stream.id) || this.#closed) return;
    this.#sendReset(stream.id, status);
    stream.localEnded = true;
    stream.readable.end(new SpdyError("the stream was reset"));
  }

  /** @internal */
  onConsumed(bytes: number): void {
    this.#buffered -= bytes;
    if (!this.#paused || this.#buffered > LOW_WATER) return;
    this.#paused = false;
    this.#channel.resume();
  }

  #sendReset(id: number, status: number): void {
    const frame = control(Type.RST_STREAM, 0, 8);
    putUint32(frame, 8, id);
    putUint32(frame, 12, status);
    this.#channel.write(frame);
  }

  #whenDrained(): Promise<void> {
    this.#drain ??= Promise.withResolvers<void>();
    return this.#drain.promise;
  }

  #drained(): void {
    const drain = this.#drain;
    this.#drain = undefined;
    drain?.resolve();
  }

  #end(error: Error | undefined): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#drained();
    const reason = error ?? new SpdyError("the SPDY connection is closed");
    for (const stream of this.#streams.values()) {
      stream.localEnded = true;
      stream.acceptedResolvers.reject(reason);
      stream.readable.end(reason);
    }
    this.#streams.clear();
    this.#events.closed?.(error);
  }

  #receive(chunk: Uint8Array): void {
    if (this.#closed) return;
    try {
      this.#parse(chunk);
    } catch (error) {
      this.#channel.destroy();
      this.#end(error instanceof Error ? error : new SpdyError(String(error)));
    }
  }

  /**
   * Delivers data frame payloads incrementally, and buffers each control frame until it is
   * complete.
   */
  #parse(chunk: Uint8Array): void {
    let rest = chunk;
    if (this.#partial) {
      rest = new Uint8Array(this.#partialLength + chunk.length);
      rest.set(this.#partial.subarray(0, this.#partialLength));
      rest.set(chunk, this.#partialLength);
      this.#partial = undefined;
    }
    let at = 0;
    while (!this.#closed && at < rest.length) {
      const step = this.#parseFrame(rest, at);
      if (step === 0) break;
      at += step;
    }
    if (at < rest.length && !this.#closed) {
      this.#partial = copyBytes(rest, at);
      this.#partialLength = this.#partial.length;
    }
  }

  /** The remainder of a partly received data frame. */
  #currentDataFrame: { id: number; left: number; fin: boolean } | undefined;

  /** Returns the number of bytes consumed, or 0 if more are needed. */
  #parseFrame(b: Uint8Array, at: number): number {
    const available = b.length - at;
    if (this.#currentDataFrame) {
      const take = Math.min(available, this.#currentDataFrame.left);
      this.#onDataChunk(this.#currentDataFrame, b.subarray(at, at + take));
      return take;
    }
    if (available < 8) return 0;
    const first = getUint32(b, at);
    const flags = b[at + 4]!;
    const length = getUint32(b, at + 4) & 0xffffff;
    if (first >>> 31 === 0) {
      const data = { id: first, left: length, fin: (flags & FIN) !== 0 };
      if (length === 0) this.#onDataChunk(data, b.subarray(at, at));
      else this.#currentDataFrame = data;
      return 8;
    }
    if (length > MAX_CONTROL_FRAME) throw new SpdyError(`a control frame of ${length} bytes`);
    if (available < 8 + length) return 0;
    if (first >>> 16 !== 0x8003) throw new SpdyError(`SPDY version ${(first >>> 16) & 0x7fff}`);
    this.#onControlFrame(first & 0xffff, flags, b.subarray(at + 8, at + 8 + length));
    return 8 + length;
  }

  #onDataChunk(data: { id: number; left: number; fin: boolean }, part: Uint8Array): void {
    data.left -= part.length;
    this.#currentDataFrame = data.left > 0 ? data : undefined;
    const stream = this.#streams.get(data.id);
    if (stream && !stream.remoteEnded && part.length > 0) {
      this.#buffered += part.length;
      if (this.#buffered > HIGH_WATER && !this.#paused) {
        this.#paused = true;
        this.#channel.pause();
      }
      stream.readable.push(part, part.length);
    }
    if (stream && data.left === 0 && data.fin) this.#remoteEnd(stream);
  }

  #remoteEnd(stream: SpdyStream): void {
    stream.remoteEnded = true;
    stream.readable.end();
    this.#removeIfClosed(stream);
  }

  #removeIfClosed(stream: SpdyStream): void {
    if (stream.localEnded && stream.remoteEnded) this.#streams.delete(stream.id);
  }

  #onControlFrame(type: number, flags: number, b: Uint8Array): void {
    const need = minLengths[type];
    if (need === undefined) return;
    if (b.length < need) throw new SpdyError(`a frame of type ${type} with ${b.length} bytes`);
    const id = getUint32(b, 0) & 0x7fffffff;
    switch (type) {
      case Type.SYN_STREAM: {
        // Decode even if the stream is refused, because the compression state belongs to the
        // connection.
        const headers = this.#reader.decode(b.subarray(10));
        if (this.#client === (id % 2 === 1) || id === 0)
          throw new SpdyError(`SYN_STREAM of stream ${id}`);
        if (!this.#events.stream || this.#streams.has(id) || this.#streams.size >= MAX_STREAMS) {
          return this.#sendReset(
            id,
            this.#streams.has(id) ? RstStatus.PROTOCOL_ERROR : RstStatus.REFUSED_STREAM,
          );
        }
        const stream = new SpdyStream(this, id, headers, (flags & FIN) !== 0);
        this.#streams.set(id, stream);
        return this.#events.stream(stream);
      }
      case Type.SYN_REPLY: {
        this.#reader.decode(b.subarray(4));
        const stream = this.#streams.get(id);
        stream?.acceptedResolvers.resolve();
        if (stream && flags & FIN) this.#remoteEnd(stream);
        return;
      }
      case Type.HEADERS: {
        this.#reader.decode(b.subarray(4));
        const stream = this.#streams.get(id);
        if (stream && flags & FIN) this.#remoteEnd(stream);
        return;
      }
      case Type.RST_STREAM: {
        const stream = this.#streams.get(id);
        if (!stream) return;
        this.#streams.delete(id);
        const status = getUint32(b, 4);
        const error = new SpdyError(`the peer reset the stream with status ${status}`);
        stream.localEnded = stream.remoteEnded = true;
        stream.acceptedResolvers.reject(error);
        // Go servers cancel the remaining streams when they finish, and Go readers treat that as
        // EOF.
        return stream.readable.end(status === RstStatus.CANCEL ? undefined : error);
      }
      case Type.PING:
        // Echo only the peer's pings. Clients use odd ping IDs, and servers use even IDs (section
        // 2.6.5).
        if (this.#client === (id % 2 === 0)) {
          const frame = control(Type.PING, 0, 4);
          frame.set(b.subarray(0, 4), 8);
          this.#channel.write(frame);
        }
        return;
      case Type.GOAWAY:
        this.#goingAway = true;
        return;
    }
  }
}

/** The minimum length of each control frame. Other types are ignored. */
const minLengths: Record<number, number> = {
  [Type.SYN_STREAM]: 10,
  [Type.SYN_REPLY]: 4,
  [Type.RST_STREAM]: 8,
  [Type.PING]: 4,
  [Type.GOAWAY]: 8,
  [Type.HEADERS]: 4,
};

/** Allocates a control frame with a payload of `length` bytes. */
function control(type: number, flags: number, length: number): Uint8Array {
  const frame = new Uint8Array(8 + length);
  putUint32(frame, 0, (0x80030000 | type) >>> 0);
  putUint32(frame, 4, length);
  frame[4] = flags;
  return frame;
}
