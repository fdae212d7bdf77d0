// Opens a port whose clients are relayed through the Unix socket of the other side. See
// port-protocol.ts.
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { logger } from "../../platform/log.ts";
import { splice } from "../../platform/splice.ts";
import { retry } from "../../platform/time/wait.ts";
import { listenForDatagrams } from "./datagrams.ts";
import { type Address, jsonLine } from "./port-protocol.ts";

/** Milliseconds for which a client waits while the other side restarts, or has a full backlog. */
const CONNECT_TIMEOUT = 30_000;
const RETRY_INTERVAL = 5;

const log = logger("kubun");

export interface RelayPort {
  port: number;
  close(): void;
}

function open(path: string, request: object): Socket {
  const socket = connect({ path, allowHalfOpen: true });
  socket.write(jsonLine(request));
  return socket;
}

/**
 * Unlike TCP, a Unix socket refuses a connection while its backlog is full. Clients therefore queue
 * here, and only the first retries.
 */
function queuedConnector(path: string, request: object): () => Promise<Socket> {
  let queue: Promise<unknown> = Promise.resolve();
  const attempt = async (): Promise<Socket> => {
    const socket = open(path, request);
    await once(socket, "connect");
    return socket;
  };
  return () => {
    const deadline = performance.now() + CONNECT_TIMEOUT;
    const connected = queue.then(() =>
      retry(attempt, {
        interval: RETRY_INTERVAL,
        timeout: Math.max(1, deadline - performance.now()),
      }),
    );
    queue = connected.catch(() => undefined);
    return connected;
  };
}

async function listenForConnections(
  { host, port }: Address,
  dial: () => Promise<Socket>,
): Promise<RelayPort> {
  const relay = async (client: Socket): Promise<void> => {
    client.on("error", () => client.destroy());
    try {
      const other = await dial();
      if (client.destroyed) other.destroy();
      else splice(client, other);
    } catch (err) {
      log.warn("Failed to forward a connection", { host, port, err });
      client.destroy();
    }
  };
  const server = createServer(
    { allowHalfOpen: true, noDelay: true, pauseOnConnect: true },
    (client) => void relay(client),
  );
  await once(server.listen({ host, port }), "listening");
  return { port: (server.address() as AddressInfo).port, close: () => void server.close() };
}

/**
 * @param path the other side's socket
 * @param request the first line of each connection to it
 */
export async function openRelayPort(
  address: Address,
  path: string,
  request: object,
): Promise<RelayPort> {
  if (address.protocol !== "UDP")
    return listenForConnections(address, queuedConnector(path, request));
  const socket = await listenForDatagrams(address, () => open(path, request));
  return { port: socket.address().port, close: () => void socket.close() };
}
