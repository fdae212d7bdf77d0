// Makes a call as a client would, and describes everything that the client can observe.
import type { Endpoint } from "../../../src/apiserver/testing/contract.ts";
import { send } from "../../../src/apiserver/testing/raw-requests.ts";
import {
  type DialTarget,
  dialUpgrade,
  UpgradeRefused,
} from "../../../src/rpc/remotecommand/dial.ts";
import { dialExec, dialPortForward, execStreams } from "../../../src/rpc/remotecommand/mod.ts";
import { EXEC_V5 } from "../../../src/rpc/remotecommand/protocol.ts";
import { WebSocketConnection } from "../../../src/rpc/websocket/connection.ts";
import type { Call } from "./calls.ts";

export type Observation = Record<string, unknown>;

export const POD = "/api/v1/namespaces/default/pods/p";

/** Bytes of Go's io.Copy. Some clients accept no more than twice that. */
const MAX_PAYLOAD = 32 * 1024;
const ERROR_CHANNEL = 3;

/** Short texts as they are, but for the IDs that each runtime chooses. */
function digest(chunks: readonly Uint8Array[]): string {
  const all = Buffer.concat(chunks);
  return all.length > 2000
    ? `${all.length} bytes, CRC ${Bun.hash.crc32(all)}`
    : all.toString().replace(/[0-9a-f]{64}|cni-[0-9a-f-]{36}/g, "ID");
}

const drained = async (
  stream: AsyncIterable<Uint8Array> | undefined,
): Promise<string | undefined> => stream && digest(await Array.fromAsync(stream));

/** Clients show the message of a Status, or else the body. */
const refusal = (code: number, body: string): Observation => ({
  code,
  message: body.startsWith("{") ? JSON.parse(body).message : body.trim(),
});

async function overSpdy(target: DialTarget, { path, input = 0 }: Call): Promise<Observation> {
  const query = new URL(target.url).searchParams;
  if (path.startsWith("portforward")) {
    const session = await dialPortForward(target);
    const connection = await session.connect(Number(query.get("ports")));
    const [data, error] = await Promise.all([
      drained(connection.readable),
      connection.error,
    ]).finally(() => session.close());
    return { data, error: digest([Buffer.from(error)]) };
  }
  const command = await dialExec(target, execStreams(query));
  await command.stdin?.write(Buffer.alloc(input, "a"));
  command.stdin?.end();
  const [stdout, stderr, status] = await Promise.all([
    drained(command.stdout),
    drained(command.stderr),
    command.status,
  ]).finally(command.close);
  return { stdout, stderr, status };
}

async function overWebSocket(
  target: DialTarget,
  { path, protocols = [], input = 0 }: Call,
): Promise<Observation> {
  const { head, channel } = await dialUpgrade({ ...target, method: "GET" }, [
    ["Upgrade", "websocket"],
    ["Sec-WebSocket-Version", "13"],
    ["Sec-WebSocket-Key", btoa("0123456789abcdef")],
    ...(protocols.length > 0 ? [["Sec-WebSocket-Protocol", protocols.join(", ")] as const] : []),
  ]);
  const protocol = head.headers["sec-websocket-protocol"] ?? "";
  const isBase64 = protocol.includes("base64");
  const hasChannels = !path.startsWith("log");
  const messages: { channel: number; payload: Buffer; isText: boolean }[] = [];
  const socket = new WebSocketConnection("client", channel);
  const closed = Promise.withResolvers<number>();
  socket.start({
    message(data, isText) {
      const rest = Buffer.from(data.subarray(Number(hasChannels)));
      // In base64, the channel is a digit.
      messages.push({
        channel: hasChannels ? data[0]! & 15 : 1,
        payload: isBase64 ? Buffer.from(rest.toString(), "base64") : rest,
        isText,
      });
    },
    drain() {},
    closed: closed.resolve,
  });
  // Input for a command that is refused would reset the connection, and lose the status.
  if (input > 0 && path.includes("container=main")) {
    const text = "a".repeat(input);
    socket.send(Buffer.from(isBase64 ? `0${btoa(text)}` : `\0${text}`), isBase64);
    if (protocol === EXEC_V5) socket.send(Uint8Array.of(255, 0));
  }
  const closeCode = await closed.promise;
  const channels = Map.groupBy(messages, (message) => `channel ${message.channel}`);
  return {
    protocol,
    closeCode,
    first: messages[0] && {
      channel: messages[0].channel,
      isText: messages[0].isText,
      isEmpty: messages[0].payload.length === 0,
    },
    isStatusLast: messages.at(-1)?.channel === ERROR_CHANNEL,
    hasLargeMessages: messages.some(({ payload }) => payload.length > MAX_PAYLOAD),
    ...Object.fromEntries(
      channels.entries().map(([name, own]) => [name, digest(own.map(({ payload }) => payload))]),
    ),
  };
}

export async function observe(endpoint: Endpoint, call: Call): Promise<Observation> {
  const path = `${POD}/${call.path}`;
  if (call.transport === "http") {
    const { code, text } = await send(endpoint, { method: "GET", path });
    return code === 200 ? { body: digest([Buffer.from(text)]) } : refusal(code, text);
  }
  const target = { url: endpoint.server + path, tls: { ca: endpoint.ca, ...endpoint.admin } };
  try {
    return await (call.transport === "spdy" ? overSpdy : overWebSocket)(target, call);
  } catch (error) {
    // See the accepted differences.
    if (error instanceof UpgradeRefused && error.status === 403) return { code: 403 };
    if (error instanceof UpgradeRefused)
      return refusal(error.status, Buffer.from(error.body).toString());
    throw error;
  }
}
