import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { request as httpsRequest } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type KeyPair, Pki } from "../../cluster/credentials/pki.ts";
import { subjectOf } from "../../platform/crypto/x509/subject.ts";
import { eventually } from "../../testing/until.ts";
import type { Incoming } from "./incoming.ts";
import { Listener } from "./listener.ts";
import { jsonReply, Reply, textReply } from "./reply.ts";

let dir: string;
let ca: string;
let jane: KeyPair;
let listener: Listener;
let port = 0;
let cancelled = 0;

beforeAll(async () => {
  dir = mkdtempSync(join(tmpdir(), "kubun-listener-"));
  const pki = Pki.open(dir);
  ca = pki.ca.cert;
  const serving = pki.leaf({ name: "s", commonName: "server", hosts: ["localhost", "127.0.0.1"] });
  jane = pki.leaf({ name: "c", commonName: "jane", organizations: ["dev"] });
  listener = new Listener({
    host: "127.0.0.1",
    port: 0,
    requestTimeout: 60_000,
    maxStreams: 0,
    tls: { ...serving, clientCa: ca },
    async handler(request: Incoming) {
      if (request.target === "/who")
        return jsonReply(200, request.certificate ? subjectOf(request.certificate) : null);
      if (request.target === "/endless")
        return new Reply(200, {}, async (sink) => {
          while (!sink.signal.aborted) {
            await sink.write("tick\n");
            await Bun.sleep(5);
          }
          cancelled++;
        });
      return textReply(200, String((await request.body(10_000_000))?.byteLength));
    },
    upgrade: (_request, socket) => socket.end("HTTP/1.1 400 Bad Request\r\n\r\n"),
  });
  port = await listener.listen();
});
afterAll(async () => {
  await listener.close();
  rmSync(dir, { recursive: true });
});

interface Answer {
  status: number;
  body: string;
}

/** A request over HTTP/1.1; `first` resolves with the first chunk and breaks off. */
function one(
  path: string,
  options: { body?: Uint8Array; client?: KeyPair; first?: boolean } = {},
): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const req = httpsRequest(
      {
        host: "127.0.0.1",
        port,
        path,
        method: options.body ? "POST" : "GET",
        ca,
        cert: options.client?.cert,
        key: options.client?.key,
        agent: false,
      },
      (res) => {
        let body = "";
        res.on("data", (d) => {
          body += d;
          if (!options.first) return;
          resolve({ status: res.statusCode!, body });
          req.destroy();
        });
        res.on("end", () => resolve({ status: res.statusCode!, body }));
      },
    );
    req.on("error", (e) => reject(e));
    req.end(options.body);
  });
}

/** Sends a request over HTTP/2. */
function two(
  path: string,
  options: { body?: Uint8Array; client?: KeyPair; first?: boolean } = {},
): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const session = connectHttp2(`https://127.0.0.1:${port}`, {
      ca,
      cert: options.client?.cert,
      key: options.client?.key,
    });
    session.on("error", reject);
    const stream = session.request({ ":path": path, ":method": options.body ? "POST" : "GET" });
    let status = 0;
    let body = "";
    const done = () => {
      resolve({ status, body });
      session.destroy();
    };
    stream.on("response", (h) => {
      status = Number(h[":status"]);
    });
    stream.on("data", (d) => {
      body += d;
      if (options.first) done();
    });
    stream.on("end", done);
    stream.on("error", reject);
    stream.end(options.body);
  });
}

for (const [protocol, send] of [
  ["HTTP/1.1", one],
  ["HTTP/2", two],
] as const) {
  test(`${protocol}: a client is known by its certificate, and unknown without one`, async () => {
    expect(JSON.parse((await send("/who", { client: jane })).body)).toMatchObject({
      commonName: "jane",
      organizations: ["dev"],
    });
    expect((await send("/who")).body).toBe("null");
  });
  test(`${protocol}: a large body arrives whole`, async () => {
    expect(await send("/size", { body: new Uint8Array(3_000_000) })).toEqual({
      status: 200,
      body: "3000000",
    });
  });
  test(`${protocol}: a client's disconnect ends its response`, async () => {
    const before = cancelled;
    expect((await send("/endless", { first: true })).body).toStartWith("tick\n");
    await eventually(() => expect(cancelled).toBe(before + 1));
  });
}

test("HTTP/2: a response waits for a short request body in flight, and the stream ends cleanly", async () => {
  const session = connectHttp2(`https://127.0.0.1:${port}`, { ca });
  try {
    const stream = session.request({ ":path": "/who", ":method": "POST", "content-length": "4" });
    let whole = false;
    const answer = new Promise<boolean>((resolve) => stream.on("response", () => resolve(whole)));
    stream.write("ab");
    // Once the server answers a ping, it has processed all earlier frames.
    await new Promise((resolve) => session.ping(resolve));
    await new Promise((resolve) => session.ping(resolve));
    whole = true;
    stream.end("cd");
    const closed = new Promise((resolve) => stream.on("close", () => resolve(stream.rstCode)));
    stream.resume();
    expect(await answer).toBe(true);
    expect(await closed).toBe(0);
  } finally {
    session.destroy();
  }
});

test("a port in use is reported", async () => {
  const again = new Listener({
    host: "127.0.0.1",
    port,
    requestTimeout: 60_000,
    maxStreams: 0,
    tls: { ...jane },
    handler: () => textReply(200, ""),
    upgrade: () => {},
  });
  await expect(again.listen()).rejects.toMatchObject({ code: "EADDRINUSE" });
});
