// Sends a probe's GET in HTTP/2, on a connection of its own.

import type { Socket } from "node:net";
import type { Hop } from "../../platform/http/request.ts";
import { dial } from "../../rpc/transport/client.ts";
import { sendOnStream } from "../../rpc/transport/http2-request.ts";

export async function sendInHttp2(hop: Hop, socket: Socket): Promise<Response> {
  const address = { host: hop.url.hostname, port: socket.remotePort ?? 0 };
  try {
    const options = { signal: hop.signal ?? undefined, connect: async () => socket };
    const { connection } = await dial(address, options);
    return await sendOnStream(connection, hop, () => socket.destroy());
  } catch (error) {
    socket.destroy();
    throw error;
  }
}
