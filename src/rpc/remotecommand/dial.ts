// Sends an HTTP/1.1 upgrade request, with or without TLS.
import type { Duplex } from "node:stream";
import { Buffer } from "../../platform/buffer.ts";
import { HttpClient } from "../../platform/http/client.ts";
import type { Field } from "../../platform/http/request.ts";
import { canonicalName, encodeFields, formatHead } from "../../platform/http/request-writer.ts";
import {
  type ResponseHead,
  type ResponseReader,
  StreamReader,
} from "../../platform/http/response-reader.ts";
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
  connect?(tls: TlsClientOptions, signal?: AbortSignal): Promise<Duplex>;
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
  /** The whole head, including the empty line. */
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

const MAX_BODY = 1024 * 1024;

/** Returns the upgraded connection. Throws UpgradeRefused or the socket's error. */
export async function dialUpgrade(
  target: DialTarget,
  headers: readonly (readonly [string, string])[],
): Promise<{ head: UpgradeResponseHead; channel: NodeChannel }> {
  const url = new URL(target.url);
  const socket = target.request ? target.request(headers) : await open(url, target);
  const reader = new StreamReader(socket);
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
    if (await reader.isAtEnd()) throw new Error("the server closed the connection");
    const received = await reader.head();
    const head = summaryOf(received);
    if (head.status === 101) return { head, channel: new NodeChannel(socket, reader.release()) };
    const body = await readBody(reader, received);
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
  const { method = "POST" } = target;
  const fields = [...headers, ...Object.entries(target.headers ?? {})].map(
    ([name, value]): Field => [name, value],
  );
  fields.unshift(["host", url.host], ["connection", "Upgrade"]);
  if (method !== "GET") fields.push(["content-length", "0"]);
  socket.write(formatHead(method, url.pathname + url.search, encodeFields(fields)));
}

function open(url: URL, { tls = {}, signal, connect }: DialTarget): Promise<Duplex> {
  if (connect) return connect(tls, signal);
  const rejectUnauthorized = !tls.insecureSkipVerify;
  return new HttpClient().connect(url, { ...tls, rejectUnauthorized }, signal);
}

function summaryOf({ version, status, statusText, fields }: ResponseHead): UpgradeResponseHead {
  const headers: Record<string, string> = {};
  for (const [name, value] of fields)
    headers[name] = headers[name] === undefined ? value : `${headers[name]}, ${value}`;
  const lines = fields.map(([name, value]) => `${canonicalName(name)}: ${value}\r\n`);
  const raw = Buffer.from(`${version} ${status} ${statusText}\r\n${lines.join("")}\r\n`, "latin1");
  return { status, headers, raw };
}

/** Reads the body of an error response, even if it is truncated. */
async function readBody(reader: ResponseReader, { length }: ResponseHead): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  let size = 0;
  try {
    for await (const part of reader.body(length)) {
      parts.push(part);
      size += part.length;
      if (size >= MAX_BODY) break;
    }
  } catch {
    // The status says more than the error.
  }
  return Buffer.concat(parts);
}
