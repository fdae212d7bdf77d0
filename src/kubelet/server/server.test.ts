import { heapStats } from "bun:jsc";
import { afterAll, beforeAll, expect, setSystemTime, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text as textOf } from "node:stream/consumers";
import { connect as connectTls } from "node:tls";
import { componentInfo } from "../../api/features/z-pages.ts";
import { withDefaults } from "../../api/options/settings.ts";
import { Pki } from "../../cluster/credentials/pki.ts";
import { logger, setLogWriter } from "../../platform/log.ts";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { Code, RpcError } from "../../rpc/model/types.ts";
import { dialExec } from "../../rpc/remotecommand/mod.ts";
import { OciRuntime } from "../../runtime/oci/runtime.ts";
import { StreamingServer } from "../../runtime/streaming/server.ts";
import { httpVersions, openConnection } from "../../testing/open-connection.ts";
import { RunningClock } from "../../testing/running-clock.ts";
import { eventually } from "../../testing/until.ts";
import { KubeletServer, type KubeletServerOptions } from "./server.ts";
import { type ServerSettings, serverOptions } from "./settings.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-kubelet-server-"));
const streaming = new StreamingServer(logger("runtime"));
let server: KubeletServer;
let ca: string;
let admin: { cert: string; key: string };
let untrusted: { cert: string; key: string };

let healthErrors = {};

/** A runtime whose exec echoes its request. */
const exec = async ({
  cmd,
  stdout,
  stderr,
}: {
  cmd: string[];
  stdout: boolean;
  stderr: boolean;
}) => {
  if (cmd[0] === "busy") throw new RpcError(Code.ResourceExhausted, "too many requests");
  const spec = { process: { env: [], args: [] } };
  const target = { id: "c1", bundle: dir, spec, runtime: new OciRuntime("/bin/echo", dir) };
  return {
    url: await streaming.exec({ target, cmd, stdin: false, stdout, stderr, tty: false } as never),
  };
};

beforeAll(async () => {
  const pki = Pki.open(join(dir, "pki"));
  ca = pki.ca.cert;
  admin = pki.leaf({ name: "admin", commonName: "admin", organizations: ["system:masters"] });
  untrusted = await Pki.open(join(dir, "other")).leaf({
    name: "admin",
    commonName: "admin",
    organizations: ["system:masters"],
  });
  const tls = {
    ...pki.leaf({ name: "kubelet", commonName: "node", hosts: ["127.0.0.1"] }),
    clientCa: ca,
  };
  const found = { containers: [{ name: "c", state: "running", id: "c1" }], sandboxes: [] };
  server = await KubeletServer.start({
    serving: { host: "127.0.0.1", port: 0, tls },
    context: {
      transport: {},
      clock: new SimulatedClock(),
      pleg: { get: () => found },
      cri: { runtime: { exec } },
    },
    pods: { pods: [], desiredPods: [], find: () => ({ metadata: { uid: "u" } }) },
    nodeName: "node",
    settings: withDefaults(serverOptions, {}),
    configz: () => ({ maxPods: 110 }),
    componentInfo: componentInfo(
      "kubelet",
      {},
      { kubernetesVersion: "1.36", flags: { "max-pods": "110" } },
      [],
    ),
    healthErrors: () => healthErrors,
    log: logger("kubelet"),
  } as unknown as KubeletServerOptions);
});
afterAll(async () => {
  await server?.stop();
  await streaming.stop();
  rmSync(dir, { recursive: true, force: true });
});

const get = (path: string, client?: { cert: string; key: string }, method = "GET") =>
  fetch(server.address + path, { method, tls: { ca, ...client }, keepalive: false });

test("only /healthz is served to clients without a certificate from the cluster CA", async () => {
  expect(await (await get("/configz", admin)).json()).toEqual({ kubeletconfig: { maxPods: 110 } });
  expect((await get("/configz")).status).toBe(401);
  expect(await (await get("/flagz", admin)).text()).toEndWith("\nmax-pods=110\n");
  expect((await get("/flagz")).status).toBe(401);
  expect((await get("/configz", untrusted)).status).toBe(401);
  expect(await (await get("/healthz")).text()).toBe("ok");
});

test.each([
  ["GET", "/run/ns/p/c"],
  ["DELETE", "/containerLogs/ns/p/c"],
  ["POST", "/pods"],
  ["PUT", "/exec/ns/p/c"],
])("%s %s is refused, because that verb must not grant it", async (method, path) => {
  expect((await get(path, admin, method)).status).toBe(405);
});

test.each([...httpVersions])(
  "an open %s connection gets 401 once its certificate expires",
  async (version) => {
    using connection = await openConnection(version, server.address, { ca, ...admin });
    expect(await connection.status("/pods")).toBe(200);
    setSystemTime(Date.now() + 400 * 86_400_000);
    try {
      expect(await connection.status("/pods")).toBe(401);
    } finally {
      setSystemTime();
    }
  },
);

test("a failed device-plugin check fails /healthz, unless it is excluded", async () => {
  healthErrors = { "device-plugin": "no socket" };
  try {
    const paths = ["/healthz", "/healthz/syncloop", "/healthz?exclude=device-plugin"];
    const responses = await Promise.all(paths.map((path) => get(path, admin)));
    expect(responses.map(({ status }) => status)).toEqual([500, 200, 200]);
  } finally {
    healthErrors = {};
  }
});

test("a runtime with too many streams gives 429 and Retry-After", async () => {
  const socket = connectTls({ host: "127.0.0.1", port: server.port, ca, ...admin });
  socket.write(
    "POST /exec/ns/p/c?command=busy&output=1 HTTP/1.1\r\nHost: node\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n\r\n",
  );
  expect(await textOf(socket)).toMatch(/^HTTP\/1.1 429 .*\r\nRetry-After: 60\r\n/s);
});

test("HEAD returns only the length, and unknown paths return 404", async () => {
  const head = await get("/pods", admin, "HEAD");
  expect([head.status, Number(head.headers.get("content-length")) > 10, await head.text()]).toEqual(
    [200, true, ""],
  );
  expect((await get("/nothing", admin)).status).toBe(404);
  expect((await get("/exec/ns/p/c", admin)).status).toBe(400);
});

test("a command's output comes through, and its connections leave nothing behind", async () => {
  const once = async () => {
    const url = `${server.address}/exec/ns/p/c?command=hello&output=1&error=1`;
    const session = await dialExec(
      { url, tls: { ca, ...admin } },
      { stdin: false, stdout: true, stderr: true, tty: false },
    );
    let output = "";
    for await (const chunk of session.stdout!) output += Buffer.from(chunk).toString();
    expect(await session.status).toMatchObject({ status: "Success" });
    session.close();
    return output;
  };
  /** Process-wide, so earlier tests count too. */
  const connections = () => {
    Bun.gc(true);
    const { TLSSocket = 0, HTTPParser = 0, Tunnel = 0 } = heapStats().objectTypeCounts;
    return TLSSocket + HTTPParser + Tunnel;
  };
  expect(await once()).toEndWith(" c1\n");
  const maxConnections = connections() + 15;
  for (let i = 0; i < 40; i++) await once();
  await eventually(() => expect(connections()).toBeLessThanOrEqual(maxConnections));
});

async function restricted(
  settings: Partial<ServerSettings>,
  context: object = {},
  more: Partial<KubeletServerOptions> = {},
): Promise<{ address: string } & AsyncDisposable> {
  const { options } = server;
  const other = await KubeletServer.start({
    ...options,
    ...more,
    context: { ...options.context, ...context },
    settings: withDefaults(serverOptions, settings),
  });
  return { address: other.address, [Symbol.asyncDispose]: () => other.stop() };
}

const streams = { stdin: false, stdout: true, stderr: true, tty: false };

test("an internal error is logged with its stack, also in a request for a stream", async () => {
  const fail = () => {
    throw new TypeError("broken");
  };
  await using broken = await restricted({}, { pleg: { get: fail } });
  const lines: string[] = [];
  using _ = { [Symbol.dispose]: setLogWriter((line) => lines.push(line)) };
  const tls = { ca, ...admin };
  const url = `${broken.address}/exec/ns/p/c?command=hello&output=1&error=1`;
  await expect(dialExec({ url, tls }, streams)).rejects.toThrow("broken");
  const run = await fetch(`${broken.address}/run/ns/p/c?cmd=ls`, { method: "POST", tls });
  expect(run.status).toBe(500);
  expect(lines.join("").match(/ stack="TypeError.*?server\.test\.ts/g)).toHaveLength(2);
});

test("a container that the runtime no longer has is not found", async () => {
  const runtime = { exec: () => Promise.reject(new RpcError(Code.NotFound, "no container")) };
  await using other = await restricted({}, { cri: { runtime } });
  const url = `${other.address}/exec/ns/p/c?command=a&output=1&error=1`;
  await expect(dialExec({ url, tls: { ca, ...admin } }, streams)).rejects.toThrow('"code":404');
});

test("debugging handlers and the node's logs can be turned off", async () => {
  await using noDebugging = await restricted({ enableDebuggingHandlers: false });
  await using noLogs = await restricted({ enableSystemLogHandler: false });
  const codes = ({ address }: { address: string }, paths: string[]): Promise<number[]> =>
    Promise.all(
      paths.map(
        async (path) => (await fetch(`${address}/${path}`, { tls: { ca, ...admin } })).status,
      ),
    );
  expect(
    await codes(noDebugging, [
      "run/ns/p/c",
      "%72un/ns/p/c",
      "containerLogs/ns/p/c",
      "logs/",
      "configz",
      "pods",
    ]),
  ).toEqual([405, 405, 405, 405, 405, 200]);
  expect(await codes(noLogs, ["logs/", "configz"])).toEqual([405, 200]);
  await expect(
    dialExec(
      { url: `${noDebugging.address}/exec/ns/p/c?command=a`, tls: { ca, ...admin } },
      streams,
    ),
  ).rejects.toThrow("disabled");
});

test("/healthz is open only to clients without credentials, while anonymous ones are allowed", async () => {
  const transport = { create: async () => ({ status: {} }) };
  await using open = await restricted({}, { transport });
  await using closed = await restricted({ anonymousAuth: false }, { transport });
  const user = Pki.open(join(dir, "pki")).leaf({ name: "user", commonName: "user" });
  const statusOf = async (url: string, client = {}, headers = {}): Promise<number> =>
    (await fetch(url, { tls: { ca, ...client }, headers, keepalive: false })).status;
  expect([
    await statusOf(`${open.address}/healthz/ping`),
    await statusOf(`${open.address}/healthz/syncloop`),
    await statusOf(`${open.address}/healthz`, {}, { authorization: "Bearer unknown" }),
    await statusOf(`${open.address}/healthz`, user),
    await statusOf(`${closed.address}/healthz`),
    await statusOf(`${closed.address}/healthz`, admin),
  ]).toEqual([200, 401, 401, 403, 401, 200]);
});

test("/volumes streams its handler's answer to an authorized POST", async () => {
  async function* handleVolumeRequest(method: string, args: unknown): AsyncIterable<Uint8Array> {
    if (method === "broken") throw new Error("no such volume");
    for (const text of [method, JSON.stringify(args)]) yield Buffer.from(text);
  }
  await using serving = await restricted({}, {}, { handleVolumeRequest });
  const post = (url: string, client: object = admin): Promise<Response> =>
    fetch(url, { method: "POST", body: '{"a":1}', tls: { ca, ...client }, keepalive: false });
  const answer = await post(`${serving.address}/volumes/read`);
  expect([answer.status, answer.headers.get("content-type"), await answer.text()]).toEqual([
    200,
    "application/octet-stream",
    'read{"a":1}',
  ]);
  using _ = { [Symbol.dispose]: setLogWriter(() => {}) };
  expect((await post(`${serving.address}/volumes/broken`)).status).toBe(500);
  expect((await post(`${serving.address}/volumes/read`, {})).status).toBe(401);
  expect((await post(`${server.address}/volumes/read`)).status).toBe(404);
});

test("a stream works under an idle timeout, and ends when it is silent", async () => {
  const dial = (address: string) =>
    dialExec(
      { url: `${address}/exec/ns/p/c?command=a&output=1&error=1`, tls: { ca, ...admin } },
      streams,
    );
  await using patient = await restricted({ streamingConnectionIdleTimeout: 60_000 });
  const session = await dial(patient.address);
  expect(Buffer.concat(await Array.fromAsync(session.stdout!)).toString()).toEndWith(" c1\n");
  expect(await session.status).toMatchObject({ status: "Success" });
  session.close();
  using silent = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data() {} } });
  const runtime = { exec: async () => ({ url: `http://127.0.0.1:${silent.port}/` }) };
  using clock = new RunningClock();
  await using strict = await restricted(
    { streamingConnectionIdleTimeout: 1000 },
    { cri: { runtime }, clock },
  );
  await expect(dial(strict.address)).rejects.toThrow(/closed|ended|reset|hang up/i);
});
