// The server side of port-forward: SPDY with a stream pair per connection, SPDY tunneled through a
// WebSocket, or WebSocket channels.

import { errorMessage } from "../../platform/errors.ts";
import type { ByteChannel, ByteStream } from "../model/bytes.ts";
import { SpdyConnection, type SpdyStream } from "../spdy/connection.ts";
import {
  acceptSpdy,
  acceptWebSocket,
  queryOf,
  rejectUpgrade,
  type Upgrade,
  upgradeKind,
  websocketProtocol,
} from "./accept.ts";
import { WebSocketChannels } from "./channels.ts";
import {
  PORT_FORWARD_PROTOCOL,
  PORT_FORWARD_TUNNEL,
  portForwardChannelProtocols,
  STREAM_TIMEOUT,
} from "./protocol.ts";

/**
 * Forwards one connection to a pod's port until both directions end. A thrown error is reported to
 * the client.
 */
export type PortHandler = (port: number, stream: ByteStream) => Promise<void>;

/**
 * Accepts an upgrade and forwards until the client disconnects. Returns immediately if it responds
 * with an error.
 */
export async function acceptPortForward(upgrade: Upgrade, handle: PortHandler): Promise<void> {
  const kind = upgradeKind(upgrade);
  if (kind === "spdy") {
    const accepted = acceptSpdy(upgrade, [PORT_FORWARD_PROTOCOL]);
    return accepted && servePairs(accepted.channel, handle);
  }
  if (kind === "none") return rejectUpgrade(upgrade, 400, "Upgrade request required");
  const protocol = websocketProtocol(upgrade, [
    PORT_FORWARD_TUNNEL,
    ...portForwardChannelProtocols,
  ]);
  if (protocol === PORT_FORWARD_TUNNEL) {
    const socket = acceptWebSocket(upgrade, protocol);
    if (!socket) return;
    const { TunnelChannel } = await import("./tunnel.ts");
    return servePairs(new TunnelChannel(socket), handle);
  }
  if (protocol === undefined)
    return rejectUpgrade(
      upgrade,
      403,
      `unable to upgrade: the server accepts ${[PORT_FORWARD_TUNNEL, ...portForwardChannelProtocols].filter(Boolean).join(", ")}`,
    );
  return serveChannels(upgrade, protocol, handle);
}

interface Pair {
  error?: SpdyStream;
  data?: SpdyStream;
  timer: Timer;
}

const validPort = (port: number) => Number.isInteger(port) && port > 0 && port < 65536;

async function reportForwardingError(
  run: Promise<void>,
  port: number,
  error: ByteStream,
): Promise<void> {
  try {
    await run;
  } catch (cause) {
    const [prefix, reason] = [`error forwarding port ${port}`, errorMessage(cause)];
    // When proxying, the backend's error message may already have the prefix.
    const text = reason.startsWith(prefix) ? reason : `${prefix}: ${reason}`;
    error.write(new TextEncoder().encode(text));
  }
  error.end();
}

function servePairs(channel: ByteChannel, handle: PortHandler): Promise<void> {
  const pairs = new Map<string, Pair>();
  const { promise, resolve } = Promise.withResolvers<void>();
  const forward = async (pair: Required<Pair>) => {
    const port = Number(pair.data.headers.port);
    await reportForwardingError(handle(port, pair.data), port, pair.error);
    pair.data.end();
  };
  new SpdyConnection("server", channel, {
    stream(stream) {
      const { streamtype: type, port } = stream.headers;
      // Clients that predate the requestID header open the error and data streams consecutively.
      const id = stream.headers.requestid ?? String(type === "data" ? stream.id - 2 : stream.id);
      const pair = pairs.get(id) ?? {
        timer: setTimeout(() => {
          pairs.delete(id);
          pair.error?.reset();
          pair.data?.reset();
        }, STREAM_TIMEOUT),
      };
      if ((type !== "error" && type !== "data") || pair[type] || !validPort(Number(port)))
        return stream.reset();
      pair[type] = stream;
      pairs.set(id, pair);
      stream.accept();
      if (!pair.error || !pair.data) return;
      pairs.delete(id);
      clearTimeout(pair.timer);
      forward(pair as Required<Pair>);
    },
    closed() {
      for (const pair of pairs.values()) clearTimeout(pair.timer);
      resolve();
    },
  });
  return promise;
}

/** Channels have no half-close, so the client's input ends when the pod closes its connection. */
const withoutHalfClose = (stream: ByteStream): ByteStream => ({
  readable: stream.readable,
  write: (data) => stream.write(data),
  end() {
    stream.end();
    void stream.readable[Symbol.asyncIterator]().return?.();
  },
  reset: () => stream.reset(),
});

/**
 * Channels 2i and 2i + 1 are data and errors of the i-th port; the first message of each names the
 * port.
 */
function serveChannels(
  upgrade: Upgrade,
  protocol: string,
  handle: PortHandler,
): Promise<void> | undefined {
  const query = queryOf(upgrade);
  // Clients send "ports". Upstream's API server sends "port" to the kubelet.
  const ports = [...query.getAll("ports"), ...query.getAll("port")]
    .flatMap((list) => list.split(","))
    .map(Number);
  if (ports.length === 0 || ports.length > 100 || !ports.every(validPort)) {
    rejectUpgrade(
      upgrade,
      400,
      'query parameter "ports" is required, each a number from 1 to 65535',
    );
    return undefined;
  }
  const socket = acceptWebSocket(upgrade, protocol);
  if (!socket) return undefined;
  const { promise, resolve } = Promise.withResolvers<void>();
  const channels = new WebSocketChannels(
    socket,
    protocol,
    ports.flatMap((_, i) => [2 * i, 2 * i + 1]),
    () => resolve(),
  );
  const forwards = ports.map((port, i) => {
    const [data, error] = [channels.get(2 * i)!, channels.get(2 * i + 1)!];
    const name = Uint8Array.of(port & 0xff, port >>> 8);
    channels.ignoreInput(2 * i + 1);
    data.write(name);
    error.write(name);
    return reportForwardingError(handle(port, withoutHalfClose(data)), port, error);
  });
  Promise.all(forwards).then(() => channels.close());
  return promise;
}
