// The client's side of exec and port-forward over WebSocket (KEP-4006). Many proxies upgrade
// nothing else. As in kubectl, SPDY is the fallback, for older servers.
import { randomBytes } from "node:crypto";
import type { ByteChannel } from "../model/bytes.ts";
import { WebSocketConnection } from "../websocket/connection.ts";
import { CLOSE_CHANNEL, WebSocketChannels } from "./channels.ts";
import { type DialTarget, dialUpgrade, UpgradeRefused } from "./dial.ts";
import { dialExec, type RemoteCommand } from "./exec-client.ts";
import { PingedChannel } from "./pings.ts";
import { dialPortForward, forwardOver, type PortForward } from "./portforward-client.ts";
import {
  EXEC_V5,
  type ExecStreams,
  encodeSize,
  PORT_FORWARD_TUNNEL,
  readStatus,
} from "./protocol.ts";
import { TunnelChannel } from "./tunnel.ts";

const Channel = { STDIN: 0, STDOUT: 1, STDERR: 2, ERROR: 3, RESIZE: 4 } as const;

async function dialWebSocket(target: DialTarget, protocol: string): Promise<ByteChannel> {
  const { head, channel } = await dialUpgrade({ ...target, method: "GET" }, [
    ["Upgrade", "websocket"],
    ["Sec-WebSocket-Version", "13"],
    ["Sec-WebSocket-Key", randomBytes(16).toString("base64")],
    ["Sec-WebSocket-Protocol", protocol],
  ]);
  if (head.headers["sec-websocket-protocol"] === protocol) return channel;
  channel.destroy();
  throw new Error(`the server accepted the WebSocket without the protocol ${protocol}`);
}

async function execOverWebSocket(target: DialTarget, streams: ExecStreams): Promise<RemoteCommand> {
  const channel = new PingedChannel(await dialWebSocket(target, EXEC_V5));
  const socket = new WebSocketConnection("client", channel);
  channel.ping = () => socket.ping();
  const numbers = [
    ...(streams.stdout ? [Channel.STDOUT] : []),
    ...(streams.stderr ? [Channel.STDERR] : []),
    Channel.ERROR,
  ];
  const channels = new WebSocketChannels(socket, EXEC_V5, numbers, () => {});
  let hasStatus = false;
  // The status follows all output, so how the connection ends after it does not matter.
  async function* read(number: number): AsyncGenerator<Uint8Array> {
    try {
      for await (const chunk of channels.get(number)!.readable) {
        hasStatus ||= number === Channel.ERROR;
        yield chunk;
      }
    } catch (error) {
      if (number !== Channel.ERROR) await status;
      if (!hasStatus) throw error;
    }
  }
  const status = readStatus(EXEC_V5, read(Channel.ERROR));
  const stdin: RemoteCommand["stdin"] = {
    write: (data) => channels.send(Channel.STDIN, data),
    end: () => void channels.send(CLOSE_CHANNEL, Uint8Array.of(Channel.STDIN)),
  };
  return {
    stdin: streams.stdin ? stdin : undefined,
    stdout: streams.stdout ? read(Channel.STDOUT) : undefined,
    stderr: streams.stderr ? read(Channel.STDERR) : undefined,
    resize: (size) => void channels.send(Channel.RESIZE, encodeSize(size)),
    status,
    close() {
      // Readers must not wait for a silent server's Close frame.
      socket.close();
      socket.destroy();
    },
  };
}

async function forwardOverWebSocket(target: DialTarget): Promise<PortForward> {
  const channel = await dialWebSocket(target, PORT_FORWARD_TUNNEL);
  return forwardOver(new TunnelChannel(new WebSocketConnection("client", channel)));
}

async function withFallback<T>(webSocket: Promise<T>, dialSpdy: () => Promise<T>): Promise<T> {
  try {
    return await webSocket;
  } catch (first) {
    if (!(first instanceof UpgradeRefused)) throw first;
    return await dialSpdy().catch((second: unknown) => {
      // After a proxy has dropped SPDY's headers, only the first error has the reason.
      const isUninformative =
        second instanceof UpgradeRefused &&
        (!second.contentType.includes("json") || /Upgrade request required/.test(second.message));
      throw isUninformative && first.contentType.includes("json") ? first : second;
    });
  }
}

/** Like `dialExec`, for any route to an API server. */
export const openExec = (target: DialTarget, streams: ExecStreams): Promise<RemoteCommand> =>
  withFallback(execOverWebSocket(target, streams), () => dialExec(target, streams));

/** Like `dialPortForward`, for any route to an API server. */
export const openPortForward = (target: DialTarget): Promise<PortForward> =>
  withFallback(forwardOverWebSocket(target), () => dialPortForward(target));
