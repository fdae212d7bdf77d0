// Reads responses in HTTP/1.1 from a connection. It accepts those that Go's net/http does, which
// include those of shell scripts, and fails with Go's messages.
import type { Duplex } from "node:stream";
import { type Field, fieldOf } from "./request.ts";
import { CONTROL_CHARACTER, FIELD_NAME, trim } from "./request-writer.ts";

export interface ResponseHead {
  /** Such as "HTTP/1.1". */
  readonly version: string;
  readonly status: number;
  readonly statusText: string;
  /** The names are in lower case. */
  readonly fields: Field[];
  /** Of the body. It is infinite for one that ends with the connection. */
  readonly length: number | "chunked";
}

/** Bytes of a head (Go's MaxResponseHeaderBytes), and of a line between chunks. */
const MAX_HEAD = 10 << 20;
const MAX_CHUNK_LINE = 4096;
/** Bytes that are read ahead. */
const MAX_BUFFERED = 256 * 1024;
const NEWLINE = 0x0a;

class Malformed extends Error {}

const quote = (text: string): string => JSON.stringify(text.slice(0, 200));
const unexpectedEnd = (): Error =>
  Object.assign(new Malformed("unexpected EOF"), { code: "ECONNRESET" });

function parseField(line: string): Field {
  const colon = line.indexOf(":");
  if (colon < 0) throw new Malformed(`malformed MIME header: missing colon: ${quote(line)}`);
  const name = line.slice(0, colon).toLowerCase();
  const value = trim(line.slice(colon + 1));
  // Go tolerates spaces in a name.
  if (!FIELD_NAME.test(name.replaceAll(" ", "")) || CONTROL_CHARACTER.test(value))
    throw new Malformed(`malformed MIME header line: ${quote(line)}`);
  return [name, value];
}

function parseStatusLine(line: string): Pick<ResponseHead, "version" | "status" | "statusText"> {
  const [, version, code = "", text = ""] = /^([^ ]*) +([^ ]*) ?([ -~]*)/.exec(line) ?? [];
  if (version === undefined) throw new Malformed(`malformed HTTP response ${quote(line)}`);
  if (!/^[+\d]\d\d$/.test(code)) throw new Malformed(`malformed HTTP status code ${quote(code)}`);
  if (!/^HTTP\/\d\.\d$/.test(version))
    throw new Malformed(`malformed HTTP version ${quote(version)}`);
  return { version, status: Number(code), statusText: text };
}

function lengthOf(version: string, status: number, fields: Field[]): ResponseHead["length"] {
  const valuesOf = (name: string): string[] =>
    fields.filter((field) => field[0] === name).map(([, value]) => value);
  const [encoding, otherEncoding] = version > "HTTP/1.0" ? valuesOf("transfer-encoding") : [];
  if (otherEncoding !== undefined) throw new Malformed("too many transfer encodings");
  if (encoding !== undefined && encoding.toLowerCase() !== "chunked")
    throw new Malformed(`unsupported transfer encoding: ${quote(encoding)}`);
  const [length, otherLength] = new Set(valuesOf("content-length"));
  if (otherLength !== undefined)
    throw new Malformed("http: message cannot contain multiple Content-Length headers");
  if (length !== undefined && !/^\d{1,18}$/.test(length))
    throw new Malformed(`bad Content-Length ${quote(length)}`);
  if (status === 101 || status === 204 || status === 304) return 0;
  return encoding ? "chunked" : Number(length ?? Number.POSITIVE_INFINITY);
}

/** Whether the server takes another request on the connection. */
export function keepsAlive({ version, status, fields }: ResponseHead): boolean {
  const options = fieldOf(fields, "connection") ?? "";
  if (status === 101 || /\bclose\b/i.test(options)) return false;
  return version > "HTTP/1.0" || /\bkeep-alive\b/i.test(options);
}

/** Holds back the source of a reader's bytes. */
interface Flow {
  pause(): void;
  resume(): void;
}

export class ResponseReader {
  readonly #flow: Flow;
  readonly #chunks: Buffer[] = [];
  /** The bytes of the first chunk that have been read. */
  #offset = 0;
  #buffered = 0;
  #isPaused = false;
  #isEnded = false;
  #error: { reason: unknown } | undefined;
  #wake: (() => void) | undefined;
  /** The bytes that may still be read as lines. */
  #lineBudget = 0;
  /** The start of a line whose end has not arrived. */
  #partialLine = "";

  constructor(flow: Flow) {
    this.#flow = flow;
  }

  /** The number of bytes that can be read without waiting. */
  get buffered(): number {
    return this.#buffered;
  }

  /** Whether the connection is open, and all that it has brought is read. */
  get isQuiet(): boolean {
    return this.#buffered === 0 && !this.#isEnded && !this.#error;
  }

  /** Makes reads throw once the buffered bytes are used up. */
  readonly fail = (reason: unknown): void => {
    this.#error ??= { reason };
    this.#wake?.();
  };

  readonly push = (chunk: Buffer): void => {
    if (chunk.length === 0) return;
    this.#chunks.push(chunk);
    this.#buffered += chunk.length;
    if (this.#buffered > MAX_BUFFERED && !this.#isPaused) {
      this.#isPaused = true;
      this.#flow.pause();
    }
    this.#wake?.();
  };

  readonly end = (): void => {
    this.#isEnded = true;
    this.#wake?.();
  };

  /** @param length at most `buffered` */
  take(length: number): Buffer {
    const parts: Buffer[] = [];
    for (let left = length; left > 0; left -= parts.at(-1)!.length) parts.push(this.#take(left));
    return parts.length === 1 ? parts[0]! : Buffer.concat(parts);
  }

  async isAtEnd(): Promise<boolean> {
    while (this.#buffered === 0) {
      if (this.#error) throw this.#error.reason;
      if (this.#isEnded) return true;
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    return false;
  }

  /** At least one byte, and at most `limit`. */
  async bytes(limit: number): Promise<Buffer> {
    if (await this.isAtEnd()) throw unexpectedEnd();
    return this.#take(limit);
  }

  /** The next head that is not informational. */
  async head(): Promise<ResponseHead> {
    this.#lineBudget = MAX_HEAD;
    try {
      for (;;) {
        const { version, status, statusText } = parseStatusLine(await this.#line());
        const fields = await this.#fields();
        if (status >= 100 && status < 200 && status !== 101) continue;
        return { version, status, statusText, fields, length: lengthOf(version, status, fields) };
      }
    } catch (cause) {
      if (!(cause instanceof Malformed)) throw cause;
      throw new Error(`net/http: HTTP/1.x transport connection broken: ${cause.message}`, {
        cause,
      });
    }
  }

  async *body(length: ResponseHead["length"]): AsyncGenerator<Buffer> {
    const isChunked = length === "chunked";
    let left = isChunked ? await this.#chunkSize() : length;
    while (left > 0) {
      if (left === Number.POSITIVE_INFINITY && (await this.isAtEnd())) return;
      const bytes = await this.bytes(left);
      left -= bytes.length;
      yield bytes;
      if (!isChunked || left > 0) continue;
      if ((await this.#line()) !== "") throw new Malformed("malformed chunked encoding");
      left = await this.#chunkSize();
    }
    if (isChunked) await this.#fields();
  }

  #take(limit: number): Buffer {
    const bytes = this.#chunks[0]!.subarray(this.#offset, this.#offset + limit);
    this.#skip(bytes.length);
    return bytes;
  }

  /** @param length at most the rest of the first chunk */
  #skip(length: number): void {
    this.#offset += length;
    this.#buffered -= length;
    if (this.#offset < this.#chunks[0]!.length) return;
    this.#chunks.shift();
    this.#offset = 0;
    if (this.#buffered > 0 || !this.#isPaused || this.#isEnded) return;
    this.#isPaused = false;
    this.#flow.resume();
  }

  /** A line without its LF or CRLF, if all of it has arrived. */
  #bufferedLine(): string | undefined {
    while (this.#buffered > 0) {
      const chunk = this.#chunks[0]!;
      const end = chunk.indexOf(NEWLINE, this.#offset) + 1;
      const length = (end || chunk.length) - this.#offset;
      this.#lineBudget -= length;
      if (this.#lineBudget < 0) throw new Malformed("header line too long");
      const line =
        this.#partialLine + chunk.toString("latin1", this.#offset, this.#offset + length);
      this.#skip(length);
      this.#partialLine = end > 0 ? "" : line;
      if (end > 0) return line.slice(0, line.endsWith("\r\n") ? -2 : -1);
    }
    return undefined;
  }

  async #line(): Promise<string> {
    for (;;) {
      const line = this.#bufferedLine();
      if (line !== undefined) return line;
      if (await this.isAtEnd()) throw unexpectedEnd();
    }
  }

  async #fields(): Promise<Field[]> {
    const lines: string[] = [];
    for (;;) {
      const line = this.#bufferedLine() ?? (await this.#line());
      if (line === "") return lines.map(parseField);
      if (!/^[ \t]/.test(line)) lines.push(line);
      else if (lines.length > 0) lines[lines.length - 1] += ` ${trim(line)}`;
      else throw new Malformed(`malformed MIME header initial line: ${quote(line)}`);
    }
  }

  async #chunkSize(): Promise<number> {
    this.#lineBudget = MAX_CHUNK_LINE;
    const [, size] = /^([\da-f]{1,16})(;|[ \t]*$)/i.exec(await this.#line()) ?? [];
    if (size === undefined) throw new Malformed("invalid byte in chunk length");
    return Number.parseInt(size, 16);
  }
}

/** Reads from a stream of Node.js. */
export class StreamReader extends ResponseReader {
  readonly #socket: Duplex;

  constructor(socket: Duplex) {
    super(socket);
    this.#socket = socket;
    socket.on("data", this.push).on("error", this.fail);
    socket.on("end", this.end).on("close", this.end).resume();
  }

  /** Pauses the socket for another reader, and returns what has not been read. */
  release(): Buffer {
    this.#socket.pause().off("data", this.push).off("end", this.end).off("close", this.end);
    // An ended reader does not resume its source.
    this.end();
    return this.take(this.buffered);
  }
}
