// One TLS connection that carries several requests, for tests of what holds per connection.

import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:tls";

export interface OpenConnection extends Disposable {
  /** The response's gRPC status if it has one, else its HTTP status; "closed" without a response. */
  status(path: string, post?: { type: string; body: Uint8Array }): Promise<number | "closed">;
}

interface ClientTls {
  ca: string;
  cert: string;
  key: string;
}

async function openHttp1({ hostname, port }: URL, tls: ClientTls): Promise<OpenConnection> {
  const socket = connect({ host: hostname, port: Number(port), ...tls });
  await once(socket, "secureConnect");
  socket.on("error", () => socket.destroy());
  return {
    // HEAD, so that no body has to be read.
    status: (path) =>
      new Promise((resolve) => {
        if (socket.destroyed) return resolve("closed");
        socket.once("data", (head: Buffer) => resolve(Number(String(head).split(" ")[1])));
        socket.once("close", () => resolve("closed"));
        socket.write(`HEAD ${path} HTTP/1.1\r\nhost: localhost\r\n\r\n`);
      }),
    [Symbol.dispose]: () => socket.destroy(),
  };
}

async function openHttp2(url: URL, tls: ClientTls): Promise<OpenConnection> {
  const session = connectHttp2(url, tls);
  await once(session, "connect");
  session.on("error", () => session.destroy());
  return {
    status: (path, post) =>
      new Promise((resolve) => {
        if (session.closed || session.destroyed) return resolve("closed");
        const method = post ? { ":method": "POST", "content-type": post.type } : {};
        const stream = session.request({ ":path": path, ...method }, { endStream: !post });
        let status: number | "closed" = "closed";
        const read = (fields: Record<string, unknown>): void => {
          status = Number(fields["grpc-status"] ?? fields[":status"]);
        };
        stream.on("response", read).on("trailers", read).resume();
        stream.on("error", () => stream.destroy()).on("close", () => resolve(status));
        if (post) stream.end(post.body);
      }),
    [Symbol.dispose]: () => session.destroy(),
  };
}

export const httpVersions = ["HTTP/1.1", "HTTP/2"] as const;

export const openConnection = (
  version: (typeof httpVersions)[number],
  server: string,
  tls: ClientTls,
): Promise<OpenConnection> => (version === "HTTP/2" ? openHttp2 : openHttp1)(new URL(server), tls);
