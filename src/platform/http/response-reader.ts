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

export class ResponseReader {
  readonly #socket: Duplex;
  readonly #chunks: Buffer[] = [];
  #buffered = 0;
  #isEnded = false;
  #error: { reason: unknown } | undefined;
  #wake: (() => void) | undefined;
  /** The bytes that may still be read as lines. */
  #lineBudget = 0;

  constructor(socket: Duplex) {
    this.#socket = socket;
    socket.on("data", this.#onData).on("error", this.fail);
    socket.on("end", this.#onEnd).on("close", this.#onEnd).resume();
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

  /** Pauses the socket for another reader, and returns what has not been read. */
  release(): Buffer {
    this.#socket.pause().off("data", this.#onData).off("end", this.#onEnd);
    this.#socket.off("close", this.#onEnd);
    return Buffer.concat(this.#chunks.splice(0));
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

  readonly #onData = (chunk: Buffer): void => {
    if (chunk.length === 0) return;
    this.#chunks.push(chunk);
    this.#buffered += chunk.length;
    if (this.#buffered > MAX_BUFFERED) this.#socket.pause();
    this.#wake?.();
  };

  readonly #onEnd = (): void => {
    this.#isEnded = true;
    this.#wake?.();
  };

  #take(limit: number): Buffer {
    const chunk = this.#chunks[0]!;
    const bytes = chunk.subarray(0, limit);
    if (bytes.length < chunk.length) this.#chunks[0] = chunk.subarray(limit);
    else this.#chunks.shift();
    this.#buffered -= bytes.length;
    if (this.#buffered === 0 && this.#socket.isPaused()) this.#socket.resume();
    return bytes;
  }

  /** A line without its LF or CRLF. */
  async #line(): Promise<string> {
    for (let line = ""; ;) {
      if (this.#buffered === 0 && (await this.isAtEnd())) throw unexpectedEnd();
      const end = this.#chunks[0]!.indexOf(NEWLINE) + 1;
      const part = this.#take(end || this.#buffered);
      this.#lineBudget -= part.length;
      if (this.#lineBudget < 0) throw new Malformed("header line too long");
      line += part.toString("latin1");
      if (end > 0) return line.slice(0, line.endsWith("\r\n") ? -2 : -1);
    }
  }

  async #fields(): Promise<Field[]> {
    const lines: string[] = [];
    for (let line = await this.#line(); line !== ""; line = await this.#line()) {
      if (!/^[ \t]/.test(line)) lines.push(line);
      else if (lines.length > 0) lines[lines.length - 1] += ` ${trim(line)}`;
      else throw new Malformed(`malformed MIME header initial line: ${quote(line)}`);
    }
    return lines.map(parseField);
  }

  async #chunkSize(): Promise<number> {
    this.#lineBudget = MAX_CHUNK_LINE;
    const [, size] = /^([\da-f]{1,16})(;|[ \t]*$)/i.exec(await this.#line()) ?? [];
    if (size === undefined) throw new Malformed("invalid byte in chunk length");
    return Number.parseInt(size, 16);
  }
}
