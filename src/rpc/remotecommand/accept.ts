// Accepts or rejects HTTP/1.1 upgrade requests.
import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import {
  handshake,
  isWebSocket,
  requestedProtocols,
  WebSocketConnection,
} from "../websocket/connection.ts";
import { NodeChannel } from "./node.ts";

export type UpgradeRequest = Pick<IncomingMessage, "url" | "headers">;

/** The arguments of Node's 'upgrade' event. */
export interface Upgrade<R extends UpgradeRequest = UpgradeRequest> {
  request: R;
  socket: Duplex;
  head: Uint8Array;
}

export type UpgradeKind = "websocket" | "spdy" | "none";

export function upgradeKind({ request }: Upgrade): UpgradeKind {
  if (isWebSocket(request)) return "websocket";
  return request.headers.upgrade?.toLowerCase() === "spdy/3.1" ? "spdy" : "none";
}

export const queryOf = ({ request }: Upgrade): URLSearchParams =>
  new URL(request.url ?? "/", "http://localhost").searchParams;

/** Sends an error response and closes the connection. */
export function rejectUpgrade(
  { socket }: Upgrade,
  status: number,
  message: string,
  headers: Record<string, string> = {},
): void {
  const body = Buffer.from(message);
  const { STATUS_CODES } = process.getBuiltinModule("node:http");
  const lines = [`HTTP/1.1 ${status} ${STATUS_CODES[status] ?? "Error"}`];
  const all = {
    "Content-Type": "text/plain; charset=utf-8",
    "Content-Length": String(body.length),
    Connection: "close",
    ...headers,
  };
  for (const [name, value] of Object.entries(all)) lines.push(`${name}: ${value}`);
  socket.on("error", () => socket.destroy());
  socket.end(Buffer.concat([Buffer.from(`${lines.join("\r\n")}\r\n\r\n`), body]));
}

/** The protocols of X-Stream-Protocol-Version, in the client's order. */
export function spdyProtocols({ request }: Upgrade): string[] {
  const value = request.headers["x-stream-protocol-version"];
  return (Array.isArray(value) ? value : (value ?? "").split(","))
    .map((name) => name.trim())
    .filter(Boolean);
}

/**
 * Negotiates a protocol and responds with 101, like apimachinery's httpstream.Handshake. If the
 * client supports none of `protocols`, it responds with 403 and returns undefined.
 */
export function acceptSpdy(
  upgrade: Upgrade,
  protocols: readonly string[],
): { channel: NodeChannel; protocol: string } | undefined {
  const requested = spdyProtocols(upgrade);
  // Clients that predate the header use the oldest version.
  const protocol =
    requested.length === 0 ? protocols.at(-1)! : requested.find((name) => protocols.includes(name));
  if (protocol === undefined) {
    const text = `unable to upgrade: unable to negotiate protocol: client supports [${requested.join(" ")}], server accepts [${protocols.join(" ")}]`;
    rejectUpgrade(upgrade, 403, text, {
      "X-Accepted-Stream-Protocol-Versions": protocols.join(", "),
    });
    return undefined;
  }
  const head = ["HTTP/1.1 101 Switching Protocols", "Upgrade: SPDY/3.1", "Connection: Upgrade"];
  if (requested.length > 0) head.push(`X-Stream-Protocol-Version: ${protocol}`);
  upgrade.socket.write(`${head.join("\r\n")}\r\n\r\n`);
  return { channel: new NodeChannel(upgrade.socket, upgrade.head), protocol };
}

/**
 * The first of the client's protocols that is among `protocols`; a request without a subprotocol
 * matches the entry "".
 */
export function websocketProtocol(
  upgrade: Upgrade,
  protocols: readonly string[],
): string | undefined {
  const requested = requestedProtocols(upgrade.request);
  return (requested.length === 0 ? [""] : requested).find((name) => protocols.includes(name));
}

/** Responds with 101. For an invalid handshake, it responds with 400 and returns undefined. */
export function acceptWebSocket(
  upgrade: Upgrade,
  protocol: string,
): WebSocketConnection | undefined {
  const response = handshake(upgrade.request, protocol);
  if (!response) {
    rejectUpgrade(upgrade, 400, "bad WebSocket handshake");
    return undefined;
  }
  upgrade.socket.write(response);
  return new WebSocketConnection("server", new NodeChannel(upgrade.socket, upgrade.head));
}
