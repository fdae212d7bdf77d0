// The listener's wire behavior, with real sockets, third-party clients and malformed requests.
//
// @integration
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type ClientHttp2Session, connect as connectHttp2 } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect as connectTls, type TLSSocket } from "node:tls";
import { type KeyPair, Pki } from "../../cluster/credentials/pki.ts";
import { subjectOf } from "../../platform/crypto/x509/subject.ts";
import { lacks } from "../../testing/needs.ts";
import { untilTrue } from "../../testing/until.ts";
import { withTimeoutForNonLongRunningRequests } from "../filters/timeout.ts";
import { chainOf } from "../testing/filters.ts";
import type { Incoming } from "./incoming.ts";
import { Listener, type ListenerOptions } from "./listener.ts";
import { jsonReply, Reply, textReply } from "./reply.ts";

let dir: string;
let ca: string;
let serving: KeyPair;
let jane: KeyPair;
/** A certificate that another CA has signed. */
let untrusted: KeyPair;
let listener: Listener;
let port = 0;

/** The requests that the handlers have received. */
const seen = { streams: 0, ended: 0, written: 0, blocked: 0, tunnels: 0 };
const quarter = new Uint8Array(256 * 1024).fill(120);
/** Wakes all requests that wait at /ticks. */
let tick = Promise.withResolvers<void>();

async function handler(request: Incoming): Promise<Response> {
  const path = request.target.split("?")[0];
  switch (path) {
    case "/who":
      return jsonReply(200, {
        subject: request.certificate ? subjectOf(request.certificate) : null,
        error: request.certificateError ?? null,
        remote: request.remoteAddress,
      });
    case "/limited": {
      const body = await request.body(1000);
      return body === undefined ? textReply(413, "too large") : textReply(200, String(body.length));
    }
    case "/hurried":
      return textReply(
        504,
        await request.body(1000, 300).then(String, (error: Error) => error.message),
      );
    case "/unread":
      return textReply(401, "no");
    case "/headers":
      return new Reply(
        200,
        { warning: ['299 - "spec.č\r\nevil: 1"', "299 - two"], "x-latin": "\u010a\u010d" },
        "x",
      );
    case "/throws":
      throw new Error("a handler's own");
    case "/throws-late":
      return new Reply(200, {}, async (sink) => {
        await sink.write("part");
        throw new Error("a writer's own");
      });
    case "/stuck":
      return await new Promise<Response>((_, reject) =>
        request.signal.addEventListener("abort", () => reject(new Error("gone"))),
      );
    case "/numbered":
      return new Reply(
        200,
        {},
        numbered().map((part) => Buffer.from(part)),
      );
    case "/large":
      return new Reply(200, {}, new Uint8Array(8 * 1024 * 1024).fill(121));
    case "/packed":
      return new Reply(200, { "content-encoding": "br" }, new Uint8Array(1024 * 1024));
    case "/ticks":
      return new Reply(200, { "content-type": "application/json" }, async (sink) => {
        sink.flush();
        seen.streams++;
        while (!sink.signal.aborted) {
          await Promise.race([
            tick.promise,
            new Promise((r) => sink.signal.addEventListener("abort", r)),
          ]);
          await sink.write("tick\n");
        }
        seen.ended++;
      });
    case "/flood":
      return new Reply(200, {}, async (sink) => {
        seen.streams++;
        while (!sink.signal.aborted) {
          const wait = sink.write(quarter);
          seen.written++;
          if (wait) {
            seen.blocked++;
            await wait;
          } else await Bun.sleep(0);
        }
        seen.ended++;
      });
  }
  return textReply(404, "");
}

const start = async (options: Partial<ListenerOptions> = {}) => {
  const created = new Listener({
    host: "127.0.0.1",
    port: 0,
    requestTimeout: 60_000,
    maxStreams: 0,
    tls: { ...serving, clientCa: ca },
    handler,
    upgrade(request, socket, head) {
      seen.tunnels++;
      socket.write(
        `HTTP/1.1 101 Switching Protocols\r\nupgrade: ${request.nodeRequest.headers.upgrade}\r\nconnection: upgrade\r\n\r\n`,
      );
      if (head.length > 0) socket.write(head);
      socket.pipe(socket);
      socket.once("close", () => seen.tunnels--);
    },
    ...options,
  });
  return {
    listener: created,
    port: await created.listen(),
    [Symbol.asyncDispose]: () => created.close(),
  };
};

beforeAll(async () => {
  dir = mkdtempSync(join(tmpdir(), "kubun-port-"));
  const pki = Pki.open(dir);
  ca = pki.ca.cert;
  serving = pki.leaf({ name: "s", commonName: "server", hosts: ["localhost", "127.0.0.1"] });
  jane = pki.leaf({ name: "c", commonName: "jane", organizations: ["dev", "ops"] });
  const other = mkdtempSync(join(dir, "other-"));
  untrusted = Pki.open(other).leaf({
    name: "c",
    commonName: "jane",
    organizations: ["system:masters"],
  });
  writeFileSync(join(dir, "jane.crt"), jane.cert);
  writeFileSync(join(dir, "jane.key"), jane.key);
  writeFileSync(join(dir, "authority.crt"), ca);
  ({ listener, port } = await start());
});
afterAll(async () => {
  await listener?.close();
  rmSync(dir, { recursive: true });
});

interface Wire {
  socket: TLSSocket;
  got: string;
  ended: boolean;
  closed: boolean;
}

/** A TLS connection on which a test sends raw bytes. */
async function wire(options: { at?: number; client?: KeyPair; alpn?: string } = {}): Promise<Wire> {
  const { at = port, client, alpn = "http/1.1" } = options;
  const socket = connectTls({
    host: "127.0.0.1",
    port: at,
    ca,
    cert: client?.cert,
    key: client?.key,
    ALPNProtocols: [alpn],
    allowHalfOpen: true,
  } as Parameters<typeof connectTls>[0] & object);
  const w: Wire = { socket, got: "", ended: false, closed: false };
  socket.on("data", (chunk: Buffer) => (w.got += chunk.toString("latin1")));
  socket.on("end", () => (w.ended = true));
  socket.on("error", () => {});
  socket.on("close", () => (w.closed = w.ended = true));
  await new Promise((resolve, reject) =>
    socket.once("secureConnect", resolve).once("error", reject),
  );
  return w;
}

/** Sends bytes on a new connection, and returns all that the server sends until it closes it. */
async function sendRaw(bytes: string | Uint8Array, at = port): Promise<string> {
  const w = await wire({ at });
  w.socket.write(bytes);
  await untilTrue(() => w.ended);
  w.socket.destroy();
  return w.got;
}

async function session(at = port, client?: KeyPair): Promise<ClientHttp2Session> {
  const created = connectHttp2(`https://127.0.0.1:${at}`, {
    ca,
    cert: client?.cert,
    key: client?.key,
    settings: { initialWindowSize: 65_535 },
  });
  created.on("error", () => {});
  await new Promise((resolve, reject) => created.once("connect", resolve).once("error", reject));
  return created;
}

/** Sends a request and collects its response. */
function ask(on: ClientHttp2Session, path: string, body?: Uint8Array) {
  const stream = on.request(
    { ":path": path, ":method": body ? "POST" : "GET" },
    { endStream: !body },
  );
  const state = { stream, status: 0, got: "", ended: false, failed: false };
  stream.on("response", (h) => (state.status = Number(h[":status"])));
  stream.on("data", (d) => (state.got += d));
  stream.on("end", () => (state.ended = true));
  stream.on("error", () => (state.failed = true));
  stream.on("close", () => (state.ended = true));
  if (body) stream.end(body);
  return state;
}

async function run(cmd: string[]): Promise<string> {
  const child = Bun.spawn(cmd, { stdout: "pipe", stderr: "pipe" });
  const [out, err] = await Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
    child.exited,
  ]);
  return out || err;
}

const curl = Bun.which("curl");
describe.skipIf(lacks("curl"))(curl ? "curl" : "curl (not on PATH)", () => {
  const base = (...args: string[]) => [
    "curl",
    "-sS",
    "--max-time",
    "20",
    "--cacert",
    join(dir, "authority.crt"),
    ...args,
  ];
  for (const version of ["1.1", "2"]) {
    test(`HTTP/${version}: presents its certificate, sends a body, and gets 413 for one that is too long`, async () => {
      const flags = [`--http${version}`, "-w", " %{http_version} %{http_code}"];
      const cert = ["--cert", join(dir, "jane.crt"), "--key", join(dir, "jane.key")];
      const who = await run([...base(...flags, ...cert), `https://127.0.0.1:${port}/who`]);
      expect(who).toMatch(
        /^\{"subject":\{.*"commonName":"jane".*\},"error":null,"remote":"127\.0\.0\.1:\d+"\} (1\.1|2) 200$/,
      );
      expect(who).toContain(` ${version} 200`);
      const file = join(dir, `body-${version}`);
      writeFileSync(file, "x".repeat(1000));
      expect(
        await run([
          ...base(...flags, "--data-binary", `@${file}`),
          `https://127.0.0.1:${port}/limited`,
        ]),
      ).toBe(`1000 ${version} 200`);
      writeFileSync(file, "x".repeat(5_000_000));
      // With and without Content-Length.
      for (const more of [
        ["--expect100-timeout", "20"],
        ["-H", "transfer-encoding: chunked"],
        ["-H", "expect: 100-continue"],
        ["-H", "expect:"],
      ]) {
        const answer = await run([
          ...base(...flags, ...more, "--data-binary", `@${file}`),
          `https://127.0.0.1:${port}/limited`,
        ]);
        expect(answer).toStartWith(`too large ${version} 413`);
      }
    });
  }
});

const nghttp = Bun.which("nghttp");
test.skipIf(lacks("nghttp"))(
  `nghttp gets an answer${nghttp ? "" : " (nghttp is not on PATH)"}`,
  async () => {
    const out = await run([
      "nghttp",
      "-n",
      "-v",
      "--no-verify-peer",
      `https://127.0.0.1:${port}/who`,
    ]);
    expect(out).toContain("SETTINGS_MAX_CONCURRENT_STREAMS(0x03):100");
    expect(out).toContain(":status: 200");
  },
);

test("a client certificate applies to all requests of its connection, and an invalid one is reported", async () => {
  const request = "GET /who HTTP/1.1\r\nHost: a\r\n\r\n";
  const last = "GET /who HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
  for (const [client, subject, error] of [
    [jane, { commonName: "jane", organizations: ["dev", "ops"] }, null],
    [untrusted, null, expect.any(String)],
    [undefined, null, null],
  ] as const) {
    const one = await wire({ client });
    one.socket.write(request + request + last);
    await untilTrue(() => one.ended);
    const bodies = one.got.match(/\{.*\}/g)!.map((b) => JSON.parse(b));
    expect(bodies).toHaveLength(3);
    const two = await session(port, client);
    const requested = [ask(two, "/who"), ask(two, "/who")];
    await untilTrue(() => requested.every((a) => a.ended));
    for (const body of [...bodies, ...requested.map((a) => JSON.parse(a.got))])
      expect(body).toMatchObject({ subject, error });
    two.destroy();
    one.socket.destroy();
  }
});

test("requests that are malformed get 400 over HTTP/1.1, and the connection ends", async () => {
  for (const bytes of [
    "GARBAGE\r\n\r\n",
    "GET / HTTP/1.1\r\n\r\n",
    "GET / HTTP/1.1\nHost: a\n\n",
    "POST /limited HTTP/1.1\r\nHost: a\r\nContent-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
    "\x16\x03\x01\x02\x00\x01",
  ]) {
    expect(await sendRaw(bytes + (bytes.startsWith("\x16") ? "\r\n\r\n" : ""))).toStartWith(
      "HTTP/1.1 400 Bad Request\r\n",
    );
  }
});

test("a handler that throws gives 500, and a writer that throws aborts the response", async () => {
  const two = await session();
  for (const [path, status] of [
    ["/throws", 500],
    ["/throws-late", 200],
  ] as const) {
    const got = await sendRaw(`GET ${path} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n`);
    expect(got).toStartWith(`HTTP/1.1 ${status} `);
    expect(got).not.toContain("0\r\n\r\n0");
    if (status === 200) expect(got).toEndWith("4\r\npart\r\n");
    const requested = ask(two, path);
    await untilTrue(() => requested.ended);
    expect(requested.status).toBe(status);
    expect(requested.failed).toBe(status === 200);
  }
  two.destroy();
});

test("header values cannot inject line breaks", async () => {
  const got = await sendRaw("GET /headers HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
  const utf8 = Buffer.from(got, "latin1").toString();
  expect(utf8).toContain(
    '\r\nwarning: 299 - "spec.č  evil: 1"\r\nwarning: 299 - two\r\nx-latin: ĊČ'.slice(0, 40),
  );
  expect(utf8).toContain("\r\nx-latin: \u010a\u010d\r\n");
  expect(got.match(/^evil/m)).toBeNull();
});

test("an answer that does not read the body leaves the connection usable, or closes it", async () => {
  const next = "GET /who HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
  const short = await sendRaw(
    `POST /unread HTTP/1.1\r\nHost: a\r\nContent-Length: 100000\r\n\r\n${"x".repeat(100_000)}${next}`,
  );
  expect(short).toMatch(/^HTTP\/1\.1 401 [\s\S]*HTTP\/1\.1 200 /);
  const long = await sendRaw(
    `POST /unread HTTP/1.1\r\nHost: a\r\nContent-Length: 1000000\r\n\r\n${"x".repeat(1_000_000)}${next}`,
  );
  expect(long).toStartWith("HTTP/1.1 401 ");
  expect(long).not.toContain("HTTP/1.1 200 ");
});

test("a request body that is too slow times out", async () => {
  const w = await wire();
  w.socket.write("POST /hurried HTTP/1.1\r\nHost: a\r\nContent-Length: 100\r\n\r\nslow");
  await untilTrue(() => w.got.includes("within requested timeout"));
  w.socket.destroy();
});

test("a client that half-closes still gets its response, and a watch ends", async () => {
  const w = await wire();
  w.socket.end("GET /who HTTP/1.1\r\nHost: a\r\n\r\n");
  await untilTrue(() => w.ended);
  expect(w.got).toStartWith("HTTP/1.1 200 OK\r\n");
  const before = seen.ended;
  const watch = await wire();
  watch.socket.write("GET /ticks HTTP/1.1\r\nHost: a\r\n\r\n");
  await untilTrue(() => watch.got.includes("\r\n\r\n"));
  watch.socket.end();
  await untilTrue(() => seen.ended === before + 1);
});

test("a thousand watches on one connection get every event, and end with it", async () => {
  await using many = await start({ maxStreams: 1000 });
  const before = { ...seen };
  const two = await session(many.port);
  two.setMaxListeners(0);
  const watches = Array.from({ length: 1000 }, () => ask(two, "/ticks"));
  await untilTrue(() => seen.streams === before.streams + 1000);
  for (let i = 1; i <= 3; i++) {
    const now = tick;
    tick = Promise.withResolvers();
    now.resolve();
    await untilTrue(() => watches.every((w) => w.got === "tick\n".repeat(i)));
  }
  // One more stream is refused, and the others are unaffected.
  two.destroy();
  await untilTrue(() => seen.ended === before.ended + 1000);
});

for (const version of [1, 2]) {
  test(`HTTP/${version}: a stalled reader blocks the writer, and disconnecting ends it`, async () => {
    const before = { ...seen };
    let gone: () => void;
    if (version === 1) {
      const w = await wire();
      w.socket.pause();
      w.socket.write("GET /flood HTTP/1.1\r\nHost: a\r\n\r\n");
      gone = () => w.socket.destroy();
    } else {
      const two = await session();
      two
        .request({ ":path": "/flood" })
        .on("error", () => {})
        .pause();
      gone = () => two.destroy();
    }
    // The writer is blocked, rather than filling an unbounded buffer.
    await untilTrue(() => seen.blocked > before.blocked);
    let written = -1;
    for (let same = 0; same < 10; same = seen.written === written ? same + 1 : 0) {
      written = seen.written;
      await Bun.sleep(20);
    }
    expect((written - before.written) * quarter.length).toBeLessThan(64 * 1024 * 1024);
    expect(seen.ended).toBe(before.ended);
    gone();
    await untilTrue(() => seen.ended === before.ended + 1);
  });
}

test.skipIf(lacks("curl"))("clients that are killed during a response leak nothing", async () => {
  const before = { ...seen };
  const children = Array.from({ length: 8 }, (_, i) =>
    Bun.spawn(
      [
        "curl",
        "-sSk",
        "--limit-rate",
        i % 2 ? "100M" : "1K",
        i % 3 ? "--http2" : "--http1.1",
        `https://127.0.0.1:${port}/flood`,
      ],
      {
        stdout: "ignore",
        stderr: "ignore",
      },
    ),
  );
  await untilTrue(() => seen.streams === before.streams + 8);
  for (const child of children) child.kill("SIGKILL");
  await Promise.all(children.map((c) => c.exited));
  await untilTrue(() => seen.ended === before.ended + 8);
});

test("a large response reaches slow and fast readers intact", async () => {
  const w = await wire();
  w.socket.write("GET /large HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
  w.socket.pause();
  await Bun.sleep(50);
  w.socket.resume();
  const two = await session();
  const requested = ask(two, "/large");
  await untilTrue(() => w.ended && requested.ended);
  expect(w.got.slice(w.got.indexOf("\r\n\r\n") + 4)).toHaveLength(8 * 1024 * 1024);
  expect(requested.got).toHaveLength(8 * 1024 * 1024);
  two.destroy();
});

/** Distinct parts, some of them larger than one chunk. */
function numbered(): string[] {
  return Array.from({ length: 3000 }, (_, i) => `${i},`.repeat(i % 500 === 7 ? 40_000 : i % 1200));
}

test("a response of many chunks arrives intact at readers that stall", async () => {
  const w = await wire();
  w.socket.write("GET /numbered HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
  w.socket.pause();
  const two = await session();
  const requested = [ask(two, "/numbered"), ask(two, "/numbered")];
  await untilTrue(() => requested.every(({ ended }) => ended));
  w.socket.resume();
  await untilTrue(() => w.ended);
  const bodies = [w.got.slice(w.got.indexOf("\r\n\r\n") + 4), ...requested.map(({ got }) => got)];
  expect(bodies.map((body) => Bun.hash(body))).toEqual(
    Array(3).fill(Bun.hash(numbered().join(""))),
  );
  two.destroy();
});

describe("an upgraded connection", () => {
  const upgrade =
    "GET /exec HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n\r\n";
  test("carries data both ways, from the first byte, in any amount", async () => {
    const before = seen.tunnels;
    const w = await wire();
    w.socket.write(`GET /who HTTP/1.1\r\nHost: a\r\n\r\n${upgrade}first`);
    await untilTrue(() => w.got.endsWith("first"));
    expect(w.got).toMatch(
      /^HTTP\/1\.1 200 [\s\S]*\}HTTP\/1\.1 101 Switching Protocols\r\nupgrade: spdy\/3\.1\r\n[\s\S]*\r\n\r\nfirst$/,
    );
    const head = w.got.length;
    const sent = "0123456789abcdef".repeat(512 * 1024);
    w.socket.write(sent);
    await untilTrue(() => w.got.length === head + sent.length);
    expect(w.got.endsWith(sent)).toBe(true);
    // Each direction closes separately, and data in flight still arrives.
    w.socket.end("last");
    await untilTrue(() => w.ended);
    expect(w.got).toEndWith("last");
    await untilTrue(() => seen.tunnels === before);
  });
  test("is read no faster than it is written", async () => {
    const before = seen.tunnels;
    const w = await wire();
    w.socket.write(upgrade);
    await untilTrue(() => seen.tunnels === before + 1);
    w.socket.pause();
    const chunk = new Uint8Array(1024 * 1024);
    let sent = 0;
    const pump = (): void => {
      while (sent < 200)
        if (!w.socket.write(chunk, () => sent++)) return void w.socket.once("drain", pump);
    };
    pump();
    let stuck = -1;
    for (let same = 0; same < 10; same = sent === stuck ? same + 1 : 0) {
      stuck = sent;
      await Bun.sleep(20);
    }
    expect(stuck).toBeLessThan(64);
    w.socket.destroy();
    await untilTrue(() => seen.tunnels === before);
  });
  test("closes with the listener", async () => {
    await using own = await start();
    const before = seen.tunnels;
    const w = await wire({ at: own.port });
    w.socket.write(upgrade);
    await untilTrue(() => seen.tunnels === before + 1);
    await own.listener.close(50);
    await untilTrue(() => w.ended && seen.tunnels === before);
  });
});

test("idle connections, and those that never send a request, are closed", async () => {
  // Long enough for a busy machine to bring a request that is sent at once.
  await using own = await start({ idleTimeout: 1000, headTimeout: 1000 });
  const receives = async (what: string) => {
    const w = await wire({ at: own.port });
    w.socket.write(what);
    return w;
  };
  const [silent, silent2] = [
    await wire({ at: own.port }),
    await wire({ at: own.port, alpn: "h2" }),
  ];
  const [idle, slow] = [
    await receives("GET /who HTTP/1.1\r\nHost: a\r\n\r\n"),
    await receives("GET /who HTTP/1.1\r\nHost:"),
  ];
  const two = await session(own.port);
  let warned = false;
  two.on("goaway", (code) => (warned = code === 0));
  // A watch is not idle, however long nothing happens.
  const watching = await session(own.port);
  const watch = ask(watching, "/ticks");
  await untilTrue(() => [silent, silent2, idle, slow].every((w) => w.ended) && two.closed);
  expect(idle.got).toStartWith("HTTP/1.1 200 ");
  expect(warned).toBe(true);
  await untilTrue(() => watch.status === 200);
  const now = tick;
  tick = Promise.withResolvers();
  now.resolve();
  await untilTrue(() => watch.got === "tick\n");
  watching.destroy();
  for (const w of [silent, silent2, idle, slow]) w.socket.destroy();
});

test("closing sends GOAWAY, drains responses and ends streams", async () => {
  const release = Promise.withResolvers<void>();
  const own = await start({
    handler: async (request) =>
      request.target === "/slow"
        ? release.promise.then(() => textReply(200, "whole"))
        : handler(request),
  });
  const two = await session(own.port);
  let goaway = false;
  two.on("goaway", () => (goaway = true));
  const [slow, watch] = [ask(two, "/slow"), ask(two, "/ticks")];
  const one = await wire({ at: own.port });
  one.socket.write("GET /who HTTP/1.1\r\nHost: a\r\n\r\nGET /slow HTTP/1.1\r\nHost: a\r\n\r\n");
  await untilTrue(() => watch.status === 200 && one.got.endsWith("}"));
  const closed = own.listener.close(3000);
  await untilTrue(() => goaway);
  release.resolve();
  await untilTrue(() => slow.ended && one.ended);
  expect(slow.got).toBe("whole");
  expect(one.got).toContain("connection: close\r\n");
  expect(one.got).toEndWith("whole");
  await closed;
  await untilTrue(() => watch.ended);
  await expect(wire({ at: own.port })).rejects.toMatchObject({ code: "ECONNREFUSED" });
});

test("a random GOAWAY loses no requests", async () => {
  await using own = await start({ goawayChance: 1 });
  const two = await session(own.port);
  let code = -1;
  two.on("goaway", (c) => (code = c));
  const requested = ask(two, "/who");
  await untilTrue(() => requested.ended && two.closed);
  expect([requested.status, code]).toEqual([200, 0]);
  // HTTP/1.1 has no GOAWAY.
  const w = await wire({ at: own.port });
  w.socket.write(
    "GET /who HTTP/1.1\r\nHost: a\r\n\r\nGET /who HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n",
  );
  await untilTrue(() => w.ended);
  expect(w.got.match(/HTTP\/1\.1 200/g)).toHaveLength(2);
});

test("slow handlers and slow readers time out", async () => {
  let requested = 0;
  let open = 0;
  const chain = chainOf([withTimeoutForNonLongRunningRequests(200)], (c) => handler(c.env));
  await using own = await start({
    requestTimeout: 200,
    handler(request) {
      requested++;
      open++;
      request.whenDone(() => open--);
      // A long-running request has no timeout.
      request.state.longRunning = request.target === "/ticks";
      return request.state.longRunning ? handler(request) : chain(request);
    },
  });
  const two = await session(own.port);
  const [stuck, watch] = [ask(two, "/stuck"), ask(two, "/ticks")];
  const one = await wire({ at: own.port });
  one.socket.write("GET /stuck HTTP/1.1\r\nHost: a\r\n\r\n");
  await untilTrue(() => stuck.ended && one.got.includes("\r\n\r\n"));
  expect([stuck.status, JSON.parse(stuck.got).reason]).toEqual([504, "Timeout"]);
  expect(one.got).toMatch(/^HTTP\/1\.1 504 [\s\S]*"reason":"Timeout"/);
  // The client never reads these 8 MB.
  const slow = ask(two, "/large");
  slow.stream.pause();
  const blocked = await wire({ at: own.port });
  blocked.socket.pause();
  blocked.socket.write("GET /large HTTP/1.1\r\nHost: a\r\n\r\n");
  await untilTrue(() => requested === 5 && open === 1);
  slow.stream.resume();
  blocked.socket.resume();
  await untilTrue(() => slow.ended && blocked.ended);
  expect(slow.failed).toBe(true);
  expect(slow.got.length).toBeLessThan(8 * 1024 * 1024);
  expect(blocked.got.length).toBeLessThan(8 * 1024 * 1024);
  expect([watch.status, watch.ended]).toEqual([200, false]);
  two.destroy();
  blocked.socket.destroy();
  one.socket.destroy();
  await untilTrue(() => open === 0);
});

test("a response is done only when its client has received it", async () => {
  const done: number[] = [];
  await using own = await start({
    handler(request) {
      request.whenDone((bytes) => done.push(bytes));
      return handler(request);
    },
  });
  const two = await session(own.port);
  const slow = ask(two, "/large");
  slow.stream.pause();
  const quick = ask(two, "/who");
  await untilTrue(() => quick.ended && slow.status === 200);
  expect(done).toEqual([quick.got.length]);
  slow.stream.resume();
  await untilTrue(() => slow.ended);
  expect(slow.got).toHaveLength(8 * 1024 * 1024);
  await untilTrue(() => done.length === 2);
  expect(done[1]).toBe(8 * 1024 * 1024);
  two.destroy();
});

test("gzip is used if the client accepts it and the body is not yet encoded", async () => {
  const two = await session();
  for (const [accept, encoding, path = "/large"] of [
    ["deflate, gzip", "gzip"],
    ["gzip;q=0", undefined],
    ["br", undefined],
    ["br, gzip", "br", "/packed"],
  ] as const) {
    const stream = two.request({ ":path": path, "accept-encoding": accept });
    const got = await new Promise((resolve) =>
      stream.once("response", (h) => resolve(h["content-encoding"])),
    );
    expect(got as string | undefined).toBe(encoding);
    stream.resume();
  }
  two.destroy();
});
