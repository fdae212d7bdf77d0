// The client's side of exec and attach, over SPDY.
import type { SpdyStream } from "../spdy/connection.ts";
import { type DialTarget, dialUpgrade } from "./dial.ts";
import type { ExecConnection, StreamType } from "./exec-server.ts";
import { pingedSpdyClient } from "./pings.ts";
import {
  type ExecStreams,
  encodeSize,
  readStatus,
  type Status,
  spdyExecProtocols,
  type TerminalSize,
} from "./protocol.ts";

export interface RemoteCommand {
  readonly stdin: { write(data: Uint8Array): Promise<void> | undefined; end(): void } | undefined;
  readonly stdout: AsyncIterable<Uint8Array> | undefined;
  readonly stderr: AsyncIterable<Uint8Array> | undefined;
  resize(size: TerminalSize): void;
  /** The command's result: see exitCode. A lost connection is a failure. */
  readonly status: Promise<Status>;
  close(): void;
}

/** Runs the command that the URL names. Throws UpgradeRefused or the socket's error. */
export async function dialExec(target: DialTarget, streams: ExecStreams): Promise<RemoteCommand> {
  const connection = await dialExecConnection(target, streams);
  const { stdin, stdout, stderr, resize, error } = connection.streams;
  return {
    stdin,
    stdout: stdout?.readable,
    stderr: stderr?.readable,
    resize: (size) => void resize?.write(encodeSize(size)),
    status: readStatus(connection.protocol, error!.readable),
    close: connection.close,
  };
}

/** Like dialExec, but returns the raw streams. */
export async function dialExecConnection(
  target: DialTarget,
  requested: ExecStreams,
): Promise<ExecConnection> {
  const { head, channel } = await dialUpgrade(target, [
    ["Upgrade", "SPDY/3.1"],
    ...spdyExecProtocols.map((name) => ["X-Stream-Protocol-Version", name] as const),
  ]);
  const protocol = head.headers["x-stream-protocol-version"] ?? spdyExecProtocols.at(-1)!;
  const closed = Promise.withResolvers<void>();
  const connection = pingedSpdyClient(channel, () => closed.resolve());
  const hasResize = requested.tty && /^v[34]\./.test(protocol);
  const streams: Partial<Record<StreamType, SpdyStream>> = {};
  for (const type of ["error", "stdin", "stdout", "stderr", "resize"] as const) {
    if (type === "error" || (type === "resize" ? hasResize : requested[type]))
      streams[type] = connection.open({ streamtype: type });
  }
  try {
    await Promise.all(Object.values(streams).map((stream) => stream.accepted));
  } catch (error) {
    connection.destroy();
    throw error;
  }
  return { protocol, streams, closed: closed.promise, close: () => connection.close() };
}
