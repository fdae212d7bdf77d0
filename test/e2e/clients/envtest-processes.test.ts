// envtest's etcd runs the first API server in its own process. A suite must still be able to treat
// them as two programs.
//
// @slow-variants containerd
import { afterEach, beforeEach, expect, test } from "bun:test";
import { once } from "node:events";
import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  rmSync,
  statSync,
  watch,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import type { Subprocess } from "bun";
import { generateEcKeys, privatePem } from "../../../src/platform/crypto/certificate.ts";
import { directFetch } from "../../../src/platform/http/direct-fetch.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { program, until } from "../support/cluster.ts";

type Program = Subprocess<"ignore", "pipe", "pipe">;
type Environment = Record<string, string>;

const CONFIG_MAPS = "/api/v1/namespaces/default/configmaps";
const separateProcesses = { KUBUN_ENVTEST_PROCESSES: "separate" };

let dir: string;
let socketDir: string;
let etcdUrl: string;
let apiPort: number;
const running: Program[] = [];

beforeEach(() => {
  // A longer path would move the socket out of this directory.
  dir = mkdtempSync("/tmp/kubun-test-");
  socketDir = join(dir, `kubun-envtest-${process.geteuid!()}`);
  etcdUrl = `http://127.0.0.1:${freePort()}`;
  apiPort = freePort();
  writeFileSync(join(dir, "sa.key"), privatePem(generateEcKeys().privateKey));
  writeFileSync(join(dir, "tokens.csv"), "secret,admin,1,system:masters\n");
});

afterEach(async () => {
  await Promise.all(running.splice(0).map((child) => stop(child, "SIGKILL")));
  rmSync(dir, { recursive: true, force: true });
});

function spawn(command: string[], env: Environment): Program {
  const child = Bun.spawn(command, {
    cwd: dir,
    env: { ...process.env, TMPDIR: dir, KUBUN_ENVTEST: "api", ...env },
    stdio: ["ignore", "pipe", "pipe"],
  });
  running.push(child);
  return child;
}

function stop(child: Program, signal: NodeJS.Signals = "SIGTERM"): Promise<number> {
  child.kill(signal);
  return child.exited;
}

const socketPath = (): string => join(socketDir, `${new URL(etcdUrl).port}.sock`);

async function startEtcd(env: Environment = {}, command = [...program, "etcd"]): Promise<Program> {
  const urlFlags = [
    `--listen-client-urls=${etcdUrl}`,
    `--advertise-client-urls=${etcdUrl}`,
    "--listen-peer-urls=http://localhost:0",
  ];
  const etcd = spawn([...command, "--data-dir=etcd", ...urlFlags], env);
  await until("etcd is healthy", async () => (await directFetch(`${etcdUrl}/health`)).ok);
  return etcd;
}

function spawnApiServer(flags: string[] = [], env: Environment = {}): Program {
  const servingFlags = [
    `--secure-port=${apiPort}`,
    "--bind-address=127.0.0.1",
    "--cert-dir=certs",
    "--token-auth-file=tokens.csv",
  ];
  const tokenFlags = [
    "--service-account-issuer=https://test",
    "--service-account-signing-key-file=sa.key",
  ];
  return spawn(
    [
      ...program,
      "kube-apiserver",
      `--etcd-servers=${etcdUrl}`,
      ...servingFlags,
      ...tokenFlags,
      ...flags,
    ],
    env,
  );
}

async function startApiServer(flags: string[] = [], env: Environment = {}): Promise<Program> {
  const server = spawnApiServer(flags, env);
  await untilReady();
  return server;
}

const request = (path: string, body?: object, port = apiPort): Promise<Response> =>
  directFetch(`https://127.0.0.1:${port}${path}`, {
    method: body ? "POST" : "GET",
    body: body && JSON.stringify(body),
    headers: { authorization: "Bearer secret", "content-type": "application/json" },
    tls: { rejectUnauthorized: false },
  });

const untilReady = (port = apiPort) =>
  until("the API server is ready", async () => (await request("/readyz", undefined, port)).ok);
const createConfigMap = async (name: string) =>
  expect((await request(CONFIG_MAPS, { metadata: { name } })).status).toBe(201);

/**
 * Whether an API server has written to etcd over the network, which one in etcd's process never
 * does.
 */
async function hasNetworkWrites(): Promise<boolean> {
  const metrics = await (await directFetch(`${etcdUrl}/metrics`)).text();
  return /^grpc_server_started_total\{.*"Txn".*\} [1-9]/m.test(metrics);
}

/** A program's exit code and output, without the times, process IDs and durations of log lines. */
async function outcomeOf(child: Program) {
  const stderr = (await new Response(child.stderr).text()).replace(
    /^([IWE])\d{4} \S+ +\d+| milliseconds=\d+/gm,
    "$1",
  );
  return {
    code: await child.exited,
    stdout: await new Response(child.stdout).text(),
    stderr: stderr.split("\n").sort(),
  };
}

test("etcd's clients and a second API server share the data of the API server in etcd's process", async () => {
  await startEtcd();
  await startApiServer();
  await createConfigMap("kept");
  await createConfigMap("deleted");
  expect(await hasNetworkWrites()).toBe(false);
  const body = JSON.stringify({ key: btoa("/registry/configmaps/default/deleted") });
  expect(
    await (await directFetch(`${etcdUrl}/v3/kv/deleterange`, { method: "POST", body })).json(),
  ).toMatchObject({ deleted: "1" });
  const secondPort = freePort();
  spawnApiServer([`--secure-port=${secondPort}`]);
  await untilReady(secondPort);
  for (const port of [apiPort, secondPort])
    expect(await (await request(CONFIG_MAPS, undefined, port)).json()).toMatchObject({
      items: [{ metadata: { name: "kept" } }],
    });
});

test.each(["SIGTERM", "SIGKILL"] as const)(
  "after %s, watches end and the API server restarts with other flags",
  async (signal) => {
    const env = { KUBUN_ENVTEST: "full" };
    const etcd = await startEtcd(env);
    const server = await startApiServer(["--shutdown-delay-duration=100ms"], env);
    await createConfigMap("kept");
    expect(await hasNetworkWrites()).toBe(false);
    const watchEnded = Promise.allSettled([(await request(`${CONFIG_MAPS}?watch=true`)).text()]);
    expect(await stop(server, signal)).toBe(signal === "SIGTERM" ? 0 : 137);
    await watchEnded;
    await expect(request("/livez")).rejects.toThrow();
    const restarted = await startApiServer(["--runtime-config=batch/v1=false"]);
    expect([
      (await request(`${CONFIG_MAPS}/kept`)).status,
      (await request("/apis/batch/v1/jobs")).status,
    ]).toEqual([200, 404]);
    expect([await stop(restarted), await stop(etcd), readdirSync(socketDir)]).toEqual([0, 0, []]);
  },
);

test.each(["SIGTERM", "SIGKILL"] as const)(
  "the API server serves again when etcd restarts after %s",
  async (signal) => {
    const etcd = await startEtcd();
    const server = await startApiServer();
    await createConfigMap("kept");
    expect(await stop(etcd, signal)).toBe(signal === "SIGTERM" ? 0 : 137);
    await startEtcd();
    await untilReady();
    expect([(await request(`${CONFIG_MAPS}/kept`)).status, await stop(server)]).toEqual([200, 0]);
  },
);

test.each([
  ["a verbose run", () => ["-v=2"], 0],
  ["an unknown flag", () => ["--no-such-flag"], 2],
  ["a port that is in use", () => [`--secure-port=${new URL(etcdUrl).port}`], 2],
])(
  "both programs have the output and exit codes of separate processes for %s",
  async (_, flags, code) => {
    const run = async (env: Environment) => {
      for (const name of ["etcd", "certs"])
        rmSync(join(dir, name), { recursive: true, force: true });
      const etcd = await startEtcd(env);
      const server = spawnApiServer(flags(), env);
      if (code === 0) {
        await untilReady();
        expect(await hasNetworkWrites()).toBe(env === separateProcesses);
        server.kill();
      }
      expect([await server.exited, await stop(etcd)]).toEqual([code, 0]);
      return Promise.all([etcd, server].map(outcomeOf));
    };
    expect(await run({})).toEqual(await run(separateProcesses));
  },
);

test("etcd's and gRPC's request size limits apply to the API server in its process", async () => {
  await startEtcd();
  await startApiServer();
  const errorsBySize = new Map([
    [1_800_000, "etcdserver: request is too large"],
    [2_200_000, "trying to send message larger than max"],
  ]);
  for (const [size, error] of errorsBySize) {
    const template = {
      spec: { containers: [{ name: "a", image: "a", args: ["x".repeat(size)] }] },
    };
    const response = await request("/api/v1/namespaces/default/podtemplates", {
      metadata: { name: "large" },
      template,
    });
    expect(await response.json()).toMatchObject({
      code: 500,
      message: expect.stringContaining(error),
    });
  }
});

test("etcd's script prints its flags to a pipe, and its whole help to a terminal", async () => {
  expect(await spawn([...program, "envtest", "--dir=assets"], {}).exited).toBe(0);
  const command = [join(dir, "assets/etcd"), "--help"];
  expect((await outcomeOf(spawn(command, {}))).stdout).toContain("--unsafe-no-fsync");
  let output = "";
  await using terminal = new Bun.Terminal({
    data: (_, bytes) => {
      output += Buffer.from(bytes).toString();
    },
  });
  expect(await Bun.spawn(command, { terminal }).exited).toBe(0);
  await until("the help lists the subcommands", () => output.includes("Subcommands"));
});

test.each(["SIGTERM", "SIGKILL"] as const)(
  "%s during the API server's start leaves etcd running and the port free",
  async (signal) => {
    const env = { KUBUN_ENVTEST: "full" };
    const etcd = await startEtcd(env);
    // etcd removes its socket when the API server connects.
    const watcher = watch(socketDir);
    const server = spawnApiServer([], env);
    await once(watcher, "change");
    watcher.close();
    await stop(server, signal);
    const restarted = spawnApiServer();
    await until("the new API server writes", hasNetworkWrites);
    await untilReady();
    expect([await stop(restarted), await stop(etcd)]).toEqual([0, 0]);
  },
);

test.each([
  ["a different environment", [], { TZ: "Pacific/Nauru" }],
  ["an audit log on standard output", ["--audit-log-path=-"], {}],
])("an API server with %s runs in its own process", async (_, flags, env) => {
  await startEtcd();
  await startApiServer([...flags], env);
  expect(await hasNetworkWrites()).toBe(true);
});

test.skipIf(lacks("etcd"))(
  "the API server runs on upstream's etcd, also where a killed etcd has left its socket",
  async () => {
    const killed = await startEtcd();
    expect(statSync(socketDir).mode & 0o777).toBe(0o700);
    await stop(killed, "SIGKILL");
    rmSync(join(dir, "etcd"), { recursive: true });
    await startEtcd({}, ["etcd"]);
    await startApiServer();
    await createConfigMap("stored");
  },
);

/**
 * Listens where etcd would, and expects that neither program replaces that socket or connects to
 * it.
 */
async function expectSocketIsIgnored(changeDirectory: () => void): Promise<void> {
  mkdirSync(socketDir, { mode: 0o700 });
  changeDirectory();
  const path = socketPath();
  let connections = 0;
  await using listener = createServer((socket) => {
    connections++;
    socket.destroy();
  });
  await new Promise<void>((resolve) => listener.listen(path, resolve));
  const { ctimeMs } = statSync(path);
  await startEtcd();
  await startApiServer();
  expect([connections, statSync(path).ctimeMs, await hasNetworkWrites()]).toEqual([
    0,
    ctimeMs,
    true,
  ]);
}

test("a socket directory that other users can access is not used", () =>
  expectSocketIsIgnored(() => chmodSync(socketDir, 0o777)));

test.skipIf(lacks("root"))("a socket directory of another user is not used", () =>
  expectSocketIsIgnored(() => chownSync(socketDir, 65_534, 65_534)),
);
