// kubun/web, as package.json exports it, in workerd, `wrangler dev` and Deno, with kubectl and Helm
// as clients.
//
// @peers helm kubectl-1.35 deno workerd wrangler
// @not-on-deno it starts no kubun program
// @long
// @reads src/library/ src/store/persistence/ scripts/bundles/web- examples/web/
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { buildWeb } from "../../../scripts/bundles/web-build.ts";
import { testPki } from "../../../src/testing/certificates.ts";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import { freePorts } from "../../../src/testing/ports.ts";
import { eventually } from "../../../src/testing/until.ts";
import { ok, until } from "../support/cluster.ts";
import { helm, kubectl135, root, wrangler } from "../support/tools.ts";
import { serveInDeno, serveInWorkerd, workerdMemory } from "../support/web-runtimes.ts";

const TOKEN = "admin-token";
const CONFIG_MAPS = "/api/v1/namespaces/default/configmaps";
const dir = mkdtempSync(join(tmpdir(), "kubun-web-"));
const pki = testPki();
const serving = { dir, port: freePorts(1)[0]!, tls: pki.issue("server") };
const server = `https://127.0.0.1:${serving.port}/k8s`;
const env = { HOME: dir, KUBECONFIG: join(dir, "kubeconfig") };

const kubectl = (...args: string[]) => ok([kubectl135(), ...args], { env });
const installChart = (...args: string[]) =>
  ok([helm(), ...args, "demo", "examples/chart", "--wait", "--timeout=100s"], { env });
const request = (path: string, method = "GET", body?: object) =>
  fetch(server + path, {
    method,
    headers: { authorization: `Bearer ${TOKEN}`, "content-type": "application/json" },
    body: body && JSON.stringify(body),
    tls: { ca: pki.ca },
  });
const expectReady = async () =>
  expect(await (await until("the server", () => request("/readyz"))).text()).toBe("ok");

beforeAll(async () => {
  const installed = join(dir, "node_modules/kubun");
  const entrypoints = [join(root, "src/library/web.ts")];
  await buildWeb({ entrypoints, outdir: join(installed, "dist/web") });
  await buildWeb({ entrypoints, outdir: join(installed, "dist/workerd"), target: "workerd" });
  cpSync(join(root, "package.json"), join(installed, "package.json"));
  cpSync(join(root, "node_modules/hono"), join(dir, "node_modules/hono"), { recursive: true });
  writeFileSync(
    join(dir, "package.json"),
    JSON.stringify({ type: "module", dependencies: { hono: "*", kubun: "*" } }),
  );
  const kubeconfig = {
    clusters: [{ name: "web", cluster: { server, "certificate-authority-data": btoa(pki.ca) } }],
    users: [{ name: "web", user: { token: TOKEN } }],
    contexts: [{ name: "web", context: { cluster: "web", user: "web" } }],
    "current-context": "web",
  };
  writeFileSync(env.KUBECONFIG, JSON.stringify(kubeconfig), { mode: 0o600 });
  cpSync(join(root, "examples/web/worker.ts"), join(dir, "worker.ts"));
  await ok(
    [
      process.execPath,
      "build",
      "worker.ts",
      "--conditions=workerd",
      "--external=*.wasm",
      "--outfile=worker.js",
    ],
    { cwd: dir },
  );
});

afterAll(() => rmSync(dir, { recursive: true, force: true }));

async function expectExactInt64(): Promise<void> {
  const schema = { openAPIV3Schema: { type: "object", properties: { id: { type: "integer" } } } };
  await request("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", "POST", {
    metadata: { name: "counters.example.com" },
    spec: {
      group: "example.com",
      scope: "Cluster",
      names: { plural: "counters", kind: "Counter" },
      versions: [{ name: "v1", served: true, storage: true, schema }],
    },
  });
  await until("the CRD", async () => (await request("/apis/example.com/v1/counters")).ok);
  const counter = { apiVersion: "example.com/v1", kind: "Counter", metadata: { name: "large" } };
  await request("/apis/example.com/v1/counters", "POST", counter);
  const patched = await kubectl(
    "patch",
    "counters.example.com/large",
    "--type=merge",
    '--patch={"id":9007199254740993}',
    "-o",
    "json",
  );
  expect(patched).toContain('"id": 9007199254740993');
}

/** Uses a new cluster, and returns the token of a service account that may list pods. */
async function useCluster(): Promise<string> {
  await expectReady();
  expect((await fetch(`${server}/version`, { tls: { ca: pki.ca } })).status).toBe(401);
  expect(await installChart("install")).toContain("STATUS: deployed");
  await kubectl("apply", "-f", "examples/hello", "-f", "test/e2e/testdata/websites-crd.yaml");
  await kubectl("rollout", "status", "deployment/hello");
  await kubectl("apply", "-f", "examples/website-operator/website.yaml");
  expect(await kubectl("get", "pods", "-o", "wide")).toMatch(/demo.* Running .*simulated-\d/);
  for (const output of ["plaintext", "plaintext-openapiv2"])
    expect(await kubectl("explain", "pod.spec", "-o", output)).toContain("nodeName");
  expect(await kubectl("top", "nodes")).toContain("simulated-0");
  await kubectl("logs", "deployment/hello");
  const nodes = await request("/kubun.cluster.v1.Objects/List", "POST", {
    apiVersion: "v1",
    kind: "Node",
  });
  expect((await nodes.json()).items).toHaveLength(3);

  await expectExactInt64();

  await kubectl(
    "create",
    "rolebinding",
    "view",
    "--clusterrole=view",
    "--serviceaccount=default:default",
  );
  const token = (await kubectl("create", "token", "default")).trim();
  expect(await kubectl("--token", token, "get", "pods")).toContain("hello-");
  await expect(kubectl("--token", token, "get", "secrets")).rejects.toThrow("Forbidden");
  return token;
}

/** Creates ConfigMaps, and collects the acknowledged ones until the server is gone. */
async function writeUntilKilled(acknowledged: object[]): Promise<void> {
  for (;;) {
    const created = await request(CONFIG_MAPS, "POST", { metadata: { generateName: "load-" } })
      .then((response) => response.json())
      .catch(() => undefined);
    if (!created) return;
    acknowledged.push(created.metadata);
  }
}

test("in Deno with only the network permission, kubectl and Helm work below a path", async () => {
  writeFileSync(
    join(dir, "app.js"),
    `import { Hono } from "hono";
    import { Cluster, createApp } from "kubun/web";
    const cluster = await Cluster.start({ nodes: 3, simulated: true });
    if ("toJSON" in BigInt.prototype) throw new Error("kubun/web has changed a global");
    BigInt.prototype.toJSON = function () { return String(this); };
    export default new Hono().route("/k8s", createApp(cluster, { token: "${TOKEN}" }));`,
  );
  await using _ = serveInDeno("app.js", serving);
  await useCluster();
});

test("in a Durable Object, kubectl and Helm work, and every acknowledged write survives a kill", async () => {
  await using killed = serveInWorkerd(TOKEN, serving);
  const token = await useCluster();
  await expect(kubectl("exec", "deployment/hello", "--", "true")).rejects.toThrow("kubun/web");
  const uids = () =>
    kubectl(
      "get",
      "pods,deployments,services,nodes,websites",
      "-o",
      "jsonpath={.items[*].metadata.uid}",
    );
  const uidsBefore = await uids();
  // JSON doubles each quote, which takes the value above the Durable Object's limit of 2 MB.
  const data = { quotes: '"'.repeat(1_048_000) };
  for (const name of ["large", "shrunk"])
    expect((await request(CONFIG_MAPS, "POST", { metadata: { name }, data })).status).toBe(201);
  await request(`${CONFIG_MAPS}/shrunk`, "PUT", {
    metadata: { name: "shrunk" },
    data: { quotes: "none" },
  });
  const acknowledged: object[] = [];
  const writers = Array.from({ length: 4 }, () => writeUntilKilled(acknowledged));
  await until("some writes", () => acknowledged.length > 40);
  await killed[Symbol.asyncDispose]();
  await Promise.all(writers);

  await using _ = serveInWorkerd(TOKEN, serving);
  await expectReady();
  expect(await uids()).toBe(uidsBefore);
  const items: { metadata: object; data?: { quotes?: string } }[] = (
    await (await request(CONFIG_MAPS)).json()
  ).items;
  expect(items.map(({ metadata }) => metadata)).toEqual(expect.arrayContaining(acknowledged));
  expect(items.flatMap((item) => item.data?.quotes ?? [])).toEqual([data.quotes, "none"]);
  expect(await kubectl("--token", token, "get", "pods")).toContain("hello-");
  expect(await installChart("upgrade", "--set=replicas=4")).toContain("REVISION: 2");
});

/**
 * Copies what wrangler reads in a clone, so that the test leaves nothing in the real one. Returns
 * the example's directory.
 */
function copyClone(): string {
  const clone = join(dir, "clone");
  for (const path of ["package.json", "tsconfig.json", "examples/web"])
    cpSync(join(root, path), join(clone, path), { recursive: true });
  cpSync(join(dir, "node_modules/kubun/dist"), join(clone, "dist"), { recursive: true });
  symlinkSync(join(root, "src"), join(clone, "src"));
  mkdirSync(join(clone, "node_modules/.bin"), { recursive: true });
  symlinkSync(wrangler(), join(clone, "node_modules/.bin/wrangler"));
  return join(clone, "examples/web");
}

test.skipIf(lacks("node"))(
  "the example's own wrangler command serves watches, for kubectl and Helm",
  async () => {
    const cwd = copyClone();
    const [serve, getNodes] = [
      ...readFileSync(join(cwd, "worker.ts"), "utf8").matchAll(/^\/\/ {3}(.*)$/gm),
    ].map(([, line]) => line!);
    const offline = {
      WRANGLER_SEND_METRICS: "false",
      WRANGLER_HIDE_BANNER: "true",
      CLOUDFLARE_CF_FETCH_ENABLED: "false",
      npm_config_offline: "true",
    };
    const shell = {
      HOME: dir,
      PATH: [dirname(kubectl135()), process.env.PATH].join(":"),
    };
    // In a PID namespace, killing the first process ends all of wrangler's. Each test file has its
    // own network, so the port is free.
    await using _ = Bun.spawn(
      ["unshare", "--pid", "--fork", "--kill-child=SIGKILL", "sh", "-c", serve!],
      {
        cwd,
        env: { ...shell, ...offline },
        stdio: ["ignore", "inherit", "inherit"],
        killSignal: "SIGKILL",
      },
    );
    const sh = (script: string): Promise<string> => ok(["sh", "-c", script], { env: shell });
    await eventually(async () => expect(await sh(getNodes!)).toMatch(/^simulated-2 +Ready/m));
    const helmFlags =
      "--kube-apiserver=https://localhost:8787/k8s --kube-token=my-token --kube-insecure-skip-tls-verify";
    expect(
      await sh(
        `${helm()} --kubeconfig /dev/null ${helmFlags} install demo examples/chart --wait --timeout=100s`,
      ),
    ).toContain("deployed");
    const watch = getNodes!.replace(
      "get nodes",
      "get --raw '/api/v1/pods?watch=1&timeoutSeconds=600'",
    );
    expect(
      await sh(`mkfifo ${dir}/events; ${watch} >${dir}/events & head -n1 ${dir}/events; kill $!`),
    ).toContain('"type":"ADDED"');
  },
);

describe.skipIf(lacks(exhaustive))("in test:all, within Cloudflare's limits", () => {
  const MINUTE = 60_000;

  test(
    "5,000 changes of a 500 kB object take less than 100 MB",
    async () => {
      const inspectorPort = freePorts(1)[0]!;
      await using _ = serveInWorkerd(TOKEN, { ...serving, inspectorPort });
      await expectReady();
      await request(`${CONFIG_MAPS}/large`, "DELETE");
      const metadata = { name: "changing" };
      const data = { text: "a".repeat(500_000) };
      await request(CONFIG_MAPS, "POST", { metadata, data });
      let peak = 0;
      for (let i = 1; i <= 5000; i++) {
        const response = await request(`${CONFIG_MAPS}/changing`, "PUT", {
          metadata: { ...metadata, labels: { i: `${i}` } },
          data,
        });
        expect([response.status, (await response.bytes()).length > 500_000]).toEqual([200, true]);
        if (i % 250 === 0) peak = Math.max(peak, await workerdMemory(inspectorPort));
      }
      console.log(`Peak memory: ${Math.round(peak / 1e6)} MB`);
      expect(peak).toBeLessThan(100e6);
    },
    20 * MINUTE,
  );

  test(
    "an idle cluster writes nothing for ten minutes, also after a watcher has left, and then runs its CronJob without a visitor",
    async () => {
      await using _ = serveInWorkerd(TOKEN, serving);
      await expectReady();
      const due = new Date(Date.now() + 13 * MINUTE);
      await kubectl(
        "create",
        "cronjob",
        "later",
        "--image=job:1",
        `--schedule=${due.getUTCMinutes()} * * * *`,
      );
      await kubectl("patch", "cronjob", "later", '--patch={"spec": {"timeZone": "UTC"}}');
      await kubectl("wait", "node", "simulated-0", "--for=condition=Never", "--timeout=2s").catch(
        () => undefined,
      );
      const files = (): string[] => [
        ...new Bun.Glob("clusters/*").scanSync({ cwd: dir, absolute: true }),
      ];
      const lastWrite = (): number => Math.max(...files().map((file) => statSync(file).mtimeMs));
      await until("ten minutes without a write", () => Date.now() - lastWrite() > 10 * MINUTE, {
        productDelay: 11 * MINUTE,
      });
      const hasJob = (): boolean =>
        files().some((file) => readFileSync(file).includes("/registry/jobs/default/later-"));
      await until("the Job in the storage", hasJob, { productDelay: 3 * MINUTE });
    },
    20 * MINUTE,
  );
});
