// Proxies and balancers for tests of the ways in which a client reaches its server.
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import type { KeyPair } from "../platform/crypto/certificate.ts";

export interface TestProxy extends Disposable {
  /** With the user and the password. */
  readonly url: string;
  /** The "HOST:PORT" of each tunnel that was asked for. */
  readonly targets: string[];
}

export interface TestBalancer extends Disposable {
  readonly port: number;
  /** The number of connections so far. */
  readonly connections: number;
  /** Keeps the current connections open, but drops their data. New ones work. */
  silence(): void;
}

async function listen(server: Server, host: string): Promise<{ port: number } & Disposable> {
  const sockets = new Set<Socket>();
  server.on("connection", (socket) => sockets.add(socket.on("error", () => socket.destroy())));
  await once(server.listen(0, host), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    [Symbol.dispose]() {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}

function relay(client: Socket, port: number): Socket {
  const server = connect(port, "127.0.0.1");
  client.on("error", () => client.destroy()).on("close", () => server.end());
  server.on("error", () => server.destroy()).on("close", () => client.end());
  client.pipe(server).pipe(client);
  return server;
}

/** On loopback, each message of a handshake arrives in one piece. */
async function reply(client: Socket, answer?: Uint8Array): Promise<Buffer> {
  if (answer) client.write(answer);
  return (await once(client, "data"))[0];
}

interface Handshake {
  target: string;
  login: string;
  accepted: Uint8Array | string;
  refused: Uint8Array | string;
}

async function readConnect(client: Socket): Promise<Handshake> {
  const head = String(await reply(client));
  return {
    target: head.split(" ")[1]!,
    login: atob(/^proxy-authorization: Basic (\S+)/im.exec(head)?.[1] ?? ""),
    accepted: "HTTP/1.1 200 OK\r\n\r\n",
    refused: "HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n",
  };
}

async function readSocks(client: Socket): Promise<Handshake> {
  await reply(client);
  const login = await reply(client, Uint8Array.of(5, 2));
  const userEnd = 2 + login[1]!;
  const request = await reply(client, Uint8Array.of(1, 0));
  const address = request.subarray(4, -2);
  const hosts: Record<number, string> = {
    1: address.join("."),
    3: String(address.subarray(1)),
    4: address.toString("hex"),
  };
  return {
    target: `${hosts[request[3]!]}:${request.readUInt16BE(request.length - 2)}`,
    login: `${login.subarray(2, userEnd)}:${login.subarray(userEnd + 1)}`,
    accepted: Uint8Array.of(5, 0, 0, 1, 0, 0, 0, 0, 0, 0),
    refused: Uint8Array.of(5, 2, 0, 1, 0, 0, 0, 0, 0, 0),
  };
}

/**
 * A proxy that needs a password, and connects every tunnel to one port on loopback.
 * @param port without one, it refuses every tunnel
 * @param keyPair for https
 */
export async function startProxy(
  scheme: "http" | "https" | "socks5",
  port: number | undefined,
  keyPair?: KeyPair,
): Promise<TestProxy> {
  const targets: string[] = [];
  const serve = async (client: Socket): Promise<void> => {
    const handshake = await (scheme === "socks5" ? readSocks : readConnect)(client);
    targets.push(handshake.target);
    if (!port || handshake.login !== "ann:p@ss") return void client.end(handshake.refused);
    client.write(handshake.accepted);
    relay(client, port);
  };
  const onClient = (client: Socket): void => void serve(client).catch(() => client.destroy());
  const server =
    scheme === "https" ? createTlsServer({ ...keyPair }, onClient) : createServer(onClient);
  const listener = await listen(server, "127.0.0.1");
  return { ...listener, url: `${scheme}://ann:p%40ss@127.0.0.1:${listener.port}`, targets };
}

/**
 * A TCP balancer in front of a port on loopback.
 * @param idleLimit milliseconds after which it closes a connection whose server has sent nothing
 */
export async function startBalancer(
  port: number,
  { host = "127.0.0.1", idleLimit }: { host?: string; idleLimit?: number | undefined } = {},
): Promise<TestBalancer> {
  const pairs: [client: Socket, server: Socket][] = [];
  const onClient = (client: Socket): void => {
    const server = relay(client, port);
    pairs.push([client, server]);
    if (!idleLimit) return;
    const timer = setTimeout(() => client.destroy(), idleLimit).unref();
    server.on("data", () => timer.refresh());
  };
  return {
    ...(await listen(createServer(onClient), host)),
    get connections() {
      return pairs.length;
    },
    silence() {
      for (const socket of pairs.flat()) socket.unpipe().resume();
    },
  };
}
