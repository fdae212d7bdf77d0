// Proxies upgraded connections: from the API server to a kubelet, and from a kubelet to a runtime's
// streaming server.
import { errorFromText, unknownError } from "../../api/status.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import { type ByteChannel, type ByteStream, copy } from "../model/bytes.ts";
import {
  acceptWebSocket,
  queryOf,
  rejectUpgrade,
  spdyProtocols,
  type Upgrade,
  upgradeKind,
  websocketProtocol,
} from "./accept.ts";
import { type DialTarget, dialUpgrade, UpgradeRefused } from "./dial.ts";
import type { ExecConnection } from "./exec-server.ts";
import { NodeChannel } from "./node.ts";
import {
  EXEC_V5,
  type ExecStreams,
  encodeStatus,
  execStreams,
  exitCode,
  exitStatus,
  failureStatus,
  PORT_FORWARD_PROTOCOL,
  PORT_FORWARD_TUNNEL,
  portForwardChannelProtocols,
  readStatus,
  STREAM_TIMEOUT,
  type Status,
} from "./protocol.ts";

/**
 * Proxies exec and attach until either side closes. SPDY is copied unchanged. A WebSocket is
 * translated to SPDY, which may be all that the runtime supports. The target's error response is
 * passed on. If it is unreachable, the client gets a 500 Status, as upstream.
 */
export async function proxyExec(
  upgrade: Upgrade,
  target: DialTarget,
  streams: ExecStreams = execStreams(queryOf(upgrade)),
): Promise<void> {
  if (upgradeKind(upgrade) !== "websocket") return proxySpdy(upgrade, target);
  const { dialExecConnection } = await import("./exec-client.ts");
  const isV5 = websocketProtocol(upgrade, [EXEC_V5]) !== undefined;
  const backend = await dialOrReject(upgrade, target, () =>
    dialExecConnection(target, streams).catch((error: Error) =>
      isV5 ? failInStream(upgrade, streams, target, error) : Promise.reject(error),
    ),
  );
  if (!backend) return;
  const { acceptExecConnection } = await import("./exec-server.ts");
  const client = await acceptExecConnection(upgrade, streams);
  if (!client) return backend.close();
  const pump = (from: ByteStream | undefined, to: ByteStream | undefined) =>
    // If one side aborts, its `closed` promise ends the other.
    from && to ? copy(from.readable, to).catch(() => to.end()) : Promise.resolve();
  const input = pump(client.streams.stdin, backend.streams.stdin);
  pump(client.streams.resize, backend.streams.resize);
  const output = (["stdout", "stderr"] as const).map((type) =>
    pump(backend.streams[type], client.streams[type]),
  );
  // Clients stop reading at the status, so it must follow all output.
  const finished = Promise.all([
    readStatus(backend.protocol, backend.streams.error!.readable),
    ...output,
  ]).then(([status]) => sendStatus(client, status));
  // After the client disconnects, finish copying its buffered stdin. The wait is bounded, because
  // the container may never read stdin.
  await Promise.race([finished, client.closed.then(() => waitAtMost(input, STREAM_TIMEOUT))]);
  client.close();
  backend.close();
}

/**
 * With v5, upstream accepts the WebSocket before it dials, so the client gets the failure as the
 * command's result.
 */
async function failInStream(
  upgrade: Upgrade,
  streams: ExecStreams,
  target: DialTarget,
  error: Error,
): Promise<undefined> {
  const { acceptExec } = await import("./exec-server.ts");
  const { message = "" } = dialFailure(target, error);
  (await acceptExec(upgrade, streams))?.finish(
    failureStatus(
      error instanceof UpgradeRefused ? `unable to upgrade connection: ${message}` : message,
    ),
  );
}

/** Sends the command's result in the client's protocol version. */
async function sendStatus(client: ExecConnection, status: Status): Promise<void> {
  // With v5, upstream rebuilds the status from the exit code.
  const code = client.protocol === EXEC_V5 ? exitCode(status) : undefined;
  const encoded = encodeStatus(client.protocol, code === undefined ? status : exitStatus(code));
  if (encoded.length > 0) await client.streams.error!.write(encoded);
  client.streams.error!.end();
}

/** Proxies port-forward until either side ends. */
export async function proxyPortForward(upgrade: Upgrade, target: DialTarget): Promise<void> {
  if (upgradeKind(upgrade) !== "websocket") return proxySpdy(upgrade, target);
  const protocol = websocketProtocol(upgrade, [
    PORT_FORWARD_TUNNEL,
    ...portForwardChannelProtocols,
  ]);
  if (protocol !== PORT_FORWARD_TUNNEL) return proxyChannels(upgrade, target);
  const backend = await dialOrReject(upgrade, target, () =>
    dialUpgrade(target, spdyHeaders([PORT_FORWARD_PROTOCOL])),
  );
  if (!backend) return;
  const socket = acceptWebSocket(upgrade, protocol);
  if (!socket) return backend.channel.destroy();
  const { TunnelChannel } = await import("./tunnel.ts");
  await pipeChannels(new TunnelChannel(socket), backend.channel);
}

async function proxyChannels(upgrade: Upgrade, target: DialTarget): Promise<void> {
  const { dialPortForward } = await import("./portforward-client.ts");
  const backend = await dialOrReject(upgrade, target, () => dialPortForward(target));
  if (!backend) return;
  const { acceptPortForward } = await import("./portforward-server.ts");
  const inputs: Promise<void>[] = [];
  await acceptPortForward(upgrade, async (port, stream) => {
    const connecting = backend.connect(port);
    const input = connecting.then((connection) => copy(stream.readable, connection));
    inputs.push(input);
    await Promise.all([input, connecting.then((connection) => copy(connection.readable, stream))]);
    const error = await (await connecting).error;
    if (error) throw new Error(error);
  });
  await waitAtMost(Promise.allSettled(inputs), STREAM_TIMEOUT);
  backend.close();
}

const spdyHeaders = (protocols: readonly string[]) => [
  ["Upgrade", "SPDY/3.1"] as const,
  ...protocols.map((name) => ["X-Stream-Protocol-Version", name] as const),
];

async function proxySpdy(upgrade: Upgrade, target: DialTarget): Promise<void> {
  if (upgradeKind(upgrade) === "none")
    return rejectUpgrade(upgrade, 400, "Upgrade request required");
  const backend = await dialOrReject(upgrade, target, () =>
    dialUpgrade(target, spdyHeaders(spdyProtocols(upgrade))),
  );
  if (!backend) return;
  upgrade.socket.write(backend.head.raw);
  await pipeChannels(new NodeChannel(upgrade.socket, upgrade.head), backend.channel);
}

/** Dials the target. On failure, it sends the client an error response and returns undefined. */
async function dialOrReject<T>(
  upgrade: Upgrade,
  target: DialTarget,
  dial: () => Promise<T>,
): Promise<T | undefined> {
  // Prevents an unhandled error if the client disconnects during the dial.
  upgrade.socket.on("error", () => upgrade.socket.destroy());
  try {
    return await dial();
  } catch (error) {
    const code = error instanceof UpgradeRefused ? error.status : 500;
    rejectUpgrade(upgrade, code, JSON.stringify(dialFailure(target, error as Error)), {
      "Content-Type": "application/json",
    });
    return undefined;
  }
}

function dialFailure(target: DialTarget, error: Error): Status {
  if (!(error instanceof UpgradeRefused))
    return unknownError(`error dialing backend: ${new URL(target.url).host}: ${error.message}`)
      .status;
  const text = new TextDecoder().decode(error.body);
  try {
    return error.contentType.startsWith("application/json")
      ? { ...JSON.parse(text) }
      : errorFromText(error.status, text).status;
  } catch {
    return errorFromText(error.status, text).status;
  }
}

/** Copies bytes both ways until either side ends. */
export function pipeChannels(a: ByteChannel, b: ByteChannel): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const pipe = (from: ByteChannel, to: ByteChannel) =>
    from.start({
      data: (chunk) => {
        if (!to.write(chunk)) from.pause();
      },
      drain: () => to.resume(),
      closed: () => {
        to.end();
        resolve();
      },
    });
  pipe(a, b);
  pipe(b, a);
  return promise;
}
