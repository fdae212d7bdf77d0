// The server's side of exec and attach, over WebSocket or SPDY.

import type { ByteStream } from "../model/bytes.ts";
import { SpdyConnection, type SpdyStream } from "../spdy/connection.ts";
import {
  acceptSpdy,
  acceptWebSocket,
  rejectUpgrade,
  type Upgrade,
  upgradeKind,
  websocketProtocol,
} from "./accept.ts";
import { WebSocketChannels } from "./channels.ts";
import {
  EXEC_V5,
  type ExecStreams,
  encodeStatus,
  STREAM_TIMEOUT,
  type Status,
  spdyExecProtocols,
  type TerminalSize,
  terminalSizes,
  websocketExecProtocols,
} from "./protocol.ts";

/** Where a command's output goes. */
export interface Sink {
  /** Returns a promise under backpressure. Await it before writing more. */
  write(data: Uint8Array): Promise<void> | undefined;
  end(): void;
}

/** A client that runs a command, or attaches to one. */
export interface ExecSession {
  readonly protocol: string;
  /** Ends when the client half-closes or disconnects. */
  readonly stdin: AsyncIterable<Uint8Array> | undefined;
  readonly stdout: Sink | undefined;
  readonly stderr: Sink | undefined;
  /** Terminal resize events from the client. The iteration ends when the client disconnects. */
  readonly resize: AsyncIterable<TerminalSize> | undefined;
  /** Aborts if the client disconnects before finish(). */
  readonly signal: AbortSignal;
  /**
   * Sends the result (see exitStatus and failureStatus) after all output, and closes the
   * connection.
   */
  finish(status: Status): void;
}

/** A command's streams by type, over either SPDY or WebSocket. */
export interface ExecConnection {
  readonly protocol: string;
  readonly streams: Partial<Record<StreamType, ByteStream>>;
  /** Resolves when the peer has disconnected. */
  readonly closed: Promise<void>;
  /** Closes the connection after flushing it. */
  close(): void;
}

export type StreamType = "stdin" | "stdout" | "stderr" | "error" | "resize";
const channelTypes: readonly StreamType[] = ["stdin", "stdout", "stderr", "error", "resize"];

/** Accepts an exec or attach upgrade. Returns undefined if it responded with an error instead. */
export async function acceptExec(
  upgrade: Upgrade,
  streams: ExecStreams,
): Promise<ExecSession | undefined> {
  const connection = await acceptExecConnection(upgrade, streams);
  return connection && session(connection);
}

/** Like acceptExec, but returns the raw streams. */
export async function acceptExecConnection(
  upgrade: Upgrade,
  streams: ExecStreams,
): Promise<ExecConnection | undefined> {
  if (!streams.stdin && !streams.stdout && !streams.stderr) {
    rejectUpgrade(upgrade, 400, "you must specify at least 1 of stdin, stdout, stderr");
    return undefined;
  }
  const kind = upgradeKind(upgrade);
  if (kind === "websocket") return overWebSocket(upgrade, streams);
  if (kind === "spdy") return overSpdy(upgrade, streams);
  rejectUpgrade(upgrade, 400, "Upgrade request required");
  return undefined;
}

function overWebSocket(upgrade: Upgrade, requested: ExecStreams): ExecConnection | undefined {
  // Upstream prefers v5, regardless of the client's order.
  const protocol =
    websocketProtocol(upgrade, [EXEC_V5]) ?? websocketProtocol(upgrade, websocketExecProtocols);
  if (protocol === undefined) {
    rejectUpgrade(
      upgrade,
      403,
      `unable to upgrade: the server accepts ${websocketExecProtocols.filter(Boolean).join(", ")}`,
    );
    return undefined;
  }
  const socket = acceptWebSocket(upgrade, protocol);
  if (!socket) return undefined;
  const { promise: closed, resolve } = Promise.withResolvers<void>();
  const channels = new WebSocketChannels(socket, protocol, [0, 1, 2, 3, 4], () => resolve());
  const types = channelTypes.filter(
    (type) => type === "error" || (type === "resize" ? requested.tty : requested[type]),
  );
  const streams = Object.fromEntries(
    types.map((type) => [type, channels.get(channelTypes.indexOf(type))!]),
  );
  // Input that nobody reads would fill the buffer and stall the other channels.
  for (const [number, type] of channelTypes.entries())
    if (!streams[type] || (type !== "stdin" && type !== "resize")) channels.ignoreInput(number);
  // An empty message confirms the connection to the client before there is output.
  (streams.stdout ?? streams.stderr ?? streams.error!).write(new Uint8Array(0));
  return { protocol, streams, closed, close: () => channels.close() };
}

async function overSpdy(
  upgrade: Upgrade,
  requested: ExecStreams,
): Promise<ExecConnection | undefined> {
  const accepted = acceptSpdy(upgrade, spdyExecProtocols);
  if (!accepted) return undefined;
  const { protocol, channel } = accepted;
  const hasResize = requested.tty && /^v[34]\./.test(protocol);
  const expected = new Set(
    channelTypes.filter(
      (type) => type === "error" || (type === "resize" ? hasResize : requested[type]),
    ),
  );
  const opened = new Set<StreamType>();
  const streams: ExecConnection["streams"] = {};
  // Upstream only counts the streams, and clients rely on that: some request a TTY, but then open
  // stderr in place of the resize stream.
  const isComplete = (): boolean =>
    opened.size >= expected.size &&
    opened.has("error") &&
    (opened.has("stdout") || !requested.stdout);
  const complete = Promise.withResolvers<void>();
  const closed = Promise.withResolvers<void>();
  const connection = new SpdyConnection("server", channel, {
    stream(stream: SpdyStream) {
      const type = stream.headers.streamtype as StreamType;
      if (!channelTypes.includes(type) || opened.has(type)) return stream.reset();
      opened.add(type);
      stream.accept();
      if (expected.has(type)) streams[type] = stream;
      else discard(stream);
      if (isComplete()) complete.resolve();
    },
    closed() {
      complete.reject(new Error("the client has gone"));
      closed.resolve();
    },
  });
  const timer = setTimeout(
    () => complete.reject(new Error("timed out waiting for client to create streams")),
    STREAM_TIMEOUT,
  );
  try {
    await complete.promise;
  } catch {
    // Without the streams, the error cannot be reported to the client.
    connection.destroy();
    return undefined;
  } finally {
    clearTimeout(timer);
  }
  return { protocol, streams, closed: closed.promise, close: () => connection.close() };
}

/** Ends a stream that the request did not ask for, and drops its input. */
function discard(stream: ByteStream): void {
  stream.end();
  void stream.readable[Symbol.asyncIterator]().return?.();
}

/** Treats a reset as EOF. The session's signal reports the disconnect. */
async function* ignoringErrors<T>(readable: AsyncIterable<T>): AsyncGenerator<T> {
  const iterator = readable[Symbol.asyncIterator]();
  const next = () =>
    iterator.next().catch((): IteratorResult<T> => ({ value: undefined, done: true }));
  try {
    for (let item = await next(); !item.done; item = await next()) yield item.value;
  } finally {
    await iterator.return?.();
  }
}

function session({ protocol, streams, closed, close }: ExecConnection): ExecSession {
  const disconnected = new AbortController();
  let finished = false;
  closed.then(() => {
    if (!finished) disconnected.abort(new Error("the client has gone"));
  });
  return {
    protocol,
    stdin: streams.stdin && ignoringErrors(streams.stdin.readable),
    stdout: streams.stdout,
    stderr: streams.stderr,
    resize: streams.resize && ignoringErrors(terminalSizes(streams.resize.readable)),
    signal: disconnected.signal,
    finish(status) {
      if (finished) return;
      finished = true;
      streams.stdout?.end();
      streams.stderr?.end();
      const text = encodeStatus(protocol, status);
      if (text.length > 0) streams.error?.write(text);
      streams.error?.end();
      close();
    },
  };
}
