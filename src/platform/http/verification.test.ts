// Each way to open a TLS connection has the verifier's verdict, not the runtime's.

import { describe, expect, test } from "bun:test";
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { createSecureServer } from "node:http2";
import { type AddressInfo, connect, createServer as createTcpServer, type Socket } from "node:net";
import { promisify } from "node:util";
import { http2Engine } from "../../rpc/transport/http2-engine.ts";
import { until } from "../../testing/until.ts";
import { connectTls } from "../sockets.ts";
import { type BuiltChain, build } from "../tls/testing/chains.ts";
import { invalidShapes, planWith, serverChain } from "../tls/testing/shapes.ts";
import { HttpClient, type HttpClientOptions } from "./client.ts";
import type { TlsOptions } from "./request.ts";
import { Connection } from "./socket-engine.ts";

const host = "127.0.0.1";

/** Responds with the HTTP version. Its proxy tunnels to it. */
async function serve({ cert, key }: BuiltChain, allowHTTP1 = true) {
  const sockets = new Set<Socket>();
  const seen = { requests: 0 };
  const server = createSecureServer({ cert, key, allowHTTP1 }, (request, response) => {
    seen.requests++;
    response.end(request.httpVersion);
  });
  const proxy = createHttpServer().on("connect", (_, client: Socket) => {
    const target = connect(port, host, () => {
      client.write("HTTP/1.1 200 OK\r\n\r\n");
      client.pipe(target).pipe(client);
    });
    target.on("error", () => client.destroy());
    sockets.add(target);
  });
  for (const each of [server, proxy]) {
    each.on("connection", (socket: Socket) => sockets.add(socket.on("error", () => {})));
    await once(each.listen(0, host), "listening");
  }
  const { port } = server.address() as AddressInfo;
  const disconnect = (): void => {
    for (const socket of sockets) socket.destroy();
  };
  return {
    port,
    proxy: `http://${host}:${(proxy.address() as AddressInfo).port}`,
    seen,
    connections: promisify(server.getConnections.bind(server)),
    use(pair: BuiltChain) {
      server.setSecureContext({ cert: pair.cert, key: pair.key });
      disconnect();
    },
    [Symbol.dispose]() {
      disconnect();
      server.close();
      proxy.close();
    },
  };
}

type Server = Awaited<ReturnType<typeof serve>>;
type Call = (server: Server, chain: BuiltChain, more?: TlsOptions) => Promise<string>;

/** The calls to one server share a client. */
function calling(optionsFor: (server: Server) => HttpClientOptions = () => ({})): Call {
  const clients = new WeakMap<Server, HttpClient>();
  return async (server, { ca, host: serverName }, more) => {
    if (!clients.has(server)) clients.set(server, new HttpClient(optionsFor(server)));
    const init = { method: "POST", body: "secret", tls: { ca, serverName, ...more } };
    return await (await clients.get(server)!.fetch(`https://${host}:${server.port}/`, init)).text();
  };
}

const overHttp2 = calling(() => ({ http2: http2Engine }));

const ways: Readonly<Record<string, Call>> = {
  "Bun's sockets": calling(),
  "the HTTP/2 engine": overHttp2,
  "a proxy": calling(({ proxy }) => ({ proxy: () => ({ url: proxy }) })),
  "node:tls": calling(() => ({
    send: async (hop, connect) => new Connection(await connect(["http/1.1"])).send(hop),
  })),
  "a socket": ({ port }, { ca, host: serverName }) =>
    new Promise((resolve, reject) => {
      connectTls(
        { host, port },
        { ca, serverName },
        {
          open: (socket) => socket.write(Buffer.from("GET / HTTP/1.1\r\nHost: a\r\n\r\n")),
          data: () => resolve("1.1"),
          close: () => reject(new Error("closed")),
          error: (_, error) => reject(error),
        },
      ).catch(reject);
    }),
};

describe.each(Object.entries(ways))("%s", (_, call) => {
  test.each([
    "a plain leaf",
    "empty subjects, as Pepr makes them",
    "an intermediate after one that a stranger has cross-signed",
    "a wrong authorityKeyIdentifier below an intermediate",
    "a malformed block in the bundle",
    "anyExtendedKeyUsage",
    "an IPv4-mapped address",
  ])("sends each request once to a server with %s", async (shape) => {
    const chain = serverChain(shape);
    using server = await serve(chain);
    await call(server, chain);
    await call(server, chain);
    expect(server.seen.requests).toBe(2);
  });

  test("sends a request to a server with a negative serial number if GODEBUG allows it", async () => {
    const chain = serverChain("a negative serial number");
    using server = await serve(chain);
    process.env.GODEBUG = "x509negativeserial=1";
    await call(server, chain).finally(() => delete process.env.GODEBUG);
    expect(server.seen.requests).toBe(1);
  });

  test.each([
    "another CA",
    "another name",
    "only a common name",
    "a forged leaf with empty subjects",
    "a negative serial number",
    "SHA-1",
  ])("sends nothing to a server with %s", async (shape) => {
    const chain = serverChain(shape);
    using server = await serve(chain);
    await expect(call(server, chain)).rejects.toThrow(invalidShapes[shape]![1]);
    expect(server.seen.requests).toBe(0);
  });
});

test.each(["Bun's sockets", "the HTTP/2 engine", "node:tls", "a socket"])(
  "%s names the keyUsage that BoringSSL refuses, and the remedy",
  async (way) => {
    const chain = serverChain("a keyUsage without digitalSignature");
    using server = await serve(chain);
    await expect(ways[way]!(server, chain)).rejects.toThrow(
      /keyUsage without digitalSignature.*issue it again/,
    );
  },
);

test("HTTP/2 is used again after a server renews its certificate, and refuses an invalid one", async () => {
  const chain = serverChain("a plain leaf");
  using server = await serve(chain);
  expect(await overHttp2(server, chain)).toBe("2.0");
  // A request can still meet the connection that the server has just closed.
  const afterChange = (shape: string): Promise<string> => {
    server.use(build(planWith("serverAuth", shape)));
    return overHttp2(server, chain).catch(() => overHttp2(server, chain));
  };
  expect(await afterChange("a wildcard")).toBe("2.0");
  await expect(afterChange("only a common name")).rejects.toThrow("legacy Common Name");
  expect(server.seen.requests).toBe(2);
});

test("a server without HTTP/1.1 gets HTTP/2", async () => {
  const chain = serverChain("a plain leaf");
  using server = await serve(chain, false);
  expect(await overHttp2(server, chain)).toBe("2.0");
});

test("a server with an intermediate gets HTTP/2", async () => {
  const chain = serverChain("an intermediate");
  using server = await serve(chain);
  expect(await overHttp2(server, chain)).toBe("2.0");
});

test.each(["Bun's sockets", "the HTTP/2 engine", "a proxy"])(
  "%s does not reuse a connection that was not verified for a request that must be",
  async (way) => {
    const chain = serverChain("another CA");
    using server = await serve(chain);
    await ways[way]!(server, chain, { rejectUnauthorized: false });
    await expect(ways[way]!(server, chain)).rejects.toThrow("unknown authority");
    expect(server.seen.requests).toBe(1);
  },
);

test.each(["Bun's sockets", "the HTTP/2 engine", "a proxy"])(
  "%s leaves no connection open after close",
  async (way) => {
    const chain = serverChain("a plain leaf");
    using server = await serve(chain);
    const proxy = way === "a proxy" ? () => ({ url: server.proxy }) : undefined;
    const client = new HttpClient({
      http2: way.includes("HTTP/2") ? http2Engine : undefined,
      proxy,
    });
    const tls = { ca: chain.ca, serverName: chain.host };
    await (await client.fetch(`https://${host}:${server.port}/`, { tls })).text();
    expect(await server.connections()).toBeGreaterThan(0);
    client.close();
    await until("the connections to close", async () => (await server.connections()) === 0);
  },
);

test("a POST is not sent again in HTTP/1.1 if its connection in HTTP/2 is corrupted", async () => {
  const { ca, cert, key, host: serverName } = serverChain("a plain leaf");
  const clients: Socket[] = [];
  let requests = 0;
  const server = createSecureServer({ cert, key, allowHTTP1: true }, (_, response) => {
    if (++requests > 1) response.end();
    // A TLS record that cannot be decrypted.
    else clients.at(-1)!.write(Uint8Array.of(23, 3, 3, 0, 32, ...new Uint8Array(32)));
  });
  const relay = createTcpServer((client) => {
    clients.push(client.on("error", () => {}));
    const target = connect((server.address() as AddressInfo).port, host).on("error", () => {});
    client
      .on("close", () => target.destroy())
      .pipe(target)
      .pipe(client);
  });
  using resources = new DisposableStack();
  for (const each of [server, relay]) {
    await once(each.listen(0, host), "listening");
    resources.defer(() => each.close());
  }
  const url = `https://${host}:${(relay.address() as AddressInfo).port}/`;
  using client = new HttpClient({ http2: http2Engine });
  await expect(client.fetch(url, { method: "POST", tls: { ca, serverName } })).rejects.toThrow();
  expect(requests).toBe(1);
});
