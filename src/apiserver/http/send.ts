// Writes responses, with gzip for large ones and backpressure for streams.

import { Buffer } from "../../platform/buffer.ts";
import { nextTurn, sleep } from "../../platform/time/timers.ts";
import type { Exchange } from "../../rpc/model/exchange.ts";
import { ErrorCode } from "../../rpc/model/http2-errors.ts";
import { gzipBody, writeGzipped } from "./gzip-sink.ts";
import type { Incoming } from "./incoming.ts";
import { ListPacer } from "./list-pacer.ts";
import { lengthOf, type Payload, pipeBody, Reply, type Sink } from "./reply.ts";

/** Upstream's minimum size for compression. */
const GZIP_THRESHOLD = 128 * 1024;
/** Larger responses wait for the send buffer to drain. */
const CHUNK_BYTES = 64 * 1024;
/**
 * A long list is compressed in chunks of this many bytes. Each costs an event loop turn, so a very
 * long list uses larger chunks.
 */
const GZIP_CHUNK_BYTES = 512 * 1024;
const MAX_GZIP_CHUNKS = 64;
/** The server counts as busy if an event loop turn takes this many milliseconds. */
const BUSY_TURN = 1;
/** A list that gives way to short requests sends this many bytes between two rests. */
const PACED_BYTES = 256 * 1024;

const pacer = new ListPacer();

/** Registers a shutdown callback. Returns a function that unregisters it. */
export type OnShutdown = Sink["onShutdown"];

/**
 * Sends a response. Resolves when it is sent or the client disconnects, and rethrows a stream
 * writer's error.
 */
export function send(
  exchange: Exchange,
  request: Incoming,
  response: Response,
  onShutdown: OnShutdown,
): Promise<void> | void {
  if (!(response instanceof Reply)) return sendResponse(exchange, request, response, onShutdown);
  const { payload } = response;
  const head = [":status", String(response.code), ...request.state.responseHeaders];
  for (const name in response.headerFields) append(head, name, response.headerFields[name]!);
  // A response depends on the user, so no shared cache may keep it unless its handler says so.
  if (response.headerFields["cache-control"] === undefined)
    head.push("cache-control", "no-cache, private");
  if (typeof payload === "function") {
    if (!response.isCompressible || !acceptsGzip(request))
      return stream(exchange, request, head, payload, onShutdown);
    return streamGzipped(exchange, request, head, payload, onShutdown);
  }
  if (request.bodyReader.disconnected) return;
  if (Array.isArray(payload)) {
    const parts = payload as readonly Uint8Array[];
    const length = lengthOf(parts);
    if (parts.length === 2 && length <= CHUNK_BYTES)
      return sendPair(exchange, request, head, parts[0]!, parts[1]!);
    if (length > CHUNK_BYTES && !acceptsGzip(request))
      return sendChunked(exchange, request, head, parts, length);
    if (length > GZIP_CHUNK_BYTES)
      return streamGzipped(
        exchange,
        request,
        head,
        (sink) => writeChunks(parts, length, sink),
        onShutdown,
      );
  }
  const whole = bytesOf(payload);
  const isEncoded = response.headerFields["content-encoding"] !== undefined;
  if (whole.length >= GZIP_THRESHOLD && !isEncoded && acceptsGzip(request))
    return sendGzipped(exchange, request, head, whole);
  return finish(exchange, request, head, whole);
}

/** As upstream, "gzip" with a q-value does not match. */
const acceptsGzip = (request: Incoming) =>
  (request.header("accept-encoding") ?? "")
    .split(",")
    .some((coding) => coding.trim().toLowerCase() === "gzip");

async function sendGzipped(
  exchange: Exchange,
  request: Incoming,
  head: string[],
  whole: Uint8Array,
): Promise<void> {
  const bytes = await gzipBody(whole);
  head.push("content-encoding", "gzip", "vary", "accept-encoding");
  await finish(exchange, request, head, bytes);
}

function finish(
  exchange: Exchange,
  request: Incoming,
  head: string[],
  body: Uint8Array,
): Promise<void> | void {
  head.push("content-length", String(body.length), "date", date());
  const empty = body.length === 0 || request.method === "HEAD";
  request.headersSent = true;
  exchange.sendHeaders(head, empty);
  if (empty) return;
  request.bytesSent = body.length;
  if (body.length <= CHUNK_BYTES) {
    pacer.recordShortResponse();
    exchange.sendData(body, true);
  } else if (exchange.sendData(body)) exchange.end();
  else return request.bodyReader.drained().then(() => exchange.end());
}

/**
 * Sends a small object and its final newline. Joining them would allocate a buffer, which is a
 * measurable part of a get.
 */
function sendPair(
  exchange: Exchange,
  request: Incoming,
  head: string[],
  first: Uint8Array,
  last: Uint8Array,
): void {
  const length = first.length + last.length;
  const isHead = request.method === "HEAD";
  head.push("content-length", String(length), "date", date());
  request.headersSent = true;
  exchange.sendHeaders(head, isHead);
  if (isHead) return;
  request.bytesSent = length;
  pacer.recordShortResponse();
  exchange.sendData(first);
  exchange.sendData(last, true);
}

/** Sends a long list in chunks with backpressure, which avoids a second copy in memory. */
async function sendChunked(
  exchange: Exchange,
  request: Incoming,
  head: string[],
  parts: readonly Uint8Array[],
  length: number,
): Promise<void> {
  head.push("content-length", String(length), "date", date());
  request.headersSent = true;
  exchange.sendHeaders(head, request.method === "HEAD");
  if (request.method === "HEAD") return;
  request.bytesSent = length;
  let isBusy = false;
  let sinceRest = 0;
  for (const chunk of chunksOf(parts, CHUNK_BYTES)) {
    const hasRoom = exchange.sendData(chunk);
    sinceRest += chunk.length;
    // One chunk per event loop turn keeps small requests fast. On a busy server that would starve
    // the list, so fill the buffer.
    if (hasRoom && isBusy && !request.bodyReader.disconnected) continue;
    const paused = performance.now();
    await (hasRoom ? nextTurn() : request.bodyReader.drained());
    isBusy = performance.now() - paused >= BUSY_TURN;
    if (sinceRest >= PACED_BYTES) {
      sinceRest = 0;
      const rest = pacer.restAfter(0);
      if (rest > 0) await sleep(rest);
    }
    if (request.bodyReader.disconnected) return;
  }
  exchange.end();
}

/** Writes a long list in chunks for gzip, which runs in other threads. */
async function writeChunks(
  parts: readonly Uint8Array[],
  length: number,
  sink: Sink,
): Promise<void> {
  for (const chunk of chunksOf(
    parts,
    Math.max(GZIP_CHUNK_BYTES, Math.ceil(length / MAX_GZIP_CHUNKS)),
  )) {
    if (sink.signal.aborted) return;
    const started = performance.now();
    await sink.write(chunk);
    const rest = pacer.restAfter(performance.now() - started);
    if (rest > 0) await sleep(rest);
  }
}

/**
 * Joins parts into chunks of at most `maxBytes` bytes, unless a part is larger. A chunk is valid
 * only until the next is taken.
 */
function* chunksOf(parts: readonly Uint8Array[], maxBytes: number): Generator<Uint8Array> {
  // The buffer is reused, because allocating one per chunk triggers repeated full garbage
  // collections.
  const chunk = new Uint8Array(maxBytes);
  let size = 0;
  for (let i = 0; i < parts.length; i++) {
    const part = parts[i]!;
    const isLarge = part.length > maxBytes;
    if (!isLarge) chunk.set(part, size);
    size += part.length;
    if (i + 1 < parts.length && size + parts[i + 1]!.length <= maxBytes) continue;
    yield isLarge ? part : chunk.subarray(0, size);
    size = 0;
  }
}

export function bytesOf(payload: Exclude<Payload, (...args: never[]) => unknown>): Uint8Array {
  if (payload === undefined) return noBytes;
  if (typeof payload === "string") return Buffer.from(payload);
  if (payload instanceof Uint8Array) return payload;
  return payload.length === 1 ? payload[0]! : Buffer.concat(payload as Uint8Array[]);
}

async function stream(
  exchange: Exchange,
  request: Incoming,
  head: string[],
  write: (sink: Sink) => Promise<void>,
  onShutdown: OnShutdown,
): Promise<void> {
  head.push("date", date());
  const headOnly = request.method === "HEAD";
  const begin = () => {
    if (request.headersSent) return;
    request.headersSent = true;
    exchange.sendHeaders(head, headOnly);
  };
  const { bodyReader } = request;
  // The writer is always called, so that it releases its source.
  await write({
    signal: headOnly ? AbortSignal.abort() : bodyReader.signal,
    isByteStream: true,
    connection: request.connection,
    flush: begin,
    onShutdown,
    write(chunk) {
      if (bodyReader.disconnected || headOnly) return;
      begin();
      const bytes = typeof chunk === "string" ? Buffer.from(chunk) : chunk;
      request.bytesSent += bytes.length;
      return exchange.sendData(bytes) ? undefined : bodyReader.drained();
    },
  });
  begin();
  exchange.end();
}

const streamGzipped: typeof stream = (exchange, request, head, write, onShutdown) => {
  head.push("content-encoding", "gzip", "vary", "accept-encoding");
  return stream(exchange, request, head, (sink) => writeGzipped(write, sink), onShutdown);
};

/** Sends a standard Response, from Hono or from a fetch. */
async function sendResponse(
  exchange: Exchange,
  request: Incoming,
  response: Response,
  onShutdown: OnShutdown,
): Promise<void> {
  const head = [":status", String(response.status), ...request.state.responseHeaders];
  for (const [name, value] of response.headers) if (!hopByHop.has(name)) append(head, name, value);
  const { body } = response;
  if (body) return stream(exchange, request, head, (sink) => pipeBody(body, sink), onShutdown);
  head.push("date", date());
  request.headersSent = true;
  exchange.sendHeaders(head, true);
}

/** Resets a response that has started, or else sends 500. */
export function abortResponse(exchange: Exchange, request: Incoming): void {
  if (request.headersSent) exchange.reset(ErrorCode.INTERNAL_ERROR);
  else exchange.sendHeaders([":status", "500", "content-length", "0", "date", date()], true);
}
const noBytes = new Uint8Array(0);
const PLAIN = /^[\x20-\x7e]*$/;
const CONTROL = /\p{Cc}/gu;

function append(head: string[], name: string, value: string | readonly string[]): void {
  if (typeof value !== "string") for (const one of value) append(head, name, one);
  // Header values are byte strings: encode as UTF-8, and replace control characters to prevent
  // header injection.
  else
    head.push(
      name,
      PLAIN.test(value) ? value : Buffer.from(value.replace(CONTROL, " ")).toString("latin1"),
    );
}

let cachedSecond = 0;
let cachedDate = "";

/** The current value of the Date header. */
function date(): string {
  const now = Math.floor(Date.now() / 1000);
  if (now !== cachedSecond) {
    cachedSecond = now;
    cachedDate = new Date(now * 1000).toUTCString();
  }
  return cachedDate;
}

/** Hop-by-hop headers (RFC 9110, 7.6.1), and the length and encoding, which fetch has consumed. */
const hopByHop = new Set([
  "connection",
  "keep-alive",
  "transfer-encoding",
  "upgrade",
  "proxy-connection",
  "te",
  "trailer",
  "content-length",
  "content-encoding",
  "date",
]);
