// Each way to open a TLS connection has the verifier's verdict, not the runtime's.
import { describe, expect, test } from "bun:test";
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { createSecureServer } from "node:http2";
import { type AddressInfo, connect, type Socket } from "node:net";
import { connectTls } from "../sockets.ts";
import { type BuiltChain, build } from "../tls/testing/chains.ts";
import { invalidShapes, planWith, serverChain } from "../tls/testing/shapes.ts";
import { tlsTrustOptions } from "../tls-trust.ts";
import { portableFetch } from "./direct-fetch.ts";
import type { FetchOptions } from "./model/fetch.ts";
import { nodeFetch } from "./node-fetch.ts";

const host = "127.0.0.1";

/** Responds with the HTTP version. Its proxy tunnels to it. */
async function serve({ cert, key }: BuiltChain, allowHTTP1 = true) {
  const sockets = new Set<Socket>();
  const seen = { requests: 0, tunnels: 0 };
  const server = createSecureServer({ cert, key, allowHTTP1 }, (request, response) => {
    seen.requests++;
    response.end(request.httpVersion);
  });
  const proxy = createHttpServer().on("connect", (_, client: Socket) => {
    seen.tunnels++;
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
type Call = (server: Server, chain: BuiltChain) => Promise<string>;

const calling =
  (send: typeof portableFetch, more: (server: Server) => FetchOptions = () => ({})): Call =>
  async (server, { ca, host: serverName }) => {
    const tls = { ...tlsTrustOptions(ca), serverName };
    const init = { method: "POST", body: "secret", proxy: false, tls, ...more(server) } as const;
    return await (await send(`https://${host}:${server.port}/`, init)).text();
  };

const overHttp2 = calling(portableFetch, () => ({ protocol: "http2" }));

const ways: Readonly<Record<string, Call>> = {
  fetch: calling(portableFetch),
  "fetch with HTTP/2": overHttp2,
  "fetch through a proxy": calling(portableFetch, ({ proxy }) => ({ proxy })),
  "node:http": calling(nodeFetch),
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

test.each(["fetch", "fetch with HTTP/2", "node:http", "a socket"])(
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

test("a server with an intermediate gets HTTP/2 once that is known", async () => {
  const chain = serverChain("an intermediate");
  using server = await serve(chain);
  await overHttp2(server, chain);
  expect(await overHttp2(server, chain)).toBe("2.0");
});

test("a request that falls back to node:http keeps its proxy", async () => {
  const chain = serverChain("empty subjects, as Pepr makes them");
  using server = await serve(chain);
  await ways["fetch through a proxy"]!(server, chain);
  expect(server.seen).toEqual({ requests: 1, tunnels: 2 });
});

test("a connection that was not verified is not reused for a request that must be", async () => {
  const chain = serverChain("another CA");
  using server = await serve(chain);
  for (const send of [portableFetch, nodeFetch]) {
    const tls = { ca: chain.ca, serverName: chain.host, rejectUnauthorized: false };
    await calling(send, () => ({ tls }))(server, chain);
    await expect(calling(send)(server, chain)).rejects.toThrow("unknown authority");
  }
});
