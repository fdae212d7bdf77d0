// A GET in HTTP/1.1 on a connection of its own. It accepts the responses that Go's net/http does,
// which include those of shell scripts, and fails with Go's messages. The parsers of node:http and
// src/rpc/http1 are stricter.
import { connect, isIP, type Socket } from "node:net";
import { lookup } from "../../platform/runtime/lookup.ts";
import { INVALID_VALUE, NAME } from "../../rpc/http1/syntax.ts";

export interface ProbeRequest {
  tls: boolean;
  host: string;
  port: number;
  /** The host and port to name without a Host header. */
  authority: string;
  path: string;
  headers: Readonly<Record<string, string | string[]>>;
  signal: AbortSignal | undefined;
}

/** Disposal closes the connection. */
export interface ProbeResponse extends Disposable {
  status: number;
  location: string | undefined;
  body: AsyncIterable<Buffer>;
}

/** Bytes of a response that are read as lines (Go's MaxResponseHeaderBytes). */
const MAX_HEAD = 10 << 20;
const NEWLINE = 0x0a;

const quote = (text: string): string => JSON.stringify(text.slice(0, 200));
const trim = (text: string): string => text.replace(/^[ \t]+|(?<![ \t])[ \t]+$/g, "");
const unexpectedEnd = (): Error => new Error("unexpected EOF");

/** Reads lines and bytes from a connection. */
class Input {
  readonly #chunks: AsyncIterator<Buffer>;
  #rest: Buffer = Buffer.alloc(0);
  #lineBudget = MAX_HEAD;

  constructor(socket: Socket) {
    this.#chunks = socket[Symbol.asyncIterator]();
  }

  async isAtEnd(): Promise<boolean> {
    while (this.#rest.length === 0) {
      const { done, value } = await this.#chunks.next();
      if (done) return true;
      this.#rest = value;
    }
    return false;
  }

  /** At least one byte, and at most `limit`. */
  async bytes(limit: number): Promise<Buffer> {
    if (await this.isAtEnd()) throw unexpectedEnd();
    const bytes = this.#rest.subarray(0, limit);
    this.#rest = this.#rest.subarray(bytes.length);
    return bytes;
  }

  /** A line without its LF or CRLF. */
  async line(): Promise<string> {
    for (let line = ""; ; ) {
      if (await this.isAtEnd()) throw unexpectedEnd();
      const end = this.#rest.indexOf(NEWLINE) + 1;
      const part = await this.bytes(end || this.#rest.length);
      this.#lineBudget -= part.length;
      if (this.#lineBudget < 0)
        throw new Error(`net/http: server response headers exceeded ${MAX_HEAD} bytes; aborted`);
      line += part.toString("latin1");
      if (end > 0) return line.slice(0, line.endsWith("\r\n") ? -2 : -1);
    }
  }
}

interface Head {
  /** Such as "HTTP/1.1". */
  version: string;
  status: number;
  /** By lowercase name. */
  fields: Map<string, string[]>;
}

async function readFields(input: Input): Promise<Head["fields"]> {
  const lines: string[] = [];
  for (let line = await input.line(); line !== ""; line = await input.line()) {
    if (!/^[ \t]/.test(line)) lines.push(line);
    else if (lines.length > 0) lines[lines.length - 1] += ` ${trim(line)}`;
    else throw new Error(`malformed MIME header initial line: ${quote(line)}`);
  }
  const fields: Head["fields"] = new Map();
  for (const line of lines) {
    const colon = line.indexOf(":");
    if (colon < 0) throw new Error(`malformed MIME header: missing colon: ${quote(line)}`);
    const name = line.slice(0, colon).toLowerCase();
    const value = trim(line.slice(colon + 1));
    // Go tolerates spaces in a name.
    if (!NAME.test(name.replaceAll(" ", "")) || INVALID_VALUE.test(value))
      throw new Error(`malformed MIME header line: ${quote(line)}`);
    if (!fields.has(name)) fields.set(name, []);
    fields.get(name)!.push(value);
  }
  return fields;
}

async function readHead(input: Input): Promise<Head> {
  const line = await input.line();
  const [, version, code = ""] = /^([^ ]*) +([^ ]*)/.exec(line) ?? [];
  if (version === undefined) throw new Error(`malformed HTTP response ${quote(line)}`);
  if (!/^[+\d]\d\d$/.test(code)) throw new Error(`malformed HTTP status code ${quote(code)}`);
  if (!/^HTTP\/\d\.\d$/.test(version)) throw new Error(`malformed HTTP version ${quote(version)}`);
  return { version, status: Number(code), fields: await readFields(input) };
}

/** The length of the body. It is infinite for a body that ends with the connection. */
function framingOf({ version, status, fields }: Head): number | "chunked" {
  const encodings = version > "HTTP/1.0" ? (fields.get("transfer-encoding") ?? []) : [];
  const [encoding] = encodings;
  if (encodings.length > 1) throw new Error("too many transfer encodings");
  if (encoding !== undefined && encoding.toLowerCase() !== "chunked")
    throw new Error(`unsupported transfer encoding: ${quote(encoding)}`);
  const [length, otherLength] = new Set(fields.get("content-length"));
  if (otherLength !== undefined)
    throw new Error("http: message cannot contain multiple Content-Length headers");
  if (length !== undefined && !/^\d+$/.test(length))
    throw new Error(`bad Content-Length ${quote(length)}`);
  if (status === 204 || status === 304) return 0;
  return encoding ? "chunked" : Number(length ?? Number.POSITIVE_INFINITY);
}

async function* readBytes(input: Input, length: number): AsyncGenerator<Buffer> {
  for (let left = length; left > 0; ) {
    if (left === Number.POSITIVE_INFINITY && (await input.isAtEnd())) return;
    const bytes = await input.bytes(left);
    left -= bytes.length;
    yield bytes;
  }
}

async function* readChunks(input: Input): AsyncGenerator<Buffer> {
  for (;;) {
    const [, size] = /^([\da-f]{1,16})(;|[ \t]*$)/i.exec(await input.line()) ?? [];
    if (size === undefined) throw new Error("invalid byte in chunk length");
    const length = Number.parseInt(size, 16);
    if (length === 0) break;
    yield* readBytes(input, length);
    if ((await input.line()) !== "") throw new Error("malformed chunked encoding");
  }
  await readFields(input);
}

async function readResponse(input: Input): Promise<Omit<ProbeResponse, typeof Symbol.dispose>> {
  if (await input.isAtEnd()) throw new Error("EOF");
  try {
    let head = await readHead(input);
    while (head.status >= 100 && head.status < 200 && head.status !== 101)
      head = await readHead(input);
    const framing = head.status === 101 ? 0 : framingOf(head);
    const body = framing === "chunked" ? readChunks(input) : readBytes(input, framing);
    return { status: head.status, location: head.fields.get("location")?.[0], body };
  } catch (error) {
    // An error of the socket has a code.
    if ((error as NodeJS.ErrnoException).code) throw error;
    const message = `net/http: HTTP/1.x transport connection broken: ${(error as Error).message}`;
    throw new Error(message, { cause: error });
  }
}

function formatRequest({ authority, path, headers }: ProbeRequest): string {
  const { Host = authority, ...others } = headers;
  const fields = { Host: [Host].flat()[0]!, Connection: "close", ...others };
  const lines = Object.entries(fields).flatMap(([name, values]) =>
    [values].flat().map((value) => {
      if (INVALID_VALUE.test(Buffer.from(value).toString("latin1")))
        throw new Error(`net/http: invalid header field value for ${quote(name)}`);
      return `${name}: ${trim(value)}\r\n`;
    }),
  );
  return `GET ${path} HTTP/1.1\r\n${lines.join("")}\r\n`;
}

function dial({ tls, host, port }: ProbeRequest): Socket {
  if (!tls) return connect({ host, port, lookup });
  const servername = isIP(host) ? undefined : host;
  const options = { host, port, lookup, servername, rejectUnauthorized: false };
  return process.getBuiltinModule("node:tls").connect(options);
}

/** Resolves once the response's head has arrived. The signal also ends its body. */
export async function http1Get(request: ProbeRequest): Promise<ProbeResponse> {
  const { signal } = request;
  signal?.throwIfAborted();
  const text = formatRequest(request);
  const socket = dial(request);
  const abort = (): void => {
    socket.destroy(Object.assign(new Error("aborted"), { code: "ETIMEDOUT" }));
  };
  const close = (): void => {
    signal?.removeEventListener("abort", abort);
    socket.destroy();
  };
  signal?.addEventListener("abort", abort);
  try {
    const response = readResponse(new Input(socket));
    socket.write(text);
    return { ...(await response), [Symbol.dispose]: close };
  } catch (error) {
    close();
    throw error;
  }
}
