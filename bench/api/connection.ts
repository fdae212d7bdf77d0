// A load generator's HTTP/2 connection. It sends pre-encoded frames, so that it costs less CPU than
// the server.

import type { Socket } from "bun";
import { putUint32 } from "../../src/platform/big-endian.ts";
import { copyBytes } from "../../src/platform/bytes.ts";
import {
  clientPreface,
  DEFAULT_FRAME_SIZE,
  Flag,
  FrameReader,
  FrameType,
  MAX_WINDOW,
  Setting,
  settingsFrame,
  wordFrame,
} from "../../src/rpc/http2/frame.ts";
import { HpackDecoder } from "../../src/rpc/http2/hpack/decoder.ts";
import { Output } from "../../src/rpc/model/output.ts";

/** A request template. Its path and body may contain NUMBER. */
export interface Prepared {
  method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  /** With the query. */
  path: string;
  accept?: string;
  acceptsGzip?: boolean;
  type?: string;
  body?: string;
}

/** A placeholder for each request's seven-digit number. */
export const NUMBER = "#######";

export interface Handler {
  head(stream: number, status: number): void;
  data(stream: number, bytes: Uint8Array, start: number, end: number): void;
  end(stream: number): void;
  /** The connection has failed. */
  failed(error: Error): void;
}

/** An HPACK literal without indexing (RFC 7541, section 6.2.2). */
function literal(name: string, value: string): Uint8Array {
  const text = (s: string) => [
    ...(s.length < 127 ? [s.length] : [127, ...rest(s.length - 127)]),
    ...Buffer.from(s),
  ];
  return Uint8Array.from([0, ...text(name), ...text(value)]);
}

function rest(n: number): number[] {
  return n < 128 ? [n] : [(n & 127) | 128, ...rest(n >> 7)];
}

function frame(type: number, flags: number, payload: Uint8Array): Uint8Array {
  const out = new Uint8Array(9 + payload.length);
  out.set([payload.length >> 16, payload.length >> 8, payload.length, type, flags]);
  out.set(payload, 9);
  return out;
}

/** A request's encoded frames. Only the stream ID and the number are filled in. */
export class Template {
  readonly #bytes: Uint8Array;
  /** The offsets of the frames, and of the placeholders. */
  readonly #frames: number[] = [0];
  readonly #numbers: number[] = [];

  constructor(
    { method, path, accept = "application/json", acceptsGzip, type, body }: Prepared,
    host: string,
    token: string,
  ) {
    const fields = {
      ":method": method,
      ":scheme": "https",
      ":path": path,
      ":authority": host,
      accept,
      ...(acceptsGzip && { "accept-encoding": "gzip" }),
      authorization: `Bearer ${token}`,
    };
    const more = type
      ? { "content-type": type, "content-length": String(Buffer.byteLength(body!)) }
      : {};
    const block = Buffer.concat(
      Object.entries({ ...fields, ...more }).map(([name, value]) => literal(name, value)),
    );
    const parts = [
      frame(FrameType.HEADERS, Flag.END_HEADERS | (body ? 0 : Flag.END_STREAM), block),
    ];
    if (body) {
      if (Buffer.byteLength(body) > DEFAULT_FRAME_SIZE)
        throw new RangeError("a prepared body has to fit into a frame");
      this.#frames.push(parts[0]!.length);
      parts.push(frame(FrameType.DATA, Flag.END_STREAM, Buffer.from(body)));
    }
    const bytes = Buffer.concat(parts);
    for (let i = bytes.indexOf(NUMBER); i >= 0; i = bytes.indexOf(NUMBER, i + 1))
      this.#numbers.push(i);
    this.#bytes = bytes;
  }

  write(out: Output, stream: number, number: number): void {
    const at = out.reserve(this.#bytes.length);
    const { bytes } = out;
    bytes.set(this.#bytes, at);
    for (const begin of this.#frames) putUint32(bytes, at + begin + 5, stream);
    for (const begin of this.#numbers)
      for (let i = NUMBER.length - 1, rest = number; i >= 0; i--, rest = Math.floor(rest / 10))
        bytes[at + begin + i] = 48 + (rest % 10);
  }
}

export class Connection {
  readonly #out = new Output();
  readonly #decoder = new HpackDecoder(4096, 1 << 20);
  readonly #handler: Handler;
  readonly #reader: FrameReader;
  #socket: Socket<unknown> | undefined;
  #received = 0;
  #next = 1;

  private constructor(handler: Handler) {
    this.#handler = handler;
    this.#reader = new FrameReader(0xffffff, (...all) => this.#frame(...all));
    this.#out.append(clientPreface);
    settingsFrame(this.#out, [[Setting.INITIAL_WINDOW_SIZE, MAX_WINDOW]]);
    wordFrame(this.#out, FrameType.WINDOW_UPDATE, 0, MAX_WINDOW - 65_535);
  }

  static async open(host: string, handler: Handler): Promise<Connection> {
    const connection = new Connection(handler);
    const [hostname, port] = host.split(":") as [string, string];
    const { promise, resolve } = Promise.withResolvers<void>();
    await Bun.connect({
      hostname,
      port: Number(port),
      tls: { rejectUnauthorized: false, ALPNProtocols: "\x02h2" },
      socket: {
        binaryType: "uint8array",
        handshake(socket) {
          socket.setNoDelay(true);
          connection.#socket = socket;
          connection.flush();
          resolve();
        },
        data(_, chunk: Uint8Array) {
          try {
            connection.#reader.push(chunk);
            connection.flush();
          } catch (error) {
            handler.failed(error as Error);
          }
        },
        drain: () => connection.flush(),
        close() {
          handler.failed(new Error("the server closed a connection"));
        },
      },
    });
    await promise;
    return connection;
  }

  /** Queues a request for flush(), and returns its stream ID. */
  request(template: Template, number: number): number {
    const stream = this.#next;
    this.#next += 2;
    template.write(this.#out, stream, number);
    return stream;
  }

  flush(): void {
    const out = this.#out;
    if (!this.#socket || out.start === out.end) return;
    out.markWritten(Math.max(0, this.#socket.write(out.bytes.subarray(out.start, out.end))));
  }

  #frame(
    type: number,
    flags: number,
    stream: number,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): void {
    if (type === FrameType.DATA) {
      this.#received += end - start;
      if (this.#received > MAX_WINDOW / 4) {
        wordFrame(this.#out, FrameType.WINDOW_UPDATE, 0, this.#received);
        this.#received = 0;
      }
      this.#handler.data(stream, bytes, start, end);
    } else if (type === FrameType.HEADERS) {
      if (!(flags & Flag.END_HEADERS) || flags & (Flag.PADDED | Flag.PRIORITY))
        throw new Error("a head that the load generator can't read");
      const { fields } = this.#decoder.decode(bytes.subarray(start, end));
      if (fields[0] === ":status") this.#handler.head(stream, Number(fields[1]));
    } else if (type === FrameType.SETTINGS && !(flags & Flag.ACK))
      this.#out.append(frame(FrameType.SETTINGS, Flag.ACK, new Uint8Array(0)));
    else if (type === FrameType.PING && !(flags & Flag.ACK))
      this.#out.append(frame(FrameType.PING, Flag.ACK, copyBytes(bytes, start, end)));
    else if (type === FrameType.RST_STREAM || type === FrameType.GOAWAY)
      throw new Error("the server ended a stream");
    if (flags & Flag.END_STREAM && type <= FrameType.HEADERS) this.#handler.end(stream);
  }
}
