// A handler's response. Reply extends Response for Hono, but holds its payload separately, so that
// bytes reach the socket without a ReadableStream.

import { internalError, type Status, StatusError } from "../../api/status.ts";
import { Buffer } from "../../platform/buffer.ts";
import type { Upgrade } from "../../rpc/remotecommand/mod.ts";

/** Receives the chunks of a streamed response. */
export interface Sink {
  /** Resolves when more may be written. Never rejects: see `signal`. */
  write(chunk: Uint8Array | string): Promise<void> | void;
  /** Whether the reader cannot tell where chunks end, so that a watch event may span several. */
  readonly isByteStream?: boolean;
  /** Identifies the connection, if the chunks go to a socket. */
  readonly connection?: object | undefined;
  /** Sends the headers now, before there is anything to write. */
  flush(): void;
  /** Aborts when the client disconnects. Already aborted for a HEAD request. */
  readonly signal: AbortSignal;
  /**
   * Registers a callback for server shutdown, when streams should end. Returns a function that
   * unregisters it.
   */
  onShutdown(callback: () => void): () => void;
}

export type Payload =
  string | Uint8Array | readonly Uint8Array[] | ((sink: Sink) => Promise<void>) | undefined;

/** Pipes a body to a sink, and cancels it when the client disconnects. */
export async function pipeBody(body: ReadableStream<Uint8Array>, sink: Sink): Promise<void> {
  sink.flush();
  const reader = body.getReader();
  const cancel = () => void reader.cancel().catch(() => undefined);
  if (sink.signal.aborted) return cancel();
  sink.signal.addEventListener("abort", cancel);
  try {
    for (
      let part = await reader.read();
      !part.done && !sink.signal.aborted;
      part = await reader.read()
    )
      await sink.write(part.value);
  } finally {
    // The signal never aborts after a successful response. On Bun, leaving the listener attached
    // would leak the request.
    sink.signal.removeEventListener("abort", cancel);
  }
}

/** A list in compact JSON or protobuf, as the bytes that its entries have cached. */
export interface SplitList {
  readonly withoutItems: Uint8Array;
  readonly itemKind: { apiVersion: string; kind: string };
  /** The parts of each item. */
  readonly items: readonly (readonly Uint8Array[])[];
  /** Lets other lists share the items while these are being sent. */
  readonly source: object;
}

export const lengthOf = (parts: readonly Uint8Array[]): number =>
  parts.reduce((sum, part) => sum + part.length, 0);

export class Reply extends Response {
  readonly code: number;
  /** The response headers, with lowercase names. */
  readonly headerFields: Record<string, string | string[]>;
  readonly payload: Payload;
  /** A streamed payload is sent with gzip to clients that accept it. */
  isCompressible = false;
  /** Set for a list, so that gRPC can send its items without joining the payload. */
  splitList?: () => SplitList;

  constructor(code: number, fields: Record<string, string | string[]>, payload?: Payload) {
    // Reading the options is a measurable part of a get, and 200 is the default. The Fetch API does
    // not allow 101.
    super(null, code === 200 || code === 101 ? undefined : { status: code });
    this.code = code;
    this.headerFields = fields;
    this.payload = payload;
  }
}

export const statusCodeOf = (response: Response): number =>
  response instanceof Reply ? response.code : response.status;

export const textReply = (code: number, body: string): Reply =>
  new Reply(
    code,
    {
      "content-type": "text/plain; charset=utf-8",
      "cache-control": "no-cache, private",
      "x-content-type-options": "nosniff",
    },
    body,
  );
export const jsonReply = (code: number, value: unknown): Reply =>
  new Reply(code, { "content-type": "application/json" }, JSON.stringify(value));

/**
 * A Reply's parsed JSON or text, for in-process callers. Throws a StatusError for an error
 * response.
 */
export function parseReplyBody(reply: Response): unknown {
  if (!(reply instanceof Reply) || typeof reply.payload === "function")
    throw new TypeError("a streamed response has no value");
  const { payload = "" } = reply;
  const body =
    typeof payload === "string"
      ? payload
      : Buffer.concat(payload instanceof Uint8Array ? [payload] : payload).toString();
  const isJson = String(reply.headerFields["content-type"] ?? "").startsWith("application/json");
  const value = isJson ? (JSON.parse(body) as unknown) : body;
  if (reply.code < 400) return value;
  if (isJson) throw new StatusError(value as Status);
  throw internalError(body);
}

/**
 * The reply to an accepted upgrade request. `session` writes the response to the socket, and
 * resolves when the connection ends.
 */
export class UpgradeReply extends Reply {
  readonly session: (upgrade: Upgrade) => Promise<void>;

  constructor(session: UpgradeReply["session"]) {
    super(101, {});
    this.session = session;
  }
}
