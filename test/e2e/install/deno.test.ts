// A control plane on Deno, as a user without Bun starts it, and its data on both runtimes.
//
// @peers deno
// @not-on-deno it chooses the runtimes itself
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findProcesses } from "../../../src/cluster/processes/find.ts";
import { signalProcess } from "../../../src/platform/process.ts";
import { freePorts } from "../../../src/testing/ports.ts";
import { eventually } from "../../../src/testing/until.ts";
import { ok, program, until } from "../support/cluster.ts";
import { deno as denoBinary, kubectlOnPath, onDeno, root } from "../support/tools.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-deno-"));
const data = join(dir, "data");
const env = { HOME: dir, KUBECONFIG: join(data, "admin.kubeconfig") };
const kubectl = (...args: string[]) => ok([kubectlOnPath(), ...args], { env });
const flags = ["--detach", "--port=0", `--data-dir=${data}`];
const up = (on: readonly string[]) => ok([...on, "up", "--control-plane-only", ...flags], { env });

let deno: string[];
beforeAll(() => {
  deno = onDeno();
});
afterAll(async () => {
  await ok([...deno, "down", "--purge", `--data-dir=${data}`], { env });
  rmSync(dir, { recursive: true, force: true });
});

test("'deno task up' starts a control plane, and kubectl works with it", async () => {
  const task = [denoBinary(), "task", "up", "--control-plane-only", ...flags];
  expect(await ok(task, { env })).toContain("console");
  await kubectl("create", "deployment", "web", "--image=web", "--replicas=2");
  await until(
    "two pods",
    async () => (await kubectl("get", "pods", "-o", "name")).trim().split("\n").length === 2,
  );
  const status = await ok([...deno, "status", `--data-dir=${data}`], { env });
  expect(status).toContain("kube-apiserver");
  expect(status).toContain("console");
  expect(await ok([...deno, "version"])).toMatch(/^Deno 2\./m);
});

test("data written on Deno is read on Bun, and the other way round, also after kill -9", async () => {
  for (const [i, on] of [program, deno].entries()) {
    await kubectl("create", "configmap", `before-${i}`);
    // With its supervisor, which would start it again on the same runtime.
    const all = findProcesses((args) => (args.includes(`--data-dir=${data}`) ? {} : undefined));
    for (const signal of ["SIGSTOP", "SIGKILL"] as const)
      for (const found of all) signalProcess(found.process, signal);
    await up(on);
    expect(await kubectl("get", "configmap", `before-${i}`, "-o", "name")).toBe(
      `configmap/before-${i}\n`,
    );
  }
});

test("a store answers as etcd's JSON gateway does", async () => {
  const [port, peer] = (await freePorts(2)) as [number, number];
  const url = `http://127.0.0.1:${port}`;
  const flags = [
    `--data-dir=${join(dir, "store")}`,
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
  ];
  const peers = [
    `--listen-peer-urls=http://127.0.0.1:${peer}`,
    `--initial-advertise-peer-urls=http://127.0.0.1:${peer}`,
  ];
  const store = Bun.spawn(
    [...deno, "store", ...flags, ...peers, `--initial-cluster=default=http://127.0.0.1:${peer}`],
    {
      stdio: ["ignore", "ignore", "ignore"],
    },
  );
  try {
    const ask = async (method: string, body: unknown) =>
      (
        await fetch(`${url}/v3/kv/${method}`, { method: "POST", body: JSON.stringify(body) })
      ).json();
    await until("the store", () => ask("put", { key: btoa("a"), value: btoa("b") }));
    expect(await ask("range", { key: btoa("a") })).toMatchObject({
      count: "1",
      kvs: [{ key: btoa("a"), value: btoa("b") }],
    });
    const buf = [
      join(root, "node_modules/.bin/buf"),
      "curl",
      "--protocol=grpc",
      "--http2-prior-knowledge",
      "--list-services",
      url,
    ];
    expect(await ok(buf)).toContain("etcdserverpb.KV");
  } finally {
    store.kill();
    await store.exited;
  }
});

test("an edge function that may read no file serves a view of a cluster", async () => {
  await ok([
    process.execPath,
    "build",
    "examples/edge/worker.ts",
    "--target=node",
    `--outdir=${join(dir, "edge")}`,
  ]);
  const [port] = freePorts(1);
  const serving = Bun.spawn(
    [denoBinary(), "serve", "--host=127.0.0.1", `--port=${port}`, join(dir, "edge/worker.js")],
    {
      stdio: ["ignore", "ignore", "ignore"],
    },
  );
  const view = (...args: string[]) =>
    ok([kubectlOnPath(), `--server=http://127.0.0.1:${port}`, ...args], {
      env: { HOME: dir, KUBECONFIG: "" },
    });
  try {
    await eventually(async () =>
      expect(await view("get", "pods", "-o", "name")).toBe("pod/web-0\npod/web-1\n"),
    );
  } finally {
    serving.kill();
    await serving.exited;
  }
});
