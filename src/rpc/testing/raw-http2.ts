// An HTTP/2 peer that sends arbitrary frames over a real socket, and records one line per received
// frame.

import type { Socket } from "bun";
import { getUint32 } from "../../platform/big-endian.ts";
import { copyBytes } from "../../platform/bytes.ts";
import { until } from "../../testing/until.ts";
import {
  clientPreface,
  Flag,
  FrameReader,
  FrameType,
  frameHeader,
  Setting,
  settingsFrame,
  wordFrame,
} from "../http2/frame.ts";
import { HpackDecoder } from "../http2/hpack/decoder.ts";
import { HpackEncoder } from "../http2/hpack/encoder.ts";
import { ErrorCode } from "../model/http2-errors.ts";
import { Output } from "../model/output.ts";

const names = Object.fromEntries(Object.entries(FrameType).map(([name, type]) => [type, name]));

/** Builds bytes to send, frame by frame. */
export class Frames {
  readonly out = new Output();
  readonly encoder = new HpackEncoder();

  preface(settings: [number, number][] = []): this {
    this.out.append(clientPreface);
    return this.settings(settings);
  }

  settings(settings: [number, number][] = []): this {
    settingsFrame(this.out, settings);
    return this;
  }

  frame(
    type: number,
    flags: number,
    stream: number,
    payload: Uint8Array | readonly number[] = [],
  ): this {
    frameHeader(this.out, payload.length, type, flags, stream);
    this.out.append(Uint8Array.from(payload));
    return this;
  }

  uint32Frame(type: number, stream: number, ...words: number[]): this {
    wordFrame(this.out, type, stream, ...words);
    return this;
  }

  block(fields: readonly string[]): Uint8Array {
    const block = new Output();
    this.encoder.encode(fields, block);
    return copyBytes(block.bytes, block.start, block.end);
  }

  headers(
    stream: number,
    fields: readonly string[],
    flags: number = Flag.END_HEADERS | Flag.END_STREAM,
  ): this {
    return this.frame(FrameType.HEADERS, flags, stream, this.block(fields));
  }

  data(stream: number, length: number, end = false): this {
    return this.frame(FrameType.DATA, end ? Flag.END_STREAM : 0, stream, new Uint8Array(length));
  }

  ping(n: number): this {
    return this.frame(FrameType.PING, 0, 0, [0xaa, 0, 0, 0, 0, 0, 0, n]);
  }

  times(count: number, callback: (i: number) => void): this {
    for (let i = 0; i < count; i++) callback(i);
    return this;
  }

  take(): Uint8Array {
    const bytes = copyBytes(this.out.bytes, this.out.start, this.out.end);
    this.out.markWritten(bytes.length);
    return bytes;
  }
}

/** A scripted HTTP/2 client or server on one socket. */
export class RawPeer {
  /** The received frames, such as "HEADERS 1 END_STREAM 200" or "GOAWAY PROTOCOL_ERROR". */
  readonly lines: string[] = [];
  readonly frames = new Frames();
  /** Bytes of DATA by stream. */
  readonly received = new Map<number, number>();
  /** The received header blocks, still encoded. */
  readonly blocks: Uint8Array[] = [];
  closed = false;
  readonly #reader: FrameReader;
  readonly #decoder = new HpackDecoder(4096, 1 << 24);
  #socket: Socket<unknown> | undefined;
  #backlog: Uint8Array[] = [];
  #block: { head: string; parts: Uint8Array[] } | undefined;
  onFrame: (type: number, flags: number, id: number) => void = () => {};
  onData: (id: number, length: number) => void = () => {};

  /** @param preface whether to expect a client preface */
  constructor(preface = false) {
    this.#reader = new FrameReader(
      0xffffff,
      (...frame) => this.#frame(...frame),
      preface ? clientPreface : undefined,
    );
  }

  static async connect(port: number): Promise<RawPeer> {
    const peer = new RawPeer();
    await Bun.connect({ hostname: "127.0.0.1", port, socket: peer.handler });
    return peer;
  }

  readonly handler = {
    binaryType: "uint8array" as const,
    open: (socket: Socket<unknown>) => {
      this.#socket = socket;
      this.#flush();
    },
    data: (_: unknown, chunk: Uint8Array) => {
      this.#reader.push(chunk);
    },
    drain: () => this.#flush(),
    close: () => this.#onClose(),
    error: () => this.#onClose(),
    connectError: () => this.#onClose(),
  };

  #onClose(): void {
    this.closed = true;
  }

  /** Queues the frames from `build`. */
  send(build: (frames: Frames) => void): this {
    build(this.frames);
    return this.write(this.frames.take());
  }

  write(bytes: Uint8Array): this {
    this.#backlog.push(bytes);
    this.#flush();
    return this;
  }

  #flush(): void {
    while (this.#socket && !this.closed && this.#backlog.length > 0) {
      const first = this.#backlog[0]!;
      const written = Math.max(0, this.#socket.write(first));
      if (written === first.length) this.#backlog.shift();
      else {
        this.#backlog[0] = first.subarray(written);
        return;
      }
    }
  }

  /**
   * Waits until the condition holds or the socket closes. A timeout reports the received frames.
   */
  async until(callback: () => boolean): Promise<void> {
    await until(String(callback), () => callback() || this.closed, {
      details: () => this.lines.join(", "),
    });
  }

  /** Sends a PING, and waits for its ACK or for the socket to close. */
  async pingRoundTrip(): Promise<this> {
    const n = 1 + this.lines.filter((line) => line.startsWith("PONG")).length;
    this.send((frames) => frames.ping(n));
    await this.until(() => this.lines.includes(`PONG ${n}`));
    return this;
  }

  /** Closes the socket gracefully. */
  closeGracefully(): void {
    this.#socket?.end();
  }

  /** Resets the socket. */
  terminate(): void {
    this.#socket?.terminate();
  }

  #frame(type: number, flags: number, id: number, b: Uint8Array, start: number, end: number): void {
    this.#record(type, flags, id, b, start, end);
    this.onFrame(type, flags, id);
  }

  #record(
    type: number,
    flags: number,
    id: number,
    b: Uint8Array,
    start: number,
    end: number,
  ): void {
    const last = flags & Flag.END_STREAM ? " END_STREAM" : "";
    switch (type) {
      case FrameType.DATA:
        this.onData(id, end - start);
        this.received.set(id, (this.received.get(id) ?? 0) + end - start);
        if (last) this.lines.push(`DATA ${id}${last}`);
        return;
      case FrameType.HEADERS:
        this.#block = { head: `HEADERS ${id}${last}`, parts: [] };
        return this.#part(flags, copyBytes(b, start, end));
      case FrameType.CONTINUATION:
        return this.#part(flags, copyBytes(b, start, end));
      case FrameType.RST_STREAM:
        return void this.lines.push(`RST_STREAM ${id} ${ErrorCode[getUint32(b, start)]}`);
      case FrameType.GOAWAY: {
        const debug = new TextDecoder().decode(b.subarray(start + 8, end));
        return void this.lines.push(
          `GOAWAY ${ErrorCode[getUint32(b, start + 4)]}${debug === "too_many_pings" ? ` ${debug}` : ""}`,
        );
      }
      case FrameType.PING:
        return void this.lines.push(flags & Flag.ACK ? `PONG ${b[end - 1]}` : "PING");
      case FrameType.SETTINGS:
        return void this.lines.push(flags & Flag.ACK ? "SETTINGS ACK" : "SETTINGS");
      case FrameType.WINDOW_UPDATE:
        return;
      default:
        this.lines.push(`${names[type] ?? type} ${id}`);
    }
  }

  #part(flags: number, part: Uint8Array): void {
    const block = this.#block!;
    block.parts.push(part);
    if (!(flags & Flag.END_HEADERS)) return;
    this.#block = undefined;
    const whole = new Uint8Array(Buffer.concat(block.parts));
    this.blocks.push(whole);
    const { fields } = this.#decoder.decode(whole);
    const values = [":status", "grpc-message"]
      .map((name) => fields.indexOf(name))
      .filter((at) => at >= 0);
    this.lines.push([block.head, ...values.map((at) => fields[at + 1])].join(" "));
  }
}

export { ErrorCode, Flag, FrameType, Setting };
