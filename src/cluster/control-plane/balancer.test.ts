// @integration
import { afterEach, expect, test } from "bun:test";
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { eventually, until } from "../../testing/until.ts";
import { type Backend, Balancer } from "./balancer.ts";

const undo: (() => unknown)[] = [];
afterEach(async () => {
  for (const f of undo.splice(0).reverse()) await f();
});

/** A fake API server that sends its name to each client and keeps the connection open. */
async function apiserver(
  name: string,
): Promise<Backend & { server: Server; sockets: Set<Socket> }> {
  const sockets = new Set<Socket>();
  const server = createServer((socket) => {
    sockets.add(socket);
    socket.on("error", () => {}).write(name);
  });
  await new Promise<void>((done) => server.listen(0, "127.0.0.1", done));
  undo.push(() => {
    for (const s of sockets) s.destroy();
    server.close();
  });
  return {
    name,
    host: "127.0.0.1",
    port: (server.address() as { port: number }).port,
    server,
    sockets,
  };
}

/** How each server responds to probes. A frozen one does not respond. */
type State = "ready" | "frozen" | "refuses";

async function balancer(
  backends: readonly Backend[],
  states: Record<string, State>,
): Promise<Balancer> {
  const b = new Balancer({
    listen: { host: "127.0.0.1", port: 0 },
    backends,
    probe({ name }, signal) {
      if (states[name] === "ready") return Promise.resolve();
      if (states[name] === "refuses")
        return Promise.reject(Object.assign(new Error("refused"), { code: "ECONNREFUSED" }));
      return new Promise((_, failed) =>
        signal.addEventListener("abort", () => failed(signal.reason as Error)),
      );
    },
  });
  await b.start();
  undo.push(() => b.stop());
  return b;
}

interface Client {
  /** The name of the server at the other end. */
  name: string;
  ended: Promise<void>;
  over: boolean;
  socket: Socket;
}

async function client(b: Balancer): Promise<Client> {
  const socket = connect({ host: "127.0.0.1", port: b.port });
  undo.push(() => socket.destroy());
  const name = await new Promise<string>((done, failed) => {
    socket.once("data", (bytes) => done(String(bytes)));
    socket.once("error", failed);
  });
  const connection: Client = { name, socket, over: false, ended: Promise.resolve() };
  connection.ended = new Promise((done) =>
    socket.once("close", () => {
      connection.over = true;
      done();
    }),
  );
  return connection;
}

const names = async (b: Balancer, n: number) =>
  new Set((await Promise.all(Array.from({ length: n }, () => client(b)))).map((c) => c.name));

test("connections go round-robin to the ready servers", async () => {
  const servers = await Promise.all(["a", "b", "c"].map(apiserver));
  const b = await balancer(servers, { a: "ready", b: "ready", c: "refuses" });
  await eventually(async () => expect(await names(b, 6)).toEqual(new Set(["a", "b"])));
});

test("a frozen server gets no new connections, and its existing ones are closed", async () => {
  const servers = await Promise.all(["a", "b"].map(apiserver));
  const states: Record<string, State> = { a: "ready", b: "ready" };
  const b = await balancer(servers, states);
  await until("both to be ready", async () => (await names(b, 4)).size === 2);
  const [one, two] = [await client(b), await client(b)];
  const [kept, cut] = one.name === "a" ? [one, two] : [two, one];
  states.b = "frozen";
  // The server still accepts connections, as a frozen process does, but the balancer sends it none.
  await eventually(async () => expect(await names(b, 4)).toEqual(new Set(["a"])));
  await cut.ended;
  expect(kept.over).toBe(false);
  states.b = "ready";
  await until("both to be used again", async () => (await names(b, 4)).size === 2);
});

test("probes delayed by local load close no connections", async () => {
  const backends = [await apiserver("a"), await apiserver("b")];
  let probes = 0;
  const probeTimeout = 10;
  const b = new Balancer({
    listen: { host: "127.0.0.1", port: 0 },
    backends,
    probeTimeout,
    async probe({ name }) {
      if (name === "b" || probes++ === 0) return;
      await Bun.sleep(3 * probeTimeout);
      throw new Error("timed out");
    },
  });
  await b.start();
  undo.push(() => b.stop());
  await until("a look at each", () => probes > 0);
  const clients = [await client(b), await client(b)];
  await until("more looks in vain", () => probes > 3);
  expect(clients.map((c) => c.over)).toEqual([false, false]);
});

test("a server that misses probes but answers clients keeps its connections four times as long", async () => {
  const [busy, other] = [await apiserver("busy"), await apiserver("other")];
  let served: Client | undefined;
  let missed = 0;
  const b = new Balancer({
    listen: { host: "127.0.0.1", port: 0 },
    backends: [busy, other],
    probeTimeout: 60_000,
    async probe({ name }) {
      if (name === "other" || !served || served.over) return;
      for (const socket of busy.sockets) socket.write("an answer");
      await once(served.socket, "data");
      missed++;
      throw new DOMException("timed out", "TimeoutError");
    },
  });
  await b.start();
  undo.push(() => b.stop());
  served = [await client(b), await client(b)].find((c) => c.name === "busy")!;
  await served.ended;
  expect(missed).toBe(8);
});

test("a silent server that is starved of CPU keeps its connections until it is found idle", async () => {
  const backends = [await apiserver("starved"), await apiserver("other")];
  let served: Client | undefined;
  let missed = 0;
  const b = new Balancer({
    listen: { host: "127.0.0.1", port: 0 },
    backends,
    probeTimeout: 60_000,
    isBusy: () => missed <= 12,
    async probe({ name }) {
      if (name === "other" || !served || served.over) return;
      missed++;
      throw new DOMException("timed out", "TimeoutError");
    },
  });
  await b.start();
  undo.push(() => b.stop());
  served = [await client(b), await client(b)].find((c) => c.name === "starved")!;
  await served.ended;
  expect(missed).toBe(14);
});

test("while all servers fail, no connection is closed and new ones are still attempted", async () => {
  const servers = await Promise.all(["a", "b"].map(apiserver));
  const states: Record<string, State> = { a: "ready", b: "ready" };
  const b = await balancer(servers, states);
  await until("both to be ready", async () => (await names(b, 4)).size === 2);
  const [one, two] = [await client(b), await client(b)];
  const [onA, onB] = one.name === "a" ? [one, two] : [two, one];
  states.a = "frozen";
  states.b = "frozen";
  await until("none to be ready", () => b.notReady() !== undefined);
  expect(b.notReady()).toBe("no apiserver is ready");
  expect((await names(b, 4)).size).toBe(2);
  expect([onA.over, onB.over]).toEqual([false, false]);
  // Once one server responds, the clients stuck on the other are disconnected.
  states.a = "ready";
  await onB.ended;
  expect(onA.over).toBe(false);
});

test("a server that refuses connections is skipped at once, even within one connection attempt", async () => {
  const [a, c] = [await apiserver("a"), await apiserver("c")];
  const states: Record<string, State> = { a: "ready", c: "ready" };
  const b = await balancer([a, c], states);
  await until("both to be ready", async () => (await names(b, 4)).size === 2);
  await new Promise<void>((done) => {
    c.server.close(() => done());
    c.server.unref();
    done();
  });
  // The server's probes still succeed.
  expect(await names(b, 4)).toEqual(new Set(["a"]));
});
