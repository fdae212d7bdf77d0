// A load generator's HTTP/2 connection. It sends pre-encoded frames, so that it costs less CPU than
// the server.

import type { Socket } from "bun";
import { getUint32, putUint32 } from "../../src/platform/big-endian.ts";
import { copyBytes } from "../../src/platform/bytes.ts";
import {
  clientPreface,
  DEFAULT_FRAME_SIZE,
  DEFAULT_WINDOW,
  Flag,
  FrameReader,
  FrameType,
  HEADER_SIZE,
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
  /** It must fit into the server's initial stream window. */
  body?: string;
  /** Each character of the body stands for one byte. */
  isBinary?: boolean;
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
  const out = new Uint8Array(HEADER_SIZE + payload.length);
  out.set([payload.length >> 16, payload.length >> 8, payload.length, type, flags]);
  out.set(payload, HEADER_SIZE);
  return out;
}

/** The offsets of all characters of all placeholders. */
function digitsIn(bytes: Buffer): number[] {
  const offsets: number[] = [];
  for (let at = bytes.indexOf(NUMBER); at >= 0; at = bytes.indexOf(NUMBER, at + NUMBER.length))
    for (let i = 0; i < NUMBER.length; i++) offsets.push(at + i);
  return offsets;
}

/** A request's encoded frames. Only the stream ID and the number are filled in. */
export class Template {
  readonly bodyLength: number;
  readonly #bytes: Uint8Array;
  /** The offsets of the frames, and of the placeholders. */
  readonly #frames: number[] = [0];
  readonly #digits: number[];

  constructor(
    { method, path, accept = "application/json", acceptsGzip, type, body, isBinary }: Prepared,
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
    const content = Buffer.from(body ?? "", isBinary ? "latin1" : "utf8");
    const more = type ? { "content-type": type, "content-length": String(content.length) } : {};
    const block = Buffer.concat(
      Object.entries({ ...fields, ...more }).map(([name, value]) => literal(name, value)),
    );
    const head = frame(FrameType.HEADERS, Flag.END_HEADERS | (body ? 0 : Flag.END_STREAM), block);
    const parts = [head];
    for (let start = 0; start < content.length; start += DEFAULT_FRAME_SIZE) {
      const end = start + DEFAULT_FRAME_SIZE;
      this.#frames.push(head.length + (parts.length - 1) * HEADER_SIZE + start);
      const flags = end >= content.length ? Flag.END_STREAM : 0;
      parts.push(frame(FrameType.DATA, flags, content.subarray(start, end)));
    }
    // A placeholder in the body may lie across two frames.
    const offsetOf = (i: number) =>
      head.length + (Math.floor(i / DEFAULT_FRAME_SIZE) + 1) * HEADER_SIZE + i;
    this.#digits = [
      ...digitsIn(block).map((i) => HEADER_SIZE + i),
      ...digitsIn(content).map(offsetOf),
    ];
    this.#bytes = Buffer.concat(parts);
    this.bodyLength = content.length;
  }

  write(out: Output, stream: number, number: number): void {
    const at = out.reserve(this.#bytes.length);
    const { bytes } = out;
    bytes.set(this.#bytes, at);
    for (const begin of this.#frames) putUint32(bytes, at + begin + 5, stream);
    const text = String(number).padStart(NUMBER.length, "0");
    for (let i = 0; i < this.#digits.length; i++)
      bytes[at + this.#digits[i]!] = text.charCodeAt(i % NUMBER.length);
  }
}

export class Connection {
  readonly #out = new Output();
  readonly #decoder = new HpackDecoder(4096, 1 << 20);
  readonly #handler: Handler;
  readonly #reader: FrameReader;
  #socket: Socket<unknown> | undefined;
  readonly #queued: { template: Template; stream: number; number: number }[] = [];
  #sendWindow = DEFAULT_WINDOW;
  #received = 0;
  #next = 1;

  private constructor(handler: Handler) {
    this.#handler = handler;
    this.#reader = new FrameReader(0xffffff, (...all) => this.#frame(...all));
    this.#out.append(clientPreface);
    settingsFrame(this.#out, [[Setting.INITIAL_WINDOW_SIZE, MAX_WINDOW]]);
    wordFrame(this.#out, FrameType.WINDOW_UPDATE, 0, MAX_WINDOW - DEFAULT_WINDOW);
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
    this.#queued.push({ template, stream, number });
    return stream;
  }

  flush(): void {
    const out = this.#out;
    while (this.#queued[0] && this.#queued[0].template.bodyLength <= this.#sendWindow) {
      const { template, stream, number } = this.#queued.shift()!;
      this.#sendWindow -= template.bodyLength;
      template.write(out, stream, number);
    }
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
    } else if (type === FrameType.WINDOW_UPDATE && stream === 0)
      this.#sendWindow += getUint32(bytes, start);
    else if (type === FrameType.SETTINGS && !(flags & Flag.ACK))
      this.#out.append(frame(FrameType.SETTINGS, Flag.ACK, new Uint8Array(0)));
    else if (type === FrameType.PING && !(flags & Flag.ACK))
      this.#out.append(frame(FrameType.PING, Flag.ACK, copyBytes(bytes, start, end)));
    else if (type === FrameType.RST_STREAM || type === FrameType.GOAWAY)
      throw new Error("the server ended a stream");
    if (flags & Flag.END_STREAM && type <= FrameType.HEADERS) this.#handler.end(stream);
  }
}
