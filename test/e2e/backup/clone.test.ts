// Clones of control planes, and their history. backup.test.ts clones a cluster with a node.
//
// @slow-variants containerd
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as core from "../../../src/api/gen/core/v1.ts";
import { HttpTransport, type RestConfig } from "../../../src/client/http.ts";
import { loadKubeconfig } from "../../../src/client/kubeconfig.ts";
import { configMaps, secrets } from "../../../src/client/resources.ts";
import { Cluster } from "../../../src/library/mod.ts";
import { fillCluster } from "../../../src/testing/many-objects.ts";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import { kubun, ok, program, until } from "../support/cluster.ts";
import { kubectlOnPath } from "../support/tools.ts";

const root = mkdtempSync(join(tmpdir(), "kubun-clone-"));
const env = { KUBUN_HOME: join(root, "home") };
const dirOf = (name: string): string => join(root, name);
const run = (...args: string[]): Promise<string> =>
  ok([...program, ...args], { env, timeout: 300_000 });
const configOf = (name: string): Promise<RestConfig> =>
  loadKubeconfig(join(dirOf(name), "admin.kubeconfig"));
const up = (name: string, ...flags: string[]) =>
  run("up", "--detach", "--control-plane-only", "--port=0", `--data-dir=${dirOf(name)}`, ...flags);

const transports: HttpTransport[] = [];
function connect(config: RestConfig): HttpTransport {
  transports.push(new HttpTransport(config));
  return transports.at(-1)!;
}

const maps = { ...configMaps, namespace: "default" };
const robot = { ...secrets, namespace: "default", name: "robot" };
const tokenIn = (api: HttpTransport): Promise<string> =>
  until("a token", async () => atob((await api.get<core.Secret>(robot)).data?.token ?? ""));

let source: HttpTransport;
beforeAll(async () => {
  await up("source", "--secrets-encryption");
  source = connect(await configOf("source"));
  await source.create({ ...maps, resource: "serviceaccounts" }, { metadata: { name: "robot" } });
  const metadata = {
    name: "robot",
    annotations: { "kubernetes.io/service-account.name": "robot" },
  };
  await source.create(
    { ...secrets, namespace: "default" },
    { metadata, type: "kubernetes.io/service-account-token", stringData: { own: "kept" } },
  );
});
afterAll(async () => {
  for (const transport of transports) transport.close();
  for (const name of readdirSync(root))
    if (name !== "home") await kubun(["down", "--purge", `--data-dir=${dirOf(name)}`], { env });
  rmSync(root, { recursive: true, force: true });
});

test("the history survives kill -9, and a clone of an earlier time has its own credentials", async () => {
  const token = await tokenIn(source);
  await source.create(maps, { metadata: { name: "m" }, data: { a: "1" } });
  const at = new Date().toISOString();
  await source.list(maps);
  await source.patch({ ...maps, name: "m" }, "merge", { data: { a: "2" } });
  await source.delete({ ...maps, name: "m" });
  const pid = () =>
    JSON.parse(readFileSync(join(dirOf("source"), "cluster.json"), "utf8")).pid as number;
  const killed = pid();
  process.kill(killed, "SIGKILL");
  await until("the restart", async () => pid() !== killed && (await source.list(maps)));
  expect(await run("history", "cm/m", `--data-dir=${dirOf("source")}`)).toMatch(
    /created by kubernetes-admin.*updated by kubernetes-admin.*\n- {3}a: "1"\n\+ {3}a: "2"\n.*deleted by kubernetes-admin/s,
  );

  const output = await run("clone", dirOf("source"), dirOf("earlier"), `--at=${at}`);
  expect(output).toContain(`console --data-dir ${dirOf("earlier")}'`);
  const [theirs, own] = [await configOf("source"), await configOf("earlier")];
  const clone = connect(own);
  expect(await clone.get({ ...maps, name: "m" })).toMatchObject({ data: { a: "1" } });
  expect((await clone.get<core.Secret>(robot)).data?.own).toBe(btoa("kept"));
  const ask = (config: RestConfig, credentials: Partial<RestConfig>) =>
    connect({ server: config.server, ca: config.ca, ...credentials }).raw("/api");
  const ownToken = await tokenIn(clone);
  await Promise.all([ask(own, { token: ownToken }), ask(theirs, { token })]);
  await expect(ask(own, { token })).rejects.toMatchObject({ code: 401 });
  await expect(ask(theirs, { token: ownToken })).rejects.toMatchObject({ code: 401 });
  await expect(ask(own, { cert: theirs.cert, key: theirs.key })).rejects.toThrow();

  const get = [kubectlOnPath(), "get", "configmap", "m", "-o", "jsonpath={.data.a}"];
  expect(await run("run", "--from", dirOf("earlier"), "--", ...get)).toBe("1");

  await using inMemory = await Cluster.start({ from: dirOf("source") });
  expect((await inMemory.in("v1/Secret", "default").get("robot")).data?.own).toBe(btoa("kept"));
});

async function expectIndependentClones(
  count: number,
  crds: number,
  objects: number,
): Promise<void> {
  const name = `large-${count}`;
  await up(name);
  const original = connect(await configOf(name));
  await fillCluster(original, crds, objects);
  const names = Array.from({ length: count }, (_, i) => `${name}-${i}`);
  for (let i = 0; i < count; i += 2)
    await Promise.all(
      names.slice(i, i + 2).map((clone) => run("clone", dirOf(name), dirOf(clone))),
    );
  const all = [original, ...(await Promise.all(names.map(configOf))).map(connect)];
  for (const [i, api] of all.entries())
    await api.create(maps, { metadata: { name: `own-${i}`, labels: { own: "" } } });
  const last = {
    group: `g${(crds - 1) % 30}.example.com`,
    version: "v1",
    resource: `things${crds - 1}`,
    namespace: "default",
  };
  const things = (await original.list(last)).items;
  expect(things).not.toBeEmpty();
  for (const [i, api] of all.entries()) {
    expect(
      (await api.list(maps, { labelSelector: "own" })).items.map(({ metadata }) => metadata.name),
    ).toEqual([`own-${i}`]);
    expect((await api.list(maps, { labelSelector: "app" })).items).toHaveLength(objects / 2);
    expect((await api.list(last)).items).toEqual(things);
    if (i === 0) await run("down", "--purge", `--data-dir=${dirOf(name)}`);
  }
}

test("two clones run side by side and outlive their source, and a write to one is in no other", () =>
  expectIndependentClones(2, 3, 20));

test.skipIf(lacks(exhaustive))(
  "20 clones with 300 CRDs and 5000 objects do the same",
  () => expectIndependentClones(20, 300, 5000),
  1_200_000,
);
