// Sends one request in HTTP/1.1, on a connection of its pool.
import type { Socket } from "node:net";
import { isBun } from "../runtime/name.ts";
import { BunSocket } from "./bun-socket.ts";
import { type Destination, dial, dialProxy, isForwarded, proxyFields } from "./dial.ts";
import { DialQueue } from "./dial-queue.ts";
import { type Field, fieldOf, type Hop, IDLE_TIMEOUT } from "./request.ts";
import { formatHead } from "./request-writer.ts";
import {
  keepsAlive,
  type ResponseHead,
  type ResponseReader,
  StreamReader,
} from "./response-reader.ts";

const MAX_IDLE = 256;

/** A connection that was used before has ended without a byte of the response. */
export class StaleConnection extends Error {
  readonly code = "ECONNRESET";
}

/** A Response with any status and headers that Go accepts. */
export function responseOf(
  { status, statusText, fields }: Pick<ResponseHead, "status" | "statusText" | "fields">,
  body: BodyInit | null,
): Response {
  const headers = fields.filter(([name]) => !name.includes(" "));
  const isAllowed = status >= 200 && status < 600 && !(body && [204, 205, 304].includes(status));
  if (isAllowed) return new Response(body, { status, statusText, headers });
  const response = new Response(body, { status: status === 205 ? 200 : 500, statusText, headers });
  return Object.defineProperty(response, "status", { value: status });
}

function writeRequest(socket: Socket | BunSocket, hop: Hop, keepAlive: boolean): void {
  const { method, url, body, target = url.pathname + url.search } = hop;
  const fields: Field[] = [
    ["host", fieldOf(hop.fields, "host") ?? url.host],
    ...hop.fields.filter(([name]) => !/^(host|content-length|transfer-encoding)$/.test(name)),
  ];
  if (body !== undefined || /^(POST|PUT|PATCH)$/.test(method))
    fields.push(["content-length", `${Buffer.byteLength(body ?? "")}`]);
  if (!keepAlive && !/close/i.test(fieldOf(fields, "connection") ?? ""))
    fields.push(["connection", "close"]);
  const head = formatHead(method, target, fields);
  socket.write(Buffer.concat([head, typeof body === "object" ? body : Buffer.from(body ?? "")]));
}

/** Carries one request at a time. */
export class Connection {
  readonly socket: Socket | BunSocket;
  readonly reader: ResponseReader;
  #isUsed = false;

  constructor(socket: Socket | BunSocket) {
    this.socket = socket;
    this.reader = socket instanceof BunSocket ? socket.reader : new StreamReader(socket);
  }

  /** @param onIdle takes the connection after the response. Without it, the connection is closed. */
  async send(hop: Hop, onIdle?: (connection: Connection) => void): Promise<Response> {
    const { socket, reader } = this;
    const { signal } = hop;
    let isFinished = false;
    const finish = (isReusable: boolean): void => {
      if (isFinished) return;
      isFinished = true;
      signal?.removeEventListener("abort", abort);
      // A server can respond before it has read the request.
      if (onIdle && isReusable && reader.isQuiet && socket.writableLength === 0) onIdle(this);
      else socket.destroy();
    };
    const abort = (): void => {
      reader.fail(signal!.reason);
      finish(false);
    };
    signal?.addEventListener("abort", abort);
    try {
      signal?.throwIfAborted();
      writeRequest(socket, hop, onIdle !== undefined);
      await this.#firstByte(signal);
      const head = await reader.head();
      const length = hop.method === "HEAD" ? 0 : head.length;
      if (length === "chunked" || length > reader.buffered)
        return responseOf(head, streamOf(reader.body(length), signal, keepsAlive(head), finish));
      // A body that has arrived frees the connection even if it is never read.
      const body = length > 0 ? (reader.take(length) as Buffer<ArrayBuffer>) : null;
      finish(keepsAlive(head));
      return responseOf(head, body);
    } catch (error) {
      finish(false);
      throw error;
    }
  }

  async #firstByte(signal: Hop["signal"]): Promise<void> {
    const wasUsed = this.#isUsed;
    this.#isUsed = true;
    try {
      if (await this.reader.isAtEnd())
        throw Object.assign(new Error("EOF"), { code: "ECONNRESET" });
    } catch (cause) {
      throw wasUsed && !signal?.aborted ? new StaleConnection("EOF", { cause }) : cause;
    }
  }
}

function streamOf(
  chunks: AsyncGenerator<Buffer>,
  signal: Hop["signal"],
  isReusable: boolean,
  finish: (isReusable: boolean) => void,
): ReadableStream<Uint8Array> {
  const source: UnderlyingDefaultSource<Uint8Array> = {
    async pull(controller) {
      try {
        signal?.throwIfAborted();
        const { done, value } = await chunks.next();
        // A plain Uint8Array, whose `slice` copies.
        if (!done)
          return controller.enqueue(new Uint8Array(value.buffer, value.byteOffset, value.length));
        finish(isReusable);
        controller.close();
      } catch (error) {
        finish(false);
        throw error;
      }
    },
    cancel: () => finish(false),
  };
  return new ReadableStream(source, { highWaterMark: 0 });
}

function openSocket(destination: Destination, signal: Hop["signal"]): Promise<Socket | BunSocket> {
  const { url, proxy, unix } = destination;
  if (isForwarded(destination)) return dialProxy(destination, signal);
  const needsStream = !isBun || proxy || (unix && url.protocol === "https:");
  return needsStream ? dial(destination, signal) : BunSocket.dial(destination, signal);
}

export class SocketEngine {
  readonly #destination: Destination;
  /** With the timer that closes each, and the most recently used last. */
  readonly #idle: { connection: Connection; timer: ReturnType<typeof setTimeout> }[] = [];
  /** Requests that stay open have their own, so that a thousand new watches delay no other. */
  readonly #queues = { long: new DialQueue(), other: new DialQueue() };
  #keepsAlive: boolean;

  constructor(destination: Destination, keepAlive: boolean) {
    this.#destination = destination;
    this.#keepsAlive = keepAlive;
  }

  async send(hop: Hop): Promise<Response> {
    const queue = hop.duration === "long" ? this.#queues.long : this.#queues.other;
    const connection = this.#takeIdle() ?? (await queue.run(() => this.#open(hop), hop.signal));
    const onIdle = this.#keepsAlive ? this.#onIdle : undefined;
    if (!isForwarded(this.#destination)) return await connection.send(hop, onIdle);
    const target = hop.url.origin + hop.url.pathname + hop.url.search;
    const fields = [...hop.fields, ...proxyFields(this.#destination.proxy!)];
    return await connection.send({ ...hop, target, fields }, onIdle);
  }

  /** Keeps a verified socket for the next request. */
  adopt(socket: Socket): void {
    this.#onIdle(new Connection(socket));
  }

  close(): void {
    this.#keepsAlive = false;
    for (let idle = this.#takeIdle(); idle; idle = this.#takeIdle()) idle.socket.destroy();
  }

  async #open({ signal }: Hop): Promise<Connection> {
    // One may have become idle while the request was in the queue.
    return this.#takeIdle() ?? new Connection(await openSocket(this.#destination, signal));
  }

  #takeIdle(): Connection | undefined {
    for (let idle = this.#idle.pop(); idle; idle = this.#idle.pop()) {
      const { connection, timer } = idle;
      clearTimeout(timer);
      if (connection.reader.isQuiet) {
        connection.socket.ref();
        return connection;
      }
      connection.socket.destroy();
    }
    return undefined;
  }

  readonly #onIdle = (connection: Connection): void => {
    if (!this.#keepsAlive || this.#idle.length >= MAX_IDLE) return void connection.socket.destroy();
    // Timers of one length expire in the order of the list.
    const expire = (): void => void this.#idle.shift()?.connection.socket.destroy();
    connection.socket.unref();
    this.#idle.push({ connection, timer: setTimeout(expire, IDLE_TIMEOUT).unref() });
  };
}
