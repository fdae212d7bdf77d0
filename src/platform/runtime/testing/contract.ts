// What every adapter of the runtime interface must do. The cases use no test framework, so that
// each runtime can run them: as a program, this file prints their results as JSON.
import assert from "node:assert/strict";
import {
  chmodSync,
  closeSync,
  constants,
  mkdtempSync,
  openSync,
  readFileSync,
  readlinkSync,
  rmSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createSecureContext } from "node:tls";
import { issueCertificate } from "../../crypto/certificate.ts";
import { cstring, errno, libc, ptr } from "../../ffi.ts";
import { directFetch } from "../../http/direct-fetch.ts";
import { inheritedDescriptors } from "../inherited-descriptors.ts";
import type {
  ClientTlsOptions,
  Listener,
  ListenOptions,
  Socket,
  SocketAddress,
  SocketHandler,
} from "../model/sockets.ts";
import { runtime } from "../runtime.ts";

const host = "127.0.0.1";
const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
const read = (stream: ReadableStream | undefined): Promise<string> => new Response(stream).text();
const piped = { stdin: "ignore", stdout: "pipe", stderr: "pipe" } as const;

function directory(): Disposable & { path: string } {
  const path = mkdtempSync(join(tmpdir(), "kubun-contract-"));
  return { path, [Symbol.dispose]: () => rmSync(path, { recursive: true }) };
}

function listen(
  address: SocketAddress,
  handler: SocketHandler<unknown>,
  options?: ListenOptions,
): Listener & Disposable {
  const listener = runtime.listen(address, handler, options);
  return Object.assign(listener, { [Symbol.dispose]: () => listener.stop(true) });
}

/** Answers the first chunk, and closes. */
const answering = (answer: (socket: Socket<unknown>, request: string) => string) => ({
  data(socket: Socket<unknown>, chunk: Uint8Array): void {
    socket.write(Buffer.from(answer(socket, text(chunk))));
    socket.end();
  },
});

/** Sends "ping", and returns all that arrives until the connection closes. */
function ping(address: SocketAddress | { fd: number }, tls?: ClientTlsOptions): Promise<string> {
  const { promise, resolve, reject } = Promise.withResolvers<string>();
  const send = (socket: Socket<unknown>) => void socket.write(Buffer.from("<ping>"), 1, 4);
  const received: string[] = [];
  const handler: SocketHandler<unknown> = {
    open: tls ? () => undefined : send,
    handshake: (socket, succeeded, error) => (succeeded ? send(socket) : reject(error)),
    data: (_, chunk) => void received.push(text(chunk)),
    close: () => resolve(received.join("")),
  };
  runtime.connect(address, handler, tls).catch(reject);
  return promise;
}

function certificates() {
  const validity = { notBefore: new Date(0), notAfter: new Date(Date.now() + 86_400_000) };
  const ca = issueCertificate({ commonName: "ca", isCa: true, ...validity });
  const issue = (name: string) =>
    issueCertificate(
      { commonName: "a", usages: ["serverAuth", "clientAuth"], hosts: [name], ...validity },
      ca,
    );
  return { ca: ca.cert, issue };
}

const sockets = {
  async "TCP carries a request and its answer"() {
    using server = listen(
      { host, port: 0 },
      answering((socket, request) => `${request} ${socket.remoteAddress} ${socket.localAddress}`),
    );
    assert.equal(await ping({ host, port: server.port }), `ping ${host} ${host}`);
    assert.match(readlinkSync(`/proc/self/fd/${server.fd}`), /^socket:/);
  },

  async "Unix sockets have a path or an abstract name"() {
    using dir = directory();
    for (const unix of [join(dir.path, "socket"), `\0${dir.path}`]) {
      using _server = listen(
        { unix },
        answering((_, request) => request),
      );
      assert.equal(await ping({ unix }), "ping");
    }
  },

  async "listen throws EADDRINUSE at once, and connect rejects with ECONNREFUSED"() {
    const idle = { data() {} };
    const unix = `\0kubun-contract-${process.pid}`;
    using _named = listen({ unix }, idle);
    assert.throws(() => listen({ unix }, idle), { code: "EADDRINUSE" });
    using server = listen({ host: "localhost", port: 0 }, idle);
    assert.throws(() => listen({ host: "localhost", port: server.port }, idle), {
      code: "EADDRINUSE",
    });
    assert.throws(() => listen({ host: "203.0.113.77", port: 0 }, idle), { code: "EADDRNOTAVAIL" });
    await assert.rejects(ping({ host, port: 1 }), { code: "ECONNREFUSED" });
  },

  async "a full socket takes a short write, and drains without losing a byte"() {
    const all = new Uint8Array(32 << 20).fill(7);
    let sent = 0;
    let shortWrites = 0;
    const send = (socket: Socket<unknown>): void => {
      while (sent < all.length) {
        const length = Math.min(1 << 20, all.length - sent);
        const written = socket.write(all, sent, length);
        sent += written;
        if (written < length) return void shortWrites++;
      }
      socket.end();
    };
    using server = listen({ host, port: 0 }, { data: send, drain: send });
    assert.equal(await ping({ host, port: server.port }), text(all));
    assert.ok(shortWrites > 0);
  },

  async "TLS verifies both sides, negotiates ALPN, and can change its certificate"() {
    const { ca, issue } = certificates();
    const tls = { ca, requestCert: true, rejectUnauthorized: false, protocols: ["h2"] };
    const report = answering((socket) => {
      const isKnown = socket.authorized && socket.getPeerCertificate()?.raw !== undefined;
      return `${isKnown} ${socket.alpnProtocol}`;
    });
    using server = listen({ host, port: 0 }, report, { tls: { ...tls, ...issue("first") } });
    const to = { host, port: server.port };
    const client = { ca, rejectUnauthorized: true, protocols: ["h2"], serverName: "first" };
    assert.equal(await ping(to, { ...client, ...issue("client") }), "true h2");
    assert.equal(await ping(to, client), "false h2");
    await assert.rejects(ping(to, { ...client, serverName: host }));
    await assert.rejects(ping(to, { ...client, ca: certificates().ca }));
    server.useTls({ ...tls, ...issue(host) });
    assert.equal(await ping(to, { ...client, serverName: host }), "false h2");
  },

  async "SNI selects a certificate"() {
    const { ca, issue } = certificates();
    const other = createSecureContext(issue("other"));
    using server = listen(
      { host, port: 0 },
      answering((socket) => `${socket.getServername()}`),
      { tls: issue("usual"), certificateFor: (name) => (name === "other" ? other : undefined) },
    );
    for (const serverName of ["usual", "other"]) {
      const tls = { ca, serverName, rejectUnauthorized: true };
      assert.equal(await ping({ host, port: server.port }, tls), serverName);
    }
  },

  async "UDP carries datagrams, and reports a closed port"() {
    const server = await runtime.bindUdp(
      { host, port: 0 },
      { data: (socket, data, port, from) => void socket.send(data, port, from), error() {} },
    );
    assert.match(readlinkSync(`/proc/self/fd/${server.fd}`), /^socket:/);
    const exchange = async (port: number): Promise<string> => {
      const { promise, resolve, reject } = Promise.withResolvers<string>();
      const handler = { data: (_: unknown, data: Buffer) => resolve(text(data)), error: reject };
      const client = await runtime.connectUdp({ host, port }, handler);
      client.send(Buffer.from("ping"));
      return await promise.finally(() => client.close());
    };
    assert.equal(await exchange(server.port), "ping");
    await assert.rejects(runtime.bindUdp({ host, port: server.port }, { data() {}, error() {} }), {
      code: "EADDRINUSE",
    });
    server.close();
    await assert.rejects(exchange(1), { code: "ECONNREFUSED" });
  },

  async "a request is aborted on a connection that was used before"() {
    const controller = new AbortController();
    const handler = ({ url }: Request) => {
      if (!url.endsWith("/hang")) return new Response("first");
      controller.abort(new Error("enough"));
      return new Promise<Response>(() => {});
    };
    const server = runtime.serveHttp({ host, port: 0 }, handler, {
      idleTimeout: 0,
      maxBodyBytes: 1,
    });
    const url = `http://${host}:${server.port}`;
    await (await directFetch(url)).text();
    await new Promise((done) => setImmediate(done));
    await assert.rejects(directFetch(`${url}/hang`, { signal: controller.signal }), /enough/);
    void server.stop();
  },

  async "HTTP answers with a handler's response, and limits bodies"() {
    const server = runtime.serveHttp(
      { host, port: 0 },
      async (request) => {
        const { pathname } = new URL(request.url);
        if (pathname === "/fail") throw new Error("failed");
        return new Response(`${request.method} ${pathname} ${await request.text()}`);
      },
      {
        idleTimeout: 0,
        maxBodyBytes: 10,
        onError: (error) => new Response(error.message, { status: 500 }),
      },
    );
    const post = (path: string, body: string) =>
      directFetch(`http://${host}:${server.port}${path}`, { method: "POST", body });
    try {
      assert.equal(await (await post("/a", "body")).text(), "POST /a body");
      assert.equal(await (await post("/fail", "")).text(), "failed");
      assert.equal((await post("/a", "more than ten bytes")).status, 413);
    } finally {
      await server.stop();
    }
  },
};

/** Runs one of `childModes` in a new process. */
function ownCommand(mode: keyof typeof childModes): string[] {
  const flags = runtime.name === "Deno" ? ["run", "--allow-all"] : [];
  return [process.execPath, ...flags, import.meta.filename, mode];
}

const childModes = {
  exec: () => runtime.execve("/bin/sh", ["name", "-c", 'echo "$0 $$ $A"'], { A: "value" }),
  keep: () => runtime.execve("/bin/sh", ["sh", "-c", "cat <&7"], {}, inheritedDescriptors()),
  write() {
    runtime.onOutputError(process.stderr, (error) =>
      console.log((error as NodeJS.ErrnoException).code),
    );
    process.stderr.write("one", () => setImmediate(() => process.stderr.write("two")));
  },
};

const processes = {
  async "a child gets its input, environment and directory, and has an exit code"() {
    const script = 'cat; echo "$A $PWD" >&2; exit 3';
    const options = { ...piped, stdin: "pipe", env: { A: "a" }, cwd: "/usr" } as const;
    const child = runtime.spawn(["/bin/sh", "-c", script], options);
    await child.stdin!.write("in");
    await child.stdin!.end();
    const results = await Promise.all([read(child.stdout), read(child.stderr), child.exited]);
    assert.deepEqual(results, ["in", "a /usr\n", 3]);
    const result = runtime.spawnSync(["/bin/sh", "-c", 'echo "$A"; exit 4'], { A: "b" });
    assert.deepEqual(result, { code: 4, stdout: "b\n", stderr: "" });
  },

  async "a signal ends a child with 128 plus its number"() {
    assert.equal(runtime.spawnSync(["/bin/sh", "-c", "kill -KILL $$"], {}).code, 137);
    const child = runtime.spawn(["sleep", "600"], piped);
    child.kill("SIGTERM");
    assert.equal(await child.exited, 143);
  },

  async "a child that handles signals gets each, and keeps its output and exit code"() {
    const script =
      "trap 'echo one' USR1; trap 'echo two; exit 7' TERM; echo; while :; do sleep 0.01; done";
    const child = runtime.spawn(["sh", "-c", script], piped);
    const output = child.stdout!.getReader();
    await output.read();
    for (const [signal, line] of [
      ["SIGUSR1", "one\n"],
      ["SIGTERM", "two\n"],
    ] as const) {
      child.kill(signal);
      assert.equal(text((await output.read()).value!), line);
    }
    assert.equal(await child.exited, 7);
  },

  async "a missing program throws ENOENT, and which finds only executables"() {
    assert.throws(() => runtime.spawn(["kubun-missing"], piped), { code: "ENOENT" });
    assert.throws(() => runtime.spawnSync(["kubun-missing"], {}), { code: "ENOENT" });
    assert.equal(runtime.which("sh", "/etc:/bin"), "/bin/sh");
    assert.equal(runtime.which("passwd", "/etc"), undefined);
    assert.equal(runtime.which("bin", "/usr"), undefined);
  },

  async "a child in a terminal has its size, and is interrupted by Ctrl-C"() {
    let output = "";
    const script = "read line; stty size; exec sleep 600";
    const child = runtime.spawnInTerminal(["sh", "-c", script], (chunk) => {
      output += text(chunk);
      if (output.endsWith("30 100\r\n")) child.write(Uint8Array.of(3));
    });
    child.resize(100, 30);
    child.write(Buffer.from("\n"));
    assert.equal(await child.exited, 130);
    await child.drained;
    child.close();
  },

  async "a child's channel is descriptor 3"() {
    using dir = directory();
    const log = join(dir.path, "log");
    const stderr = openSync(log, "w");
    const script = 'echo log >&2; read line <&3; echo "$line back" >&3';
    const fd = runtime.spawnWithChannel(["/bin/sh", "-c", script], { cwd: "/", env: {}, stderr });
    closeSync(stderr);
    const channel = runtime.streamOf(fd);
    channel.write("there and\n");
    const reply = await new Promise<Buffer>((done) => channel.once("data", done));
    channel.destroy();
    assert.equal(text(reply), "there and back\n");
    assert.equal(readFileSync(log, "utf8"), "log\n");
  },

  async "execve replaces the process"() {
    const child = runtime.spawn(ownCommand("exec"), piped);
    assert.equal(await read(child.stdout), `name ${child.pid} value\n`);
  },

  async "execve can keep an inherited descriptor"() {
    const script = 'echo kept | "$@" 7<&0 </dev/null';
    const child = runtime.spawn(["sh", "-c", script, "sh", ...ownCommand("keep")], piped);
    assert.equal(await read(child.stdout), "kept\n");
  },

  async "a write to a full stderr is an event, and so is the next"() {
    const stderr = openSync("/dev/full", "w");
    const child = runtime.spawn(ownCommand("write"), { ...piped, stderr });
    closeSync(stderr);
    assert.equal(await read(child.stdout), "ENOSPC\nENOSPC\n");
  },

  async "a thread shares memory, and its error does not end the process"() {
    const thread = runtime.startThread(join(import.meta.dirname, "contract-worker.ts"), {
      name: "contract",
    });
    const shared = new Int32Array(new SharedArrayBuffer(4));
    thread.postMessage(shared);
    await new Promise((done) => (thread.onmessage = done));
    assert.equal(shared[0], 42);
    thread.postMessage(null);
    const failure = await new Promise<ErrorEvent>((done) => (thread.onerror = done));
    assert.match(failure.message, /no memory/);
    thread.terminate();
  },
};

const ENOENT = 2;

const others = {
  async "C functions take pointers and null, and set errno"() {
    const time = new BigInt64Array(2);
    assert.equal(libc().clock_gettime(0, ptr(time)), 0);
    assert.ok(Math.abs(Number(time[0]) - Date.now() / 1000) < 3600);
    assert.equal(runtime.readInt32(ptr(Int32Array.of(1, -2).subarray(1))), -2);
    assert.equal(libc().utimensat(-100, ptr(cstring("/kubun-missing")), null, 0), -1);
    assert.equal(errno(), ENOENT);
    assert.throws(() => runtime.dlopen("libkubun-missing.so", { a: { args: [], returns: "i32" } }));
  },

  async "a descriptor from libc is closed in the background"() {
    const pipe = new Int32Array(2);
    libc().pipe2(ptr(pipe), 0);
    runtime.closeDescriptorInBackground(pipe[1]!);
    await new Promise((done) => setImmediate(done));
    // This read ends only when the other side is closed.
    assert.equal(libc().read(pipe[0]!, ptr(new Uint8Array(1)), 1), 0);
    libc().close(pipe[0]!);
  },

  async "access is the kernel's answer"() {
    using dir = directory();
    chmodSync(dir.path, 0o500);
    const write = () => runtime.checkAccess(dir.path, constants.W_OK);
    if (process.geteuid!() === 0) write();
    else assert.throws(write, { code: "EACCES" });
    assert.throws(() => runtime.checkAccess("/kubun-missing", constants.R_OK), {
      code: "ENOENT",
      message: "ENOENT: no such file or directory, access '/kubun-missing'",
    });
  },

  async "bcrypt verifies its own hashes and those of another runtime"() {
    const hash = await runtime.bcryptHash(Buffer.from("pässword"), 4);
    assert.equal(await runtime.bcryptVerify(Buffer.from("pässword"), hash), true);
    assert.equal(await runtime.bcryptVerify(Buffer.from("password"), hash), false);
    const fromBun = "$2b$04$QUWFTz4cn.KJHpBA.L/HHuVXWAEve6TNNdKb6HRdk8uzcv4vx5FfK";
    assert.equal(await runtime.bcryptVerify(Buffer.from("pässword"), fromBun), true);
  },

  async "zstd restores what it compressed"() {
    const compressed = runtime.zstdCompress(Buffer.from("ab".repeat(500)), 1);
    assert.ok(compressed.length < 100);
    assert.equal(text(runtime.zstdDecompress(compressed)), "ab".repeat(500));
  },

  async "a garbage collection frees what is unreachable"() {
    const references = Array.from({ length: 100 }, () => new WeakRef({}));
    await new Promise((done) => setImmediate(done));
    runtime.collectGarbage();
    assert.ok(references.some((reference) => reference.deref() === undefined));
    runtime.releaseMemory();
  },
};

export const contract: Readonly<Record<string, () => Promise<void>>> = {
  ...sockets,
  ...processes,
  ...others,
};

const mode = process.argv[2] as keyof typeof childModes | undefined;

if (import.meta.main && mode) childModes[mode]();
else if (import.meta.main) {
  // An unreferenced socket or child must not end the process before a case has finished.
  setInterval(() => undefined, 1000);
  const results: Record<string, string> = {};
  for (const [name, run] of Object.entries(contract)) {
    console.error(name);
    results[name] = await run().then(
      () => "passed",
      (error: Error) => String(error?.stack).slice(0, 2000),
    );
  }
  process.stdout.write(JSON.stringify(results, null, 1), () => process.exit(0));
}
