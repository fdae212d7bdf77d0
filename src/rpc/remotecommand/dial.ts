// Sends an HTTP/1.1 upgrade request, with or without TLS.
import type { Duplex } from "node:stream";
import type { ClientTlsOptions } from "../../platform/runtime/model/sockets.ts";
import { unlessAborted } from "../../platform/time/wait.ts";
import { tlsTrustOptions } from "../../platform/tls-trust.ts";
import type { TlsClientOptions } from "../model/types.ts";
import { NodeChannel } from "./node.ts";

export interface DialTarget {
  /** http: or https:, with the query of the request. */
  url: string | URL;
  tls?: TlsClientOptions;
  headers?: Record<string, string>;
  method?: "GET" | "POST";
  signal?: AbortSignal;
  /** The response timeout in milliseconds. Default 30,000. */
  timeout?: number;
  /** Opens the socket by another route, such as a proxy. It limits its own time. */
  connect?: ((tls: ClientTlsOptions | undefined) => Promise<Duplex>) | undefined;
  /**
   * Sends the request and returns its connection. By default, a new socket to the URL's host is
   * used.
   */
  request?(headers: readonly (readonly [string, string])[]): Duplex;
}

export interface UpgradeResponseHead {
  status: number;
  /** Names are lower-case. Repeated fields are joined by ", ". */
  headers: Record<string, string>;
  /** The head as received, including the empty line. */
  raw: Uint8Array;
}

/** The server responded with a status other than 101. */
export class UpgradeRefused extends Error {
  readonly status: number;
  readonly contentType: string;
  readonly body: Uint8Array;
  constructor(head: UpgradeResponseHead, body: Uint8Array) {
    super(
      `unable to upgrade connection: ${new TextDecoder().decode(body.subarray(0, 1000)).trim() || `HTTP ${head.status}`}`,
    );
    this.name = "UpgradeRefused";
    this.status = head.status;
    this.contentType = head.headers["content-type"] ?? "text/plain";
    this.body = body;
  }
}

const MAX_HEAD = 64 * 1024;
const MAX_BODY = 1024 * 1024;

/** Returns the upgraded connection. Throws UpgradeRefused or the socket's error. */
export async function dialUpgrade(
  target: DialTarget,
  headers: readonly (readonly [string, string])[],
): Promise<{ head: UpgradeResponseHead; channel: NodeChannel }> {
  const url = new URL(target.url);
  const socket = target.request ? target.request(headers) : await open(url, target);
  const abort = () =>
    socket.destroy(
      target.signal?.reason instanceof Error ? target.signal.reason : new Error("aborted"),
    );
  target.signal?.addEventListener("abort", abort, { once: true });
  const timer = setTimeout(
    () => socket.destroy(new Error(`no response from ${url.host}`)),
    target.timeout ?? 30_000,
  );
  try {
    if (!target.request) writeRequest(socket, url, target, headers);
    const { head, rest } = await readHead(socket);
    if (head.status === 101) return { head, channel: new NodeChannel(socket, rest) };
    const body = await readBody(socket, head, rest);
    socket.destroy();
    throw new UpgradeRefused(head, body);
  } catch (error) {
    socket.destroy();
    throw error;
  } finally {
    clearTimeout(timer);
    target.signal?.removeEventListener("abort", abort);
  }
}

function writeRequest(
  socket: Duplex,
  url: URL,
  target: DialTarget,
  headers: readonly (readonly [string, string])[],
): void {
  const lines = [
    `${target.method ?? "POST"} ${url.pathname}${url.search} HTTP/1.1`,
    `Host: ${url.host}`,
    "Connection: Upgrade",
  ];
  for (const [name, value] of [...headers, ...Object.entries(target.headers ?? {})]) {
    if (/[\r\n]/.test(name + value))
      throw new TypeError(`a line break in the header ${JSON.stringify(name)}`);
    lines.push(`${name}: ${value}`);
  }
  if (target.method !== "GET") lines.push("Content-Length: 0");
  socket.write(`${lines.join("\r\n")}\r\n\r\n`);
}

async function open(
  url: URL,
  { tls: options = {}, signal, timeout = 30_000, connect }: DialTarget,
): Promise<Duplex> {
  signal?.throwIfAborted();
  const { ca, cert, key, serverName, insecureSkipVerify } = options;
  const tls =
    url.protocol === "https:"
      ? { ...tlsTrustOptions(ca, insecureSkipVerify), cert, key, serverName }
      : undefined;
  if (connect) {
    const opening = connect(tls);
    return await unlessAborted(opening, signal).catch((error: unknown) => {
      opening.then((socket) => socket.destroy()).catch(() => undefined);
      throw error;
    });
  }
  const { connectUrl } = await import("../../platform/connect-url.ts");
  const expired = new AbortController();
  const timer = setTimeout(() => expired.abort(new Error(`no connection to ${url.host}`)), timeout);
  try {
    return await connectUrl(
      url,
      tls,
      AbortSignal.any([expired.signal, ...(signal ? [signal] : [])]),
    );
  } finally {
    clearTimeout(timer);
  }
}

/** Reads until `enough` returns true, and returns all bytes read. */
function read(
  socket: Duplex,
  before: Uint8Array,
  enough: (bytes: Buffer) => boolean,
): Promise<Buffer> {
  const { promise, resolve, reject } = Promise.withResolvers<Buffer>();
  let bytes = Buffer.from(before);
  if (enough(bytes)) return Promise.resolve(bytes);
  const data = (chunk: Uint8Array) => {
    bytes = Buffer.concat([bytes, chunk]);
    try {
      if (!enough(bytes)) return;
      // Pause at once: a chunk that is emitted before the listener is removed would be lost.
      socket.pause();
      resolve(bytes);
    } catch (error) {
      reject(error);
    }
  };
  const ended = () =>
    reject(Object.assign(new Error("the server closed the connection"), { bytes }));
  // A new listener does not resume a socket that the previous read paused.
  socket.on("data", data).on("error", reject).on("end", ended).on("close", ended).resume();
  return promise.finally(() =>
    socket.off("data", data).off("error", reject).off("end", ended).off("close", ended),
  );
}

async function readHead(socket: Duplex): Promise<{ head: UpgradeResponseHead; rest: Uint8Array }> {
  const bytes = await read(socket, new Uint8Array(0), (all) => {
    // The first output can arrive together with the header.
    if (all.subarray(0, MAX_HEAD).includes("\r\n\r\n")) return true;
    if (all.length > MAX_HEAD) throw new Error("the response header is too long");
    return false;
  });
  const end = bytes.indexOf("\r\n\r\n") + 4;
  const [first = "", ...lines] = bytes.toString("latin1", 0, end - 4).split("\r\n");
  const status = /^HTTP\/1\.[01] (\d{3})/.exec(first)?.[1];
  if (!status) throw new Error(`not an HTTP/1.1 response: ${JSON.stringify(first.slice(0, 100))}`);
  const headers: Record<string, string> = {};
  for (const line of lines) {
    const colon = line.indexOf(":");
    const name = line.slice(0, colon).trim().toLowerCase();
    const value = line.slice(colon + 1).trim();
    headers[name] = headers[name] === undefined ? value : `${headers[name]}, ${value}`;
  }
  return {
    head: { status: Number(status), headers, raw: bytes.subarray(0, end) },
    rest: bytes.subarray(end),
  };
}

/** Reads the body of an error response, even if it is truncated. */
async function readBody(
  socket: Duplex,
  head: UpgradeResponseHead,
  rest: Uint8Array,
): Promise<Uint8Array> {
  const chunked = head.headers["transfer-encoding"]?.includes("chunked");
  const length = Math.min(MAX_BODY, Number(head.headers["content-length"] ?? MAX_BODY));
  let body: Buffer;
  try {
    body = await read(socket, rest, (all) =>
      chunked
        ? all.includes("\r\n0\r\n\r\n") || all.indexOf("0\r\n\r\n") === 0
        : all.length >= length,
    );
  } catch (error) {
    // Without a length the end of the connection is the end of the body.
    body = (error as { bytes?: Buffer }).bytes ?? Buffer.alloc(0);
  }
  return chunked ? dechunk(body) : body.subarray(0, length);
}

function dechunk(bytes: Buffer): Uint8Array {
  const parts: Buffer[] = [];
  for (let at = 0; at < bytes.length; ) {
    const line = bytes.indexOf("\r\n", at);
    const size = line < 0 ? Number.NaN : Number.parseInt(bytes.toString("latin1", at, line), 16);
    if (!(size > 0)) break;
    parts.push(bytes.subarray(line + 2, line + 2 + size));
    at = line + 2 + size + 2;
  }
  return Buffer.concat(parts);
}
