// Opens a socket to the host of a URL, with TLS for https.
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { lookup } from "./runtime/lookup.ts";
import type { ClientTlsOptions } from "./runtime/model/sockets.ts";
import { unlessAborted } from "./time/wait.ts";
import { connectVerified } from "./tls/connect.ts";
import { hostOf, urlPort } from "./url-port.ts";

/** Milliseconds without traffic before TCP's first keepalive probe, as in client-go. */
const KEEPALIVE_DELAY = 30_000;

async function connectTcp(host: string, port: number, signal: AbortSignal): Promise<Socket> {
  const socket = connect({ host, port, lookup });
  // Prevents an unhandled error between the later stages, which add and remove their own listeners.
  socket.on("error", () => socket.destroy());
  try {
    await unlessAborted(once(socket, "connect"), signal);
  } catch (error) {
    socket.destroy();
    throw error;
  }
  socket.setNoDelay(true);
  socket.setKeepAlive(true, KEEPALIVE_DELAY);
  return socket;
}

/**
 * Resolves with a socket for HTTP/1.1 once the peer is verified.
 * @param signal aborts the attempt, but not the returned socket
 * @param tunnel an open connection to the URL's host, to use in place of a new one
 */
export async function connectUrl(
  url: URL,
  tls: ClientTlsOptions | undefined,
  signal: AbortSignal,
  tunnel?: Socket,
): Promise<Socket> {
  const host = hostOf(url);
  const port = urlPort(url);
  const socket = tunnel ?? (await connectTcp(host, port, signal));
  if (url.protocol !== "https:") return socket.resume();
  try {
    const options = { ...tls, protocols: ["http/1.1"] };
    return await connectVerified({ host, port, socket, signal }, options);
  } catch (error) {
    socket.destroy();
    throw error;
  }
}
