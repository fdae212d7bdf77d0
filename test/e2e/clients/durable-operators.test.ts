// An operator in a Durable Object, in workerd.
//
// @peers workerd
// @not-on-deno it starts no kubun program
// @long
// @needs time
// @reads src/library/durable- examples/website-operator/
import { afterAll, beforeAll, test } from "bun:test";
import {
  cpSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { websites } from "../../../examples/website-operator/websites.ts";
import { testPki } from "../../../src/testing/certificates.ts";
import { exhaustive, lacks } from "../../../src/testing/needs.ts";
import { freePort } from "../../../src/testing/ports.ts";
import { installWebPackage } from "../../../src/testing/web-package.ts";
import { ok, until } from "../support/cluster.ts";
import { root } from "../support/tools.ts";
import { serveInWorkerd } from "../support/web-runtimes.ts";

const HOUR = 3_600_000;
const example = join(root, "examples/website-operator");
const dir = mkdtempSync(join(tmpdir(), "kubun-durable-"));
const pki = testPki();
const serving = { dir, port: freePort(), tls: pki.issue("server") };

/** A POST applies manifests. A GET returns the alarm, and does not wake the cluster. */
const WORKER = `import { builtin, DurableCluster } from "kubun/web";
import { websiteOperator } from "./websites.ts";

const reminders = {
  of: builtin("v1/ConfigMap"),
  when: ({ data }) => data?.due !== undefined,
  async reconcile({ metadata: { name, namespace }, data }, { client }) {
    if (Date.now() < data.due) return { requeueAfter: data.due - Date.now() };
    await client.apply("v1/Secret", { metadata: { name, namespace } });
  },
};

export class ClusterObject {
  constructor({ storage }) {
    const operators = [websiteOperator, reminders];
    this.storage = storage;
    this.cluster = new DurableCluster(storage, { nodes: 1, simulated: true, operators });
  }
  async fetch(request) {
    const manifests = await request.text();
    if (manifests) await this.cluster.use((cluster) => cluster.apply(manifests));
    return Response.json({ alarm: await this.storage.getAlarm() });
  }
  alarm() {
    return this.cluster.alarm();
  }
}

export default { fetch: (request, env) => env.CLUSTERS.getByName("default").fetch(request) };`;

async function call(body?: string): Promise<{ alarm: number | null }> {
  const init = { method: body ? "POST" : "GET", body, tls: { ca: pki.ca } };
  return (await fetch(`https://127.0.0.1:${serving.port}/`, init)).json();
}

const files = (): string[] => [
  ...new Bun.Glob("clusters/*").scanSync({ cwd: dir, absolute: true }),
];
const untilStored = (key: string) =>
  until(key, () => files().some((file) => readFileSync(file).includes(`/registry/${key}`)), {
    productDelay: 40_000,
  });
const untilAsleep = () => until("no alarm", async () => (await call()).alarm === null);

async function createWebsite(name: string): Promise<void> {
  await until("workerd", () => call(JSON.stringify(websites.crd)));
  await call(
    `{apiVersion: example.com/v1, kind: Website, metadata: {name: ${name}}, spec: {pages: {/: Hello}}}`,
  );
  await untilStored(`pods/default/${name}`);
}

beforeAll(async () => {
  await installWebPackage(dir, "workerd");
  cpSync(join(example, "websites.ts"), join(dir, "websites.ts"));
  symlinkSync(join(root, "node_modules/zod"), join(dir, "node_modules/zod"));
  writeFileSync(join(dir, "worker.ts"), WORKER);
  const flags = [
    "--conditions=workerd",
    "--external=*.wasm",
    "--define=process.env.SERVER_IMAGE=null",
  ];
  await ok([process.execPath, "build", "worker.ts", ...flags, "--outfile=worker.js"], { cwd: dir });
});

afterAll(() => rmSync(dir, { recursive: true, force: true }));

test("an operator reconciles after an eviction, and requeueAfter wakes the cluster", async () => {
  {
    await using _ = serveInWorkerd("", serving);
    await createWebsite("before");
  }
  await using _ = serveInWorkerd("", serving);
  await createWebsite("after");
  const due = Date.now() + 40_000;
  await call(
    `{apiVersion: v1, kind: ConfigMap, metadata: {name: reminder}, data: {due: "${due}"}}`,
  );
  await until("an alarm for the reminder", async () => ((await call()).alarm ?? due) < due);
  await untilStored("secrets/default/reminder");
  await untilAsleep();
}, 300_000);

test.skipIf(lacks(exhaustive))(
  "an idle hour with operators writes nothing",
  async () => {
    await using _ = serveInWorkerd("", serving);
    await createWebsite("idle");
    await untilAsleep();
    const lastWrite = (): number => Math.max(...files().map((file) => statSync(file).mtimeMs));
    await until("an hour without a write", () => Date.now() - lastWrite() > HOUR, {
      productDelay: HOUR + 180_000,
    });
  },
  1.2 * HOUR,
);
