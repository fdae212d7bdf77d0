// Run by Node: uses @kubernetes/client-node as a program would. Bun's fetch does
// not take the certificate authority that the library passes in an agent.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { PassThrough, Readable } from "node:stream";
import { setTimeout as sleep } from "node:timers/promises";
import * as k8s from "@kubernetes/client-node";

const config = new k8s.KubeConfig();
config.loadFromFile(process.env.KUBECONFIG);
const core = config.makeApiClient(k8s.CoreV1Api);
const namespace = "default";

async function until(what, probe, timeout = 30_000) {
  const deadline = Date.now() + timeout;
  for (;;) {
    const seen = await probe();
    if (seen) return seen;
    if (Date.now() > deadline) throw new Error(`gave up waiting for ${what}`);
    await sleep(20);
  }
}

const configMap = (name, value) => ({ metadata: { name, labels: { test: "client-node" } }, data: { value } });

const payload = randomBytes(5_000_000);

/** The output that has arrived when the status does. */
async function shell(script, stdin = null) {
  const chunks = [];
  const out = new PassThrough().on("data", (chunk) => chunks.push(chunk));
  const status = await new Promise((done, fail) => {
    new k8s.Exec(config).exec(namespace, "echo", "echo", ["sh", "-c", script], out, null, stdin, false, done).catch(fail);
  });
  assert.equal(status.status, "Success");
  return Buffer.concat(chunks);
}

const parts = {
  async copy() {
    // containerd closes stdin once no process holds stdout, so the shell has to outlive cat.
    await shell("cat >/tmp/node && true", Readable.from([payload]));
    for (let i = 0; i < 3; i++) assert.ok(payload.equals(await shell("cat /tmp/node")));
  },

  async portForward() {
    const chunks = [];
    const [input, output] = [new PassThrough(), new PassThrough().on("data", (chunk) => chunks.push(chunk))];
    await new k8s.PortForward(config).portForward(namespace, "echo", [7], output, null, input);
    input.write(payload);
    await until("the echo", () => chunks.reduce((sum, { length }) => sum + length, 0) >= payload.length);
    assert.ok(payload.equals(Buffer.concat(chunks)));
  },

  async apply() {
    const objects = k8s.KubernetesObjectApi.makeApiClient(config);
    const apply = (manager, force) => {
      const body = { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "applied", namespace }, data: { manager } };
      return objects.patch(body, undefined, undefined, manager, force, k8s.PatchStrategy.ServerSideApply);
    };
    assert.deepEqual((await apply("one", false)).data, { manager: "one" });
    await assert.rejects(apply("two", false), { code: 409 });
    assert.deepEqual((await apply("two", true)).data, { manager: "two" });
  },

  async crud() {
    await core.createNamespacedConfigMap({ namespace, body: configMap("a", "1") });
    const read = await core.readNamespacedConfigMap({ namespace, name: "a" });
    assert.deepEqual(read.data, { value: "1" });
    const list = await core.listNamespacedConfigMap({ namespace, labelSelector: "test=client-node" });
    assert.deepEqual(
      list.items.map((i) => i.metadata.name),
      ["a"],
    );
    read.data = { value: "2" };
    await core.replaceNamespacedConfigMap({ namespace, name: "a", body: read });
    await assert.rejects(core.replaceNamespacedConfigMap({ namespace, name: "a", body: read }), { code: 409 });
    const patched = await core.patchNamespacedConfigMap(
      { namespace, name: "a", body: { data: { more: "3" } } },
      k8s.setHeaderOptions("Content-Type", k8s.PatchStrategy.MergePatch),
    );
    assert.deepEqual(patched.data, { value: "2", more: "3" });
    await core.deleteNamespacedConfigMap({ namespace, name: "a" });
    await assert.rejects(core.readNamespacedConfigMap({ namespace, name: "a" }), { code: 404 });
  },

  async pages() {
    const names = ["a", "b", "c", "d", "e"];
    for (const name of names) await core.createNamespacedConfigMap({ namespace, body: configMap(name, "1") });
    const pages = [];
    let next;
    do {
      const page = await core.listNamespacedConfigMap({ namespace, limit: 2, labelSelector: "test=client-node", _continue: next });
      pages.push(page.items.map((i) => i.metadata.name).join(""));
      next = page.metadata._continue;
    } while (next);
    assert.deepEqual(pages, ["ab", "cd", "e"]);
  },

  async watch() {
    const seen = [];
    const list = await core.listNamespacedConfigMap({ namespace });
    const abort = await new k8s.Watch(config).watch(
      `/api/v1/namespaces/${namespace}/configmaps`,
      { resourceVersion: list.metadata.resourceVersion },
      (type, object) => seen.push(`${type} ${object.metadata.name} ${object.data?.value}`),
      () => {},
    );
    await core.createNamespacedConfigMap({ namespace, body: configMap("w", "1") });
    const w = await core.readNamespacedConfigMap({ namespace, name: "w" });
    await core.replaceNamespacedConfigMap({ namespace, name: "w", body: { ...w, data: { value: "2" } } });
    await core.deleteNamespacedConfigMap({ namespace, name: "w" });
    await until("three events", () => seen.length >= 3);
    abort.abort();
    assert.deepEqual(seen, ["ADDED w 1", "MODIFIED w 2", "DELETED w 2"]);
  },

  async informer() {
    const names = new Set();
    const informer = k8s.makeInformer(config, `/api/v1/namespaces/${namespace}/configmaps`, () => core.listNamespacedConfigMap({ namespace }));
    informer.on("add", (o) => names.add(o.metadata.name));
    informer.on("delete", (o) => names.delete(o.metadata.name));
    await core.createNamespacedConfigMap({ namespace, body: configMap("first", "1") });
    await informer.start();
    await until("the first list", () => names.has("first"));
    await core.createNamespacedConfigMap({ namespace, body: configMap("i", "1") });
    await until("the new one", () => names.has("i"));
    await core.deleteNamespacedConfigMap({ namespace, name: "i" });
    await until("it to go", () => !names.has("i"));
    await informer.stop();
  },

  async exec() {
    await core.createNamespacedPod({
      namespace,
      body: {
        metadata: { name: "p" },
        spec: { terminationGracePeriodSeconds: 0, containers: [{ name: "c", image: process.env.BOX, command: ["sh", "-c", "echo up; sleep 600"] }] },
      },
    });
    await until("the pod", async () => (await core.readNamespacedPod({ namespace, name: "p" })).status.phase === "Running");
    assert.equal(await until("its log", () => core.readNamespacedPodLog({ namespace, name: "p" })), "up\n");

    const followed = new PassThrough();
    let log = "";
    followed.on("data", (d) => {
      log += d;
    });
    // The library does not handle the error that its own abort raises on the response.
    followed.on("pipe", (response) => response.on("error", ({ name }) => assert.equal(name, "AbortError")));
    const stop = await new k8s.Log(config).log(namespace, "p", "c", followed, { follow: true, tailLines: 10 });
    await until("the followed log", () => log === "up\n");
    stop.abort();

    const out = new PassThrough();
    let stdout = "";
    out.on("data", (d) => {
      stdout += d;
    });
    const status = await new Promise((done, fail) => {
      new k8s.Exec(config).exec(namespace, "p", "c", ["sh", "-c", "echo inside; exit 3"], out, null, null, false, done).catch(fail);
    });
    await until("its output", () => stdout === "inside\n");
    assert.equal(status.status, "Failure");
    assert.partialDeepStrictEqual?.(status.details.causes[0], { reason: "ExitCode", message: "3" });
    await core.deleteNamespacedPod({ namespace, name: "p" });
  },
};

await parts[process.argv[2]]();
process.exit(0);
