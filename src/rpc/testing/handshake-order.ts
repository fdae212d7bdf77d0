import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { Duplex } from "node:stream";
import { connect as connectTls } from "node:tls";

/** Returns the first bytes that a TLS client sends. */
async function clientHello(): Promise<Uint8Array> {
  const { promise, resolve } = Promise.withResolvers<Uint8Array>();
  const socket = new Duplex({ read() {}, write: (chunk: Uint8Array) => resolve(chunk) });
  const client = connectTls({ socket, servername: "localhost" }).on("error", () => undefined);
  return promise.finally(() => client.destroy());
}

/**
 * Begins many handshakes at once with a server of this thread. Returns by how many places the
 * client that was answered latest had fallen behind its place in the order of connections.
 */
export async function worstHandshakeDelay(port: number, clients: number): Promise<number> {
  const hello = await clientHello();
  const sockets: Socket[] = [];
  let answered = 0;
  const delays = Array.from({ length: clients }, async (_, place) => {
    const socket = connect({ host: "127.0.0.1", port });
    sockets.push(socket);
    socket.write(hello);
    await once(socket, "data");
    return answered++ - place;
  });
  try {
    return Math.max(...(await Promise.all(delays)));
  } finally {
    for (const socket of sockets) socket.destroy();
  }
}
