// Operators that cannot convert what their cluster has, or convert it wrongly.
//
// @integration
import { expect, test } from "bun:test";
import * as z from "zod";
import { migrateStorage } from "../client/operator/storage-migration.ts";
import { addWebhooks } from "../client/operator/webhooks.ts";
import { logger } from "../platform/log.ts";
import { freePort } from "../testing/ports.ts";
import { eventually } from "../testing/until.ts";
import {
  type Client,
  Cluster,
  type Collection,
  customResource,
  type Deployment,
  type KubeObject,
  manifestsOf,
  type Operator,
  operate,
  type Service,
} from "./mod.ts";

const CRD = "apiextensions.k8s.io/v1/CustomResourceDefinition";
const identity = { name: "caches", namespace: "ops", image: "caches:1" };
const names = { group: "example.com", kind: "Cache", plural: "caches" };
const text = z.string().optional();
const ports = z.array(z.object({ port: z.int(), name: text })).optional();
const v1 = customResource({
  ...names,
  version: "v1",
  spec: z.object({ mb: z.int(), note: text, policy: text, legacy: text, tier: text, ports }),
});
const second = {
  ...names,
  version: "v2",
  spec: z.object({
    memory: z.object({ mb: z.int(), eviction: text }),
    note: text,
    tier: z.int().optional(),
    ports,
  }),
};
const alone = customResource(second);
/** Its `up` keeps only `mb` and the port numbers. */
const both = ({ storage = true, unlucky = -1 } = {}) =>
  customResource({
    ...second,
    previous: {
      of: v1,
      storage,
      up({ spec: { mb, ports } }) {
        if (mb === unlucky) throw new Error("unlucky");
        return { spec: { memory: { mb }, ports: ports?.map(({ port }) => ({ port })) } };
      },
      down: ({ spec: { memory, note, ports } }) => ({
        spec: { mb: memory.mb, policy: memory.eviction, note, ports },
      }),
    },
  });

type Any = Operator<KubeObject>;
const plain = (of: Collection): Any => ({ of, async reconcile() {} });
const guarded = (of: Collection): Any => ({ ...plain(of), validate() {} });
const install = (cluster: Cluster, operator: Any) =>
  cluster.install(manifestsOf(operator, identity));

const deploymentOf = (operator: Any) =>
  manifestsOf(operator, identity).items.find(({ kind }) => kind === "Deployment") as Deployment;

function startPod(client: Client, operator: Any) {
  const healthAddress = `127.0.0.1:${freePort()}`;
  void operate(client, { ...operator, healthAddress });
  const get = async (path: string): Promise<string> => {
    const response = await fetch(`http://${healthAddress}${path}`, { proxy: "", keepalive: false });
    return `${response.status} ${await response.text()}`;
  };
  return (path: string, pattern: RegExp) =>
    eventually(async () => expect(await get(path)).toMatch(pattern));
}

const eventsOf = async (cluster: Cluster): Promise<string> =>
  (await cluster.in("v1/Event").list()).items.map((e) => `${e.reason} ${e.message}`).join("\n");

test("a pod that retires the stored version stays unready until the CRD follows", async () => {
  await using cluster = await Cluster.start();
  const client = await install(cluster, guarded(both()));
  const { items } = manifestsOf(guarded(alone), identity);
  await cluster.apply(items.slice(1).filter(({ kind }) => kind !== "Deployment"));
  const expectAt = startPod(client, guarded(alone));
  await expectAt("/readyz", /^503 .* has v1, which this image cannot convert.*\(now v1\)/);

  // The Service still selects the pods that can convert.
  const old = deploymentOf(guarded(both()));
  const service = items.find(({ kind }) => kind === "Service") as Service;
  expect(old.spec.template.metadata!.labels).toMatchObject(service.spec!.selector!);

  await cluster.in(CRD).delete("caches.example.com");
  await cluster.waitForDeletion(CRD, "caches.example.com");
  await cluster.apply(alone.crd);
  await cluster.clock.advance(60_000);
  await expectAt("/readyz", /^200/);
});

test.each([
  ["a version", plain(both()), plain(v1), /has v2, which this image cannot convert/],
  ["a webhook", guarded(v1), plain(v1), /calls \/validate\/caches.example.com\/v1, which/],
  ["its own version in the CRD", plain(v1), plain(both()), /does not serve v2/],
])("an image that lacks %s stays unready", async (_, installed, image, reason) => {
  await using cluster = await Cluster.start();
  await startPod(await install(cluster, installed), image)("/readyz", reason);
  await cluster.clock.advance(5000);
  expect((await cluster.in("coordination.k8s.io/v1/Lease", "ops").list()).items).toEqual([]);
});

test("a call of a webhook that the image lacks is answered with the remedy", async () => {
  await using cluster = await Cluster.start();
  await cluster.apply(v1.crd);
  await cluster.in(v1).create({ metadata: { name: "a" }, spec: { mb: 1 } });
  await install(cluster, plain(both()));
  await eventually(() =>
    expect(cluster.in(alone).get("a")).rejects.toThrow("deploy an image that has this webhook"),
  );
});

test.each([
  [{ note: "n" }, "spec.note"],
  [{ policy: "lru" }, "spec.policy"],
  [{ ports: [{ port: 1, name: "a" }] }, "spec.ports.0.name"],
])("an up that forgets %j fails the test", async (fields, path) => {
  await using cluster = await Cluster.start();
  const operator = plain(both());
  const failure = operate(await install(cluster, operator), operator).catch(String);
  // The new version has no place for these.
  const spec = { mb: 1, legacy: "x", tier: "gold", note: "" };
  await cluster.in(v1).create({ metadata: { name: "a" }, spec });
  await cluster.in(v1).create({ metadata: { name: "b" }, spec: { ...spec, ...fields } });
  expect(await failure).toContain(`up drops ${path} of default/b,`);
});

test("a forgotten field gets an Event, and keeps its version from being retired", async () => {
  await using cluster = await Cluster.start();
  await cluster.apply(v1.crd);
  await cluster.in(v1).create({ metadata: { name: "a" }, spec: { mb: 1, note: "n" } });
  const of = both({ storage: false });
  const client = await install(cluster, plain(of));
  const end = new AbortController();
  // Only the webhook runs, because in a test the controller would end the operator.
  using _ = addWebhooks(client, client.installation, plain(of), (_, answer) => answer());
  void operate(cluster.client, plain(of), end.signal);
  await eventually(async () => expect(await eventsOf(cluster)).toContain("FieldDropped up drops"));
  const failed = Promise.withResolvers<unknown>();
  const log = { ...logger("test"), error: (_: string, error: unknown) => failed.resolve(error) };
  const migration = migrateStorage(client, of, { log, signal: end.signal, isInProcess: true });
  expect(String(await failed.promise)).toContain("up drops spec.note");
  end.abort();
  await migration;
  await expect(cluster.apply(alone.crd)).rejects.toThrow("storedVersions");
});

test("an up that throws is reported, and holds a pod back only while another is ready", async () => {
  await using cluster = await Cluster.start({ nodes: 1, simulated: true });
  await cluster.apply(v1.crd);
  await cluster.in(v1).create({ metadata: { name: "a" }, spec: { mb: 13 } });
  const operator = plain(both({ unlucky: 13 }));
  const client = await install(cluster, operator);
  await cluster.apply(deploymentOf(plain(v1)));
  await cluster.waitFor("apps/v1/Deployment", "caches", "Available", { namespace: "ops" });
  const expectAt = startPod(client, operator);
  await expectAt("/readyz", /^503 cannot convert default\/a to example.com\/v2: unlucky/);
  await expect(cluster.in(alone).list()).rejects.toThrow("cannot convert default/a");
  await expectAt("/metrics", /^operator_conversion_failures_total\{.*\} [1-9]/m);
  await eventually(async () => expect(await eventsOf(cluster)).toContain("ConversionFailed"));

  await cluster.in("apps/v1/Deployment", "ops").delete("caches");
  await cluster.clock.advance(2000);
  await expectAt("/readyz", /^200/);
});

test("a pod names the objects that an old version cannot show, and takes over after their repair", async () => {
  await using cluster = await Cluster.start({ nodes: 1, simulated: true });
  const spec = (tier: z.ZodType<string>) => ({ ...names, spec: z.object({ tier }) });
  const first = customResource({ ...spec(z.enum(["public"])), version: "v1" });
  const same = ({ spec: { tier } }: { spec: { tier: string } }) => ({ spec: { tier } });
  const previous = { of: first, up: same, down: same };
  const current = customResource({ ...spec(z.string()), version: "v2", previous });
  await cluster.apply(customResource({ ...spec(z.string()), version: "v2" }).crd);
  const caches = cluster.in(current);
  for (const [name, tier] of Object.entries({ a: "vault", b: "public", c: "vault" }))
    await caches.create({ metadata: { name, finalizers: ["example.com/a"] }, spec: { tier } });
  const client = await install(cluster, plain(current));
  await cluster.apply(deploymentOf(plain(current)));
  await cluster.waitFor("apps/v1/Deployment", "caches", "Available", { namespace: "ops" });
  const expectAt = startPod(client, plain(current));
  await expectAt("/readyz", /^503 cannot convert default\/a .*"vault".*2 fail: also default\/c\./);
  await expect(cluster.in(first).get("a")).rejects.toThrow("cannot convert default/a");
  expect((await cluster.in(first).get("b")).spec).toEqual({ tier: "public" });

  await caches.patch("a", { spec: { tier: "public" } });
  await caches.delete("c");
  await caches.patch("c", { metadata: { finalizers: [] } });
  await cluster.clock.advance(2000);
  await expectAt("/readyz", /^200/);
  expect((await cluster.in(first).list()).items).toHaveLength(2);
});
