// The relay with real sockets on loopback.
//
// @integration
import { afterEach, expect, test } from "bun:test";
import { createHash, randomBytes } from "node:crypto";
import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { logger } from "../../platform/log.ts";
import { run } from "../../platform/process.ts";
import { lacks } from "../../testing/needs.ts";
import { freePort } from "../../testing/ports.ts";
import { eventually } from "../../testing/until.ts";
import { clientRecordPath, readClientRecord } from "./client-records.ts";
import type { Backend, Frontend, Limits } from "./model.ts";
import { Relay } from "./relay.ts";

const ip = "127.0.0.1";
let undo = new AsyncDisposableStack();
afterEach(async () => {
  await undo.disposeAsync();
  undo = new AsyncDisposableStack();
});

function tracked(socket: Socket): Socket {
  undo.defer(() => void socket.destroy());
  return socket.on("error", () => socket.destroy());
}

async function tcpServer(serve: (socket: Socket) => void): Promise<Backend> {
  const server = createServer({ allowHalfOpen: true }, (socket) => serve(tracked(socket)));
  undo.defer(() => void server.close());
  await once(server.listen(0, ip), "listening");
  return { ip, port: (server.address() as AddressInfo).port };
}

async function udpSocket(): Promise<UdpSocket> {
  const socket = undo.use(createSocket("udp4"));
  await once(socket.bind(0, ip), "listening");
  return socket;
}

/** Answers with its name, and the port from which the relay has sent. */
async function udpServer(name: string): Promise<Backend> {
  const socket = await udpSocket();
  socket.on("message", (_, from) => socket.send(`${name} ${from.port}`, from.port, from.address));
  return { ip, port: socket.address().port };
}

/** Starts a relay with one frontend. */
async function relayTo(
  backends: Backend[],
  settings: Partial<Frontend> = {},
  limits: Partial<Limits> = {},
) {
  const relay = undo.adopt(new Relay({ log: logger("test"), limits }), (r) => r.stop());
  const port = freePort();
  const setBackends = async (next: Backend[]): Promise<void> => {
    relay.set("test", [{ protocol: "tcp", ip, port, pools: [{ backends: next }], ...settings }]);
    expect(await relay.apply()).toEqual([]);
  };
  await setBackends(backends);
  const dial = (): Socket => tracked(connect({ host: ip, port, allowHalfOpen: true }));
  const ask = async (client: UdpSocket, to = ip) => {
    client.send("?", port, to);
    const [reply, from] = await once(client, "message");
    return { reply: String(reply), from: from.address };
  };
  return { relay, port, setBackends, dial, ask };
}

const echo = (socket: Socket): void => void socket.pipe(socket);
const digest = (bytes: Buffer): string => createHash("sha1").update(bytes).digest("hex");
const outcomeOf = (socket: Socket): Promise<string> =>
  text(socket).catch((error: NodeJS.ErrnoException) => error.code!);

async function exchange(socket: Socket, message: string): Promise<string> {
  socket.write(message);
  return String((await once(socket, "data"))[0]);
}

test.each([
  ["through pipes", {}],
  ["with one pipe for all", { pipes: 1 }],
  ["without pipes", { pipes: 0 }],
])("%s, a client that does not read holds up only itself, and loses nothing", async (_, limits) => {
  // More than the kernel's socket buffers hold, so that the server has to wait.
  const bytes = Buffer.alloc(48 << 20, randomBytes(65_521));
  const sending = Promise.withResolvers<Socket>();
  const server = await tcpServer((socket) =>
    socket.once("data", (request) => {
      if (String(request) !== "all") return void socket.end("small");
      sending.resolve(socket.end(bytes));
    }),
  );
  const { dial } = await relayTo([server], {}, limits);
  const slow = dial().pause().end("all");
  const sender = await sending.promise;
  for (let i = 0; i < 20; i++) expect(await text(dial().end("some"))).toBe("small");
  expect(sender.writableFinished).toBe(false);
  expect(digest(Buffer.concat(await Array.fromAsync(slow)))).toBe(digest(bytes));
});

test("a server can speak first, and read on after it has closed its side", async () => {
  const received = Promise.withResolvers<string>();
  const server = await tcpServer((socket) => {
    let request = "";
    socket.end("greeting").on("data", (chunk) => {
      request += chunk;
    });
    socket.on("end", () => received.resolve(request));
  });
  const { dial, relay } = await relayTo([server]);
  const client = dial();
  const [[greeting]] = await Promise.all([once(client, "data"), once(client, "end")]);
  expect(String(greeting)).toBe("greeting");
  client.end("afterwards");
  expect(await received.promise).toBe("afterwards");
  await eventually(() => expect(relay.counts.connections).toBe(0));
});

test("the WebAssembly kernel's tables and picks are counted", async () => {
  const backends = [await tcpServer(echo), await tcpServer(echo)];
  const { dial, relay } = await relayTo(backends, { hash: "flow-hash" });
  for (const text of ["a", "b", "c"]) await exchange(dial(), text);
  await eventually(() => expect(relay.kernelCounts).toEqual({ tables: 1, picks: 3 }));
});

test("a reset by the server reaches the client as a reset", async () => {
  const server = await tcpServer((socket) => socket.once("data", () => socket.resetAndDestroy()));
  const client = (await relayTo([server])).dial();
  client.write("request");
  expect(await outcomeOf(client)).toBe("ECONNRESET");
});

test("a backend that refuses is passed over, and without another the client is reset", async () => {
  const refusing = { ip, port: freePort() };
  const { dial, setBackends } = await relayTo([refusing, await tcpServer((s) => s.end("up"))]);
  for (let i = 0; i < 20; i++) expect(await outcomeOf(dial())).toBe("up");
  await setBackends([refusing]);
  expect(await outcomeOf(dial())).toMatch(/^ECONN(RESET|REFUSED)$/);
});

test("a connection outlives its frontend, but not the relay", async () => {
  const { dial, relay } = await relayTo([await tcpServer(echo)]);
  const client = dial();
  expect(await exchange(client, "before")).toBe("before");
  relay.set("test", []);
  await relay.apply();
  expect(await outcomeOf(dial())).toBe("ECONNREFUSED");
  expect(await exchange(client, "after")).toBe("after");
  const outcome = outcomeOf(client);
  await relay.stop();
  expect(await outcome).toBe("ECONNRESET");
});

test("a thread that fails resets its connections, and another takes over", async () => {
  const server = await tcpServer(echo);
  const { dial, setBackends } = await relayTo([server]);
  const client = dial();
  expect(await exchange(client, "before")).toBe("before");
  const outcome = outcomeOf(client);
  const failure = await setBackends([{ ip: "invalid", port: 1 }]).catch(String);
  expect(failure).toContain("the relay's thread failed");
  expect(await outcome).toBe("ECONNRESET");
  await setBackends([server]);
  expect(await exchange(dial(), "after")).toBe("after");
});

test("connections over the limit are reset, until others have ended", async () => {
  const { dial, relay } = await relayTo([await tcpServer(echo)], {}, { connections: 2 });
  const clients = [dial(), dial()];
  await Promise.all(clients.map((client) => exchange(client, "x")));
  expect(await outcomeOf(dial())).toMatch(/^ECONN(RESET|REFUSED)$/);
  expect(relay.counts.overLimit).toBe(1);
  clients[0]!.end();
  await eventually(() => expect(relay.counts.connections).toBe(1));
  expect(await exchange(dial(), "again")).toBe("again");
});

test("a port that is in use is reported, and can move to another owner in one step", async () => {
  const { relay, port, dial } = await relayTo([await tcpServer((s) => s.end("first"))]);
  const pools = [{ backends: [await tcpServer((s) => s.end("second"))] }];
  relay.set("other", [{ protocol: "tcp", ip, port, pools }]);
  expect(await relay.apply()).toMatchObject([{ owner: "other", code: "EADDRINUSE" }]);
  relay.set("test", []);
  expect(await relay.apply()).toEqual([]);
  expect(await text(dial())).toBe("second");
});

test("a UDP flow keeps its backend until that is removed", async () => {
  const [a, b] = [await udpServer("a"), await udpServer("b")];
  const { ask, setBackends } = await relayTo([a], { protocol: "udp" });
  const client = await udpSocket();
  const first = await ask(client);
  await setBackends([a, b]);
  for (let i = 0; i < 10; i++) expect(await ask(client)).toEqual(first);
  await setBackends([b]);
  expect((await ask(client)).reply).toStartWith("b ");
});

test("a UDP flow leaves a backend that refuses", async () => {
  const refusing = { ip, port: freePort() };
  const { port, setBackends, relay } = await relayTo([refusing], { protocol: "udp" });
  const client = await udpSocket();
  const replies: string[] = [];
  client.on("message", (reply) => replies.push(String(reply)));
  await new Promise((resolve) => client.send("?", port, ip, resolve));
  await setBackends([refusing, await udpServer("up")]);
  await eventually(() => {
    client.send("?", port, ip);
    expect(replies[0]).toStartWith("up ");
  });
  await eventually(() => expect(relay.counts.flows).toBe(1));
});

test("a UDP flow over the limit replaces the one that has been idle longest", async () => {
  const { ask, relay } = await relayTo([await udpServer("a")], { protocol: "udp" }, { flows: 2 });
  const [busy, idle, third] = [await udpSocket(), await udpSocket(), await udpSocket()];
  const first = await ask(busy);
  for (const client of [idle, busy, third]) await ask(client);
  expect(await ask(busy)).toEqual(first);
  expect(relay.counts.flows).toBe(2);
});

test("a UDP reply comes from the address that the client has sent to", async () => {
  const { ask } = await relayTo([await udpServer("a")], { protocol: "udp", ip: "0.0.0.0" });
  const client = await udpSocket();
  for (const address of ["127.0.0.2", "127.0.0.3"])
    expect((await ask(client, address)).from).toBe(address);
});

/** Connects as `nc -z` does. */
async function knock(socket: Socket): Promise<string> {
  return once(socket, "connect").then(
    () => "open",
    (error: NodeJS.ErrnoException) => error.code!,
  );
}

test("a port that follows its backends refuses clients while none listens, and stays reserved", async () => {
  const backends = Array.from({ length: 20 }, () => ({ ip, port: freePort() }));
  const { dial, port } = await relayTo(backends, { followsBackends: true });
  const other = undo.adopt(new Relay({ log: logger("test") }), (r) => r.stop());
  other.set("other", [{ protocol: "tcp", ip, port, pools: [] }]);
  for (let round = 0; round < 2; round++) {
    for (let i = 0; i < 10; i++) expect(await knock(dial())).toBe("ECONNREFUSED");
    expect(await other.apply()).toMatchObject([{ code: "EADDRINUSE" }]);
    const server = createServer((socket) => tracked(socket).end("up"));
    undo.defer(() => void server.close());
    await once(server.listen(backends.at(-1)!.port, ip), "listening");
    await eventually(async () => expect(await outcomeOf(dial())).toBe("up"));
    server.close();
    await eventually(async () => expect(await knock(dial())).toBe("ECONNREFUSED"));
  }
});

test("a port that was closed before its backend started carries whole conversations", async () => {
  const backend = { ip, port: freePort() };
  const { dial } = await relayTo([backend], { followsBackends: true });
  const server = createServer((socket) => echo(tracked(socket)));
  undo.defer(() => void server.close());
  await once(server.listen(backend.port, ip), "listening");
  await eventually(async () => expect(await knock(dial())).not.toBe("ECONNREFUSED"));
  const client = dial();
  for (const text of ["one", "two", "three"]) expect(await exchange(client, text)).toBe(text);
});

test("a backend does not see the probes of its port", async () => {
  let accepted = 0;
  const counting = () => tcpServer((socket) => socket.end(String(++accepted)));
  const { dial, setBackends } = await relayTo([await counting()], { followsBackends: true });
  expect(await outcomeOf(dial())).toBe("1");
  await setBackends([await counting()]);
  expect(await outcomeOf(dial())).toBe("2");
});

/** Sends an urgent byte in each direction, and prints what the other end gets. */
const URGENT = `
import select, socket, sys
server = socket.create_server(("${ip}", int(sys.argv[1])))
client = socket.create_connection(("${ip}", int(sys.argv[2])))
backend = server.accept()[0]
for sender, receiver in (client, backend), (backend, client):
    sender.send(b"one"); sender.send(b"!", socket.MSG_OOB); sender.send(b"two")
    sender.shutdown(socket.SHUT_WR)
    select.select([], [], [receiver], 30)
    print(receiver.recv(1, socket.MSG_OOB).decode(), receiver.makefile().read())`;

test.skipIf(lacks("python3")).each([8, 0])(
  "urgent data and what follows it arrive, with %d pipes",
  async (pipes) => {
    const backend = { ip, port: freePort() };
    const { port } = await relayTo([backend], {}, { pipes });
    expect(await run(["python3", "-c", URGENT, String(backend.port), String(port)])).toMatchObject({
      stdout: "! onetwo\n! onetwo\n",
      stderr: "",
    });
  },
);

test("a backend finds its client's address in a record, which ends with the connection", async () => {
  const clientRecordDir = mkdtempSync(join(tmpdir(), "kubun-clients-"));
  undo.defer(() => rmSync(clientRecordDir, { recursive: true }));
  const backend = await tcpServer((socket) => {
    const path = clientRecordPath(clientRecordDir, `${ip}:${socket.remotePort}`, socket.localPort!);
    socket.on("data", () => socket.end(String(readClientRecord(path))));
  });
  const { port } = await relayTo([backend], { clientRecordDir });
  const client = tracked(connect({ host: ip, port, localAddress: "127.0.0.9" }));
  expect(await exchange(client, "?")).toBe("127.0.0.9");
  client.end();
  await eventually(() => expect(readdirSync(clientRecordDir)).toEqual([]));
});
