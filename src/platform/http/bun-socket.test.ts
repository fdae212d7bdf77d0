// The client on Bun's sockets, against a server of node:net that writes its responses itself.
import { describe, expect, spyOn, test } from "bun:test";
import { once } from "node:events";
import { mkdtempDisposableSync } from "node:fs";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as turn } from "node:timers/promises";
import { createServer as createTlsServer } from "node:tls";
import { until } from "../../testing/until.ts";
import { addHostAliases } from "../runtime/lookup.ts";
import { runtime } from "../runtime/runtime.ts";
import { serverChain } from "../tls/testing/shapes.ts";
import { BunSocket } from "./bun-socket.ts";
import { HttpClient } from "./client.ts";
import type { Destination } from "./dial.ts";
import type { FetchOptions } from "./request.ts";

const { ca, cert, key, host: serverName } = serverChain("a plain leaf");
const kinds = ["TCP", "TLS", "a Unix socket"] as const;

async function serve(kind: (typeof kinds)[number], handle: (socket: Socket) => void) {
  using undo = new DisposableStack();
  const sockets: Socket[] = [];
  const accept = (socket: Socket): void => {
    sockets.push(socket.on("error", () => {}));
    handle(socket);
  };
  const server = kind === "TLS" ? createTlsServer({ cert, key }, accept) : createServer(accept);
  const directory = undo.use(mkdtempDisposableSync(join(tmpdir(), "kubun-http-")));
  const unix = kind === "a Unix socket" ? join(directory.path, "socket") : undefined;
  await once(server.listen(unix ? { path: unix } : { host: "127.0.0.1", port: 0 }), "listening");
  undo.defer(() => {
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  const client = undo.use(new HttpClient());
  const port = unix ? 80 : (server.address() as AddressInfo).port;
  const fetch = (init?: FetchOptions, scheme = kind === "TLS" ? "https" : "http") =>
    client.fetch(`${scheme}://127.0.0.1:${port}/`, { tls: { ca, serverName }, unix, ...init });
  return Object.assign(undo.move(), { sockets, fetch });
}

const large = Buffer.alloc(6_000_001, "0123456");

describe.each([...kinds])("over %s", (kind) => {
  test("a request that exceeds the socket's buffer arrives whole", async () => {
    const chunks: Buffer[] = [];
    using server = await serve(kind, (socket) =>
      socket.on("data", (chunk: Buffer) => {
        chunks.push(chunk);
        if (chunk.at(-1) === 0) socket.write("HTTP/1.1 204 No Content\r\n\r\n");
      }),
    );
    for (const body of [Buffer.concat([large, Uint8Array.of(0)]), Buffer.of(0)]) {
      await server.fetch({ method: "PUT", body });
      expect(Buffer.concat(chunks.splice(0)).subarray(-body.length).equals(body)).toBe(true);
    }
    expect(server.sockets).toHaveLength(1);
  });

  test("a slow reader gets all that the server wrote before it closed", async () => {
    using server = await serve(kind, (socket) =>
      socket.once("data", () => {
        socket.write("HTTP/1.0 200 OK\r\n\r\n");
        socket.end(large, () => socket.destroy());
      }),
    );
    const chunks: Uint8Array[] = [];
    for await (const chunk of (await server.fetch()).body!) {
      chunks.push(chunk);
      for (let i = 0; i < 5; i++) await turn();
    }
    expect(Buffer.concat(chunks).equals(large)).toBe(true);
  });

  test("a body that nobody reads holds the server back, and its cancellation closes", async () => {
    using server = await serve(kind, (socket) =>
      socket.once("data", () => {
        socket.write("HTTP/1.0 200 OK\r\n\r\n");
        for (let i = 0; i < 4; i++) socket.write(large);
      }),
    );
    const { body } = await server.fetch();
    for (let i = 0; i < 300; i++) await turn();
    expect(server.sockets[0]!.writableLength).toBeGreaterThan(0);
    await body!.cancel();
    await until("the connection to close", () => server.sockets[0]!.destroyed);
  });
});

test("a reset is no end of a body", async () => {
  using server = await serve("TCP", (socket) =>
    socket.once("data", () => socket.write("HTTP/1.0 200 OK\r\n\r\na")),
  );
  const response = await server.fetch();
  server.sockets[0]!.resetAndDestroy();
  await expect(response.text()).rejects.toThrow();
});

test("an abort during the TLS handshake closes the connection", async () => {
  const abort = new AbortController();
  using server = await serve("TCP", (socket) => socket.on("data", () => abort.abort("enough")));
  await expect(server.fetch({ signal: abort.signal }, "https")).rejects.toBe("enough");
  await until("the connection to close", () => server.sockets[0]!.destroyed);
});

test.each<[string, (socket: Socket) => void, RegExp]>([
  ["closes", (socket) => socket.end(), /closed the connection/],
  ["speaks plain HTTP", (socket) => socket.write("HTTP/1.1 400 Bad\r\n\r\n"), /TLS handshake with/],
])("a server that %s during the TLS handshake is named as the cause", async (_, reply, cause) => {
  using server = await serve("TCP", (socket) => socket.once("data", () => reply(socket)));
  await expect(server.fetch({}, "https")).rejects.toThrow(cause);
});

test("a client certificate that cannot be used is named as the cause", async () => {
  using server = await serve("TLS", () => {});
  const tls = { ca, serverName, cert, key: "none" };
  await expect(server.fetch({ tls })).rejects.toThrow("failed to parse the client certificate");
});

/** Starts an attempt whose socket the test opens itself. `calls` are those of that socket. */
function startAttempt(destination: Destination, signal?: AbortSignal) {
  using connect = spyOn(runtime, "connect").mockReturnValue(new Promise<never>(() => {}));
  const dialed = BunSocket.dial(destination, signal);
  const handler = connect.mock.calls[0]![1];
  const calls: (string | symbol)[] = [];
  const socket = new Proxy({}, { get: (_, name) => () => calls.push(name) }) as never;
  return {
    dialed,
    calls,
    open: () => handler.open!(socket),
    close: () => handler.close!(socket),
  };
}

const url = new URL("http://127.0.0.1");

test.each<[Destination, string[]]>([
  [{ url }, ["setNoDelay", "setKeepAlive"]],
  [{ url, unix: "/socket" }, []],
])("a connection to %j gets the options %j", async (destination, options) => {
  const { dialed, calls, open } = startAttempt(destination);
  open();
  await dialed;
  expect(calls).toEqual(options);
});

test("a connection that opens after the abort of its attempt is reset", async () => {
  const abort = new AbortController();
  const { dialed, calls, open } = startAttempt({ url }, abort.signal);
  abort.abort("enough");
  await expect(dialed).rejects.toBe("enough");
  open();
  expect(calls).toEqual(["terminate"]);
});

test("a close without a verdict on the handshake fails the attempt", async () => {
  const { dialed, open, close } = startAttempt({ url: new URL("https://127.0.0.1"), tls: { ca } });
  open();
  close();
  await expect(dialed).rejects.toThrow("closed during the TLS handshake");
});

test("a socket passes on `unref` and `ref`, and its reader ends without waiting for the close", async () => {
  const { dialed, calls, open } = startAttempt({ url, unix: "/socket" });
  open();
  const socket = await dialed;
  socket.unref();
  socket.ref();
  socket.destroy();
  expect([calls, socket.reader.isQuiet]).toEqual([["unref", "ref", "close"], false]);
});

test("an attempt that is aborted during the lookup opens no connection", async () => {
  using _ = addHostAliases([{ ip: "127.0.0.1", hostnames: ["a.test"] }]);
  using connect = spyOn(runtime, "connect").mockReturnValue(new Promise<never>(() => {}));
  const abort = new AbortController();
  const dialed = BunSocket.dial({ url: new URL("http://a.test") }, abort.signal);
  abort.abort("enough");
  await expect(dialed).rejects.toBe("enough");
  await turn();
  expect(connect).not.toHaveBeenCalled();
});

test("a key without a certificate is ignored", async () => {
  using server = await serve("TLS", (socket) =>
    socket.once("data", () => socket.write("HTTP/1.1 204 No Content\r\n\r\n")),
  );
  expect((await server.fetch({ tls: { ca, serverName, cert: "", key: "none" } })).status).toBe(204);
});
