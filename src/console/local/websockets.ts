// The two kinds of WebSocket that the page opens through `kubun console`.
import type { ClientRequest, IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { NodeChannel } from "../../rpc/remotecommand/node.ts";
import { handshake, WebSocketConnection } from "../../rpc/websocket/connection.ts";
import { CloseCode } from "../../rpc/websocket/frames.ts";
import { STREAM_PROTOCOL } from "../protocol.ts";
import type { Upstream } from "./upstream.ts";

/** Serves a watch or a log by STREAM_PROTOCOL. */
export function serveStream(upstream: Upstream, request: IncomingMessage, socket: Duplex, head: Uint8Array): void {
  const accepted = handshake(request, STREAM_PROTOCOL);
  if (!accepted) throw new Error("not a WebSocket handshake");
  socket.write(accepted);
  const connection = new WebSocketConnection("server", new NodeChannel(socket, head));
  const fail = () => connection.close(CloseCode.INTERNAL);
  let sent: ClientRequest | undefined;
  let body: IncomingMessage | undefined;
  const relay = (response: IncomingMessage) => {
    body = response;
    connection.send(Buffer.from(String(response.statusCode)), true);
    response.on("data", (chunk: Buffer) => connection.send(chunk) || response.pause());
    response.on("end", () => connection.close()).on("error", fail);
  };
  connection.start({
    message(accept) {
      sent ??= upstream
        .request("GET", request.url!, { accept: Buffer.from(accept).toString() })
        .on("response", relay)
        .on("error", fail)
        .end();
    },
    drain: () => body?.resume(),
    closed: () => sent?.destroy(),
  });
}

/** Connects a WebSocket, such as a terminal's, to the API server. */
export function tunnel(upstream: Upstream, request: IncomingMessage, socket: Duplex, protocols: readonly string[]): void {
  const backend = upstream.webSocket(request.url!, { ...request.headers, "sec-websocket-protocol": protocols.join(", ") });
  backend.on("error", () => socket.destroy());
  socket.on("close", () => backend.destroy());
  // A client sends nothing before the server's response (RFC 6455, section 4.1).
  backend.once("data", () => socket.pipe(backend));
  backend.pipe(socket);
}
