// Operators with the identity of their manifests: versions, webhooks and permissions.
//
// @integration
import { expect, test } from "bun:test";
import * as z from "zod";
import { eventually } from "../testing/until.ts";
import { startBackend } from "./child-backend.ts";
import {
  builtin,
  builtinSchema,
  Cluster,
  type Collection,
  customResource,
  type KubeObject,
  manifestsOf,
  type ObjectOf,
  type Operator,
  operate,
  type PodTemplateSpec,
  type ResourceRequirements,
} from "./mod.ts";

const DAY = 86_400_000;
const CRD = "apiextensions.k8s.io/v1/CustomResourceDefinition";
const identity = { name: "caches", namespace: "ops", image: "caches:1" };
const names = { group: "example.com", kind: "Cache", plural: "caches" };
const status = z.object({ seen: z.number().optional() });

const v1 = customResource({ ...names, version: "v1", spec: z.object({ size: z.int() }), status });
const second = {
  ...names,
  version: "v2",
  spec: z.object({
    replicas: z.int(),
    resources: z
      .custom<ResourceRequirements>()
      .meta(builtinSchema("v1/ResourceRequirements"))
      .optional(),
  }),
  status,
};
const withV1 = (options: { storage?: boolean; served?: boolean } = {}) =>
  customResource({
    ...second,
    previous: {
      of: v1,
      up: ({ spec }) => ({ spec: { replicas: spec.size } }),
      down: ({ spec: { replicas, ...rest } }) => ({ spec: { size: replicas, ...rest } }),
      ...options,
    },
  });
const v2 = withV1();
type Cache = ObjectOf<typeof v2>;

/** Reports the generation that it has seen. Only the first version makes a ConfigMap. */
const operatorOf = <T extends KubeObject>(of: Collection<T>): Operator<T> => ({
  of,
  owns: [builtin("v1/ConfigMap")],
  async reconcile(cache, { client }) {
    const { name, namespace, generation } = cache.metadata;
    if (of.version === "v1")
      await client.apply("v1/ConfigMap", { metadata: { name } }, { owner: cache });
    const report = { metadata: { name, namespace }, status: { seen: generation } };
    await client.apply(of as Collection, report, { subresource: "status" });
  },
  async finalize() {},
});

async function deploy<T extends KubeObject>(
  cluster: Cluster,
  operator: Operator<T>,
): Promise<AsyncDisposable> {
  const end = new AbortController();
  const client = await cluster.install(manifestsOf(operator, identity));
  const running = operate(client, operator, end.signal);
  return {
    [Symbol.asyncDispose]() {
      end.abort();
      return running;
    },
  };
}

const isCurrent = ({ metadata, status }: Pick<Cache, "metadata" | "status">): boolean =>
  status?.seen === metadata.generation;

test("a version is added, stored and retired, with managedFields and ownerReferences", async () => {
  await using cluster = await Cluster.start();
  const metadata = { name: "a" };
  {
    await using _ = await deploy(cluster, operatorOf(v1));
    await cluster.client.apply(v1, { metadata, spec: { size: 1 } });
    await cluster.waitFor(v1, "a", isCurrent);
  }
  const alone = customResource(second);
  {
    await using _ = await deploy(cluster, operatorOf(withV1({ storage: true })));
    await cluster.client.apply(v1, { metadata, spec: { size: 2 } });
    expect((await cluster.waitFor(v2, "a", isCurrent)).spec).toEqual({ replicas: 2 });
    await expect(cluster.apply(alone.crd)).rejects.toThrow("storedVersions");
  }
  {
    await using _ = await deploy(cluster, operatorOf(v2));
    await cluster.waitFor(
      CRD,
      "caches.example.com",
      (crd) => crd.status?.storedVersions?.join() === "v2",
    );
  }
  await using _ = await deploy(cluster, operatorOf(alone));
  const { metadata: migrated } = await cluster.waitFor(alone, "a", (cache) =>
    cache.metadata.managedFields!.every(({ apiVersion }) => apiVersion === "example.com/v2"),
  );
  expect(migrated.managedFields!.find(({ manager }) => manager === "kubun")!.fieldsV1).toEqual({
    "f:spec": { "f:replicas": {} },
  });
  await cluster.client.apply(alone, { metadata, spec: { replicas: 3 } }, { force: false });
  await cluster.waitFor(alone, "a", isCurrent);
  expect((await cluster.in("v1/ConfigMap").get("a")).metadata.ownerReferences).toMatchObject([
    { apiVersion: "example.com/v2" },
  ]);
  await cluster.in(alone).delete("a");
  await cluster.waitForDeletion("v1/ConfigMap", "a");
});

test.each([true, false])(
  "a client of the old version keeps the fields that it cannot see, with storage: %p",
  async (storage) => {
    await using cluster = await Cluster.start();
    await using _ = await deploy(cluster, { of: withV1({ storage }), async reconcile() {} });
    const resources = { limits: { cpu: "1" } };
    await cluster.in(v2).create({ metadata: { name: "a" }, spec: { replicas: 1, resources } });
    const old = await cluster.in(v1).get("a");
    expect(old.spec).toEqual({ size: 1 });
    await cluster.in(v1).update({ ...old, spec: { size: 2 } });
    await cluster.client.apply(v1, { metadata: { name: "a" }, spec: { size: 3 } });
    await cluster.client.apply(v1, { metadata: { name: "a" }, spec: { size: 4 } });
    const { spec, metadata } = await cluster.in(v2).get("a");
    expect(spec).toEqual({ replicas: 4, resources });
    expect(metadata.annotations).toBeUndefined();

    const annotations = { "operator.kubun.dev/v2.0": "[null, {" };
    const damaged = { metadata: { name: "b", annotations }, spec: { size: 1 } };
    await expect(cluster.in(v1).create(damaged)).rejects.toThrow("is damaged");
  },
);

test("server-side apply works in both versions, although it converts incomplete objects", async () => {
  const old = customResource({ ...names, version: "v1", spec: z.object({ hosts: z.string() }) });
  const optional = z.int().optional();
  const current = customResource({
    ...names,
    version: "v2",
    spec: z.object({ hosts: z.array(z.string()), a: optional, b: optional }),
    previous: {
      of: old,
      up: ({ spec }) => ({ spec: { hosts: spec.hosts.split(",") } }),
      down: ({ spec }) => ({ spec: { hosts: spec.hosts.join() } }),
    },
  });
  await using cluster = await Cluster.start();
  await using _ = await deploy(cluster, { of: current, async reconcile() {} });
  const metadata = { name: "a" };
  const ann = cluster.client.named("ann");
  const bob = cluster.client.named("bob");
  await ann.apply(old, { metadata, spec: { hosts: "x" } });
  await bob.apply(current, { metadata, spec: { a: 1, b: 2 } });
  await ann.apply(old, { metadata, spec: { hosts: "x,y" } });
  expect((await cluster.in(current).get("a")).spec).toEqual({ hosts: ["x", "y"], a: 1, b: 2 });
  const { spec } = await bob.apply(current, { metadata, spec: { a: 1 } });
  expect(spec).toEqual({ hosts: ["x", "y"], a: 1 });
  await ann.apply(current, { metadata, spec: { hosts: ["z"] } });
  expect((await cluster.in(old).get("a")).spec).toEqual({ hosts: "z" });
  // No placeholder takes the place of a required field.
  await ann.apply(old, { metadata, spec: { hosts: "z" } });
  await expect(ann.apply(current, { metadata, spec: {} })).rejects.toThrow("Required value");
});

test("a version with served: false is migrated to the new storage, and leaves managedFields", async () => {
  await using cluster = await Cluster.start();
  await cluster.apply(v1.crd);
  for (let i = 0; i < 3; i++)
    await cluster.client.apply(v1, { metadata: { name: `c${i}` }, spec: { size: i } });
  await using _ = await deploy(cluster, operatorOf(withV1({ served: false })));
  await cluster.waitFor(
    CRD,
    "caches.example.com",
    ({ status }) => status?.storedVersions?.join() === "v2",
  );
  await expect(cluster.in(v1).list()).rejects.toThrow();
  await cluster.apply(customResource(second).crd);
  for (let i = 0; i < 3; i++) {
    const cache = await cluster.waitFor(
      v2,
      `c${i}`,
      (each) => !JSON.stringify(each).includes("example.com/v1"),
    );
    expect(cache.spec).toEqual({ replicas: i });
  }
});

test("three versions convert through each other", async () => {
  const v3 = customResource({
    ...names,
    version: "v3",
    spec: z.object({ scale: z.object({ min: z.int(), max: z.int() }) }),
    previous: {
      of: v2,
      up: ({ spec }) => ({ spec: { scale: { min: spec.replicas, max: spec.replicas } } }),
      down: ({ spec }) => ({ spec: { replicas: spec.scale.min }, status: undefined }),
    },
  });
  await using cluster = await Cluster.start();
  await using _ = await deploy(cluster, { of: v3, async reconcile() {} });
  await cluster.in(v3).create({ metadata: { name: "a" }, spec: { scale: { min: 1, max: 5 } } });
  expect((await cluster.in(v1).patch("a", { spec: { size: 2 } })).spec).toEqual({ size: 2 });
  expect((await cluster.in(v3).get("a")).spec).toEqual({ scale: { min: 2, max: 5 } });
});

const guarded: Operator<Cache> = {
  of: v2,
  default(cache, { user }) {
    cache.metadata.labels = { "example.com/author": user.username!, ...cache.metadata.labels };
  },
  validate({ spec }, { old }) {
    if (spec.replicas === 13) throw new Error("unlucky");
    if (old && spec.replicas < old.spec.replicas) return "replicas cannot shrink";
  },
  async reconcile() {},
};

test.each([
  ["this process", () => Cluster.start()],
  ["a child process", async () => Reflect.construct(Cluster, [await startBackend({})]) as Cluster],
])("validate and default see every version, in a cluster in %s", async (_, start) => {
  await using cluster = await start();
  const caches = cluster.in(v1);
  {
    await using _ = await deploy(cluster, guarded);
    const { metadata } = await caches.create({ metadata: { name: "a" }, spec: { size: 2 } });
    expect(metadata.labels).toEqual({ "example.com/author": "kubernetes-admin" });
    await expect(caches.patch("a", { spec: { size: 1 } })).rejects.toThrow(
      "replicas cannot shrink",
    );
    await expect(caches.patch("a", { spec: { size: 13 } })).rejects.toThrow(
      "validate failed: Error: unlucky",
    );
  }
  await expect(caches.patch("a", { spec: { size: 3 } })).rejects.toThrow("no running operator");
});

test("an object that is older than a rule can still be finalized", async () => {
  await using cluster = await Cluster.start();
  await cluster.apply(v1.crd);
  await cluster.in(v1).create({ metadata: { name: "a" }, spec: { size: 1 } });
  await using _ = await deploy(cluster, { ...operatorOf(v1), validate: () => "never" });
  await cluster.waitFor(v1, "a", isCurrent);
  await cluster.in(v1).delete("a");
  await cluster.waitForDeletion(v1, "a");
});

test("a webhook for pods lets the operator's own pods start, under the restricted profile", async () => {
  await using cluster = await Cluster.start({ nodes: 1, simulated: true });
  const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
  await cluster.in("v1/Namespace").create({ metadata: { name: "ops", labels } });
  const operator = { of: builtin("v1/Pod"), validate: () => "never", async reconcile() {} };
  await cluster.apply(manifestsOf(operator, { ...identity, certificateSecret: undefined }));
  await cluster.waitFor("apps/v1/Deployment", "caches", "Available", { namespace: "ops" });
  const pod = { metadata: { name: "caches" }, spec: { containers: [{ name: "a", image: "a" }] } };
  await expect(cluster.in("v1/Pod", "default").create(pod)).rejects.toThrow(
    "failed calling webhook",
  );
});

test("a missing permission fails the test, and the error says what to declare", async () => {
  await using cluster = await Cluster.start();
  const operator: Operator<ObjectOf<typeof v1>> = {
    of: v1,
    reconcile: async (_, { client }) => void (await client.in("v1/Secret").list()),
  };
  const client = await cluster.install(manifestsOf(operator, identity));
  expect(client.namespace).toBe("ops");
  await cluster.in(v1).create({ metadata: { name: "a" }, spec: { size: 1 } });
  await expect(operate(client, operator)).rejects.toThrow(
    'permissions: [{ of: builtin("v1/Secret"), verbs: ["list"] }]',
  );
  await expect(operate(client.named("other"), operator)).rejects.toThrow("the same name");

  const permissions = [{ of: builtin("v1/Secret"), verbs: ["list"] }];
  await cluster.install(manifestsOf({ ...operator, permissions }, identity));
  await client.in("v1/Secret").list();
});

test("manifestsOf refuses a misspelled webhook, and two for one kind", () => {
  const misspelled = { of: v1, validat() {}, async reconcile() {} };
  expect(() => manifestsOf(misspelled, identity)).toThrow("did you mean validate?");
  expect(() => manifestsOf([guarded, guarded], identity)).toThrow("two operators have the webhook");
});

test("the rules grant only what the definition needs", () => {
  const operator = { ...guarded, namespace: "team", owns: [builtin("apps/v1/Deployment")] };
  const rules = manifestsOf(operator, identity).items.flatMap((item) =>
    ((item as { rules?: Record<string, string[]>[] }).rules ?? []).map(
      ({ resources, resourceNames = [], verbs }) =>
        [item.metadata.namespace ?? "*", resources, ...resourceNames, verbs].join(" "),
    ),
  );
  expect(rules).toEqual([
    "team caches get,list,watch,patch",
    "team caches/status patch",
    "team caches/finalizers update",
    "team deployments get,list,watch,create,patch",
    "team events create,patch",
    "ops secrets caches-webhooks list,watch,patch",
    "ops deployments caches get",
    "ops leases create",
    "ops leases caches get,update",
    "* mutatingwebhookconfigurations caches.ops list,watch,patch,get",
    "* validatingwebhookconfigurations caches.ops list,watch,patch,get",
    "* customresourcedefinitions caches.example.com list,watch,patch,get",
  ]);
});

test("a spec embeds built-in types with their validation", async () => {
  const template = z.custom<PodTemplateSpec>().meta(builtinSchema("v1/PodTemplateSpec"));
  const of = customResource({ ...names, version: "v1", spec: z.object({ template }) });
  await using cluster = await Cluster.start();
  await cluster.apply(of.crd);
  const create = (cpu: string) => {
    const container = { name: "a", ports: [{ containerPort: 80 }], resources: { limits: { cpu } } };
    const pod = { metadata: { labels: { a: "b" } }, spec: { containers: [container] } };
    return cluster.in(of).create({ metadata: { name: "a" }, spec: { template: pod } });
  };
  await expect(create("lots")).rejects.toThrow("containers[0].resources.limits.cpu");
  expect((await create("500m")).spec.template).toMatchObject({
    metadata: { labels: { a: "b" } },
    spec: {
      containers: [{ ports: [{ protocol: "TCP" }], resources: { limits: { cpu: "500m" } } }],
    },
  });
  expect(() => builtinSchema("PodSpec")).toThrow("did you mean v1/PodSpec?");
  const spec = z.object({ a: z.custom<string>() });
  expect(() => customResource({ ...names, version: "v1", spec })).toThrow("spec.a");
});

test("a failed reconcile and a failed finalize each leave one Warning Event", async () => {
  await using cluster = await Cluster.start();
  await using _ = await deploy(cluster, {
    of: v1,
    reconcile: () => Promise.reject(new Error("no disk")),
    finalize: () => Promise.reject(new Error("still in use")),
  });
  const events = async () =>
    (await cluster.in("v1/Event").list({ fieldSelector: "involvedObject.name=a" })).items.map(
      ({ type, reason, message, count }) => `${type} ${reason} ${message} ${count}`,
    );
  await cluster.in(v1).create({ metadata: { name: "a" }, spec: { size: 1 } });
  await cluster.clock.advance(60_000);
  await cluster.in(v1).delete("a");
  await eventually(async () =>
    expect(await events()).toEqual([
      "Warning ReconcileFailed no disk 1",
      "Warning FinalizeFailed still in use 1",
    ]),
  );
});

test.each([0, 3])(
  "three idle days with %d nodes cost a few writes, and a daily requeueAfter runs",
  async (nodes) => {
    await using cluster = await Cluster.start({ nodes, simulated: true });
    let calls = 0;
    await using _ = await deploy(cluster, {
      of: v2,
      async reconcile() {
        calls++;
        return { requeueAfter: DAY };
      },
    });
    const revision = async () =>
      Number((await cluster.in("v1/Secret").list()).metadata.resourceVersion);
    await cluster.in(v2).create({ metadata: { name: "a" }, spec: { replicas: 1 } });
    await eventually(() => expect(calls).toBe(1));
    const before = await revision();
    await cluster.clock.advance(3 * DAY + 1000);
    expect(calls).toBe(4);
    expect((await revision()) - before).toBeLessThan(30);
  },
);

test("after idle days, only the nodes without heartbeats become unreachable", async () => {
  await using cluster = await Cluster.start({ nodes: 2, simulated: true });
  await cluster.clock.advance(3 * DAY);
  await cluster.stopNode("simulated-0");
  await cluster.in("v1/Node").create({ metadata: { name: "silent" } });
  await cluster.clock.advance(120_000);
  const { items } = await cluster.in("v1/Node").list();
  const readiness = items.map(({ status }) =>
    status?.conditions?.find(({ type }) => type === "Ready"),
  );
  expect(readiness.map((condition) => condition?.status)).toEqual(["Unknown", "Unknown", "True"]);
});

test("an operator that cannot renew its Lease loses it during an advance", async () => {
  await using cluster = await Cluster.start();
  const operator = { of: v1, async reconcile() {} };
  const running = operate(await cluster.install(manifestsOf(operator, identity)), operator);
  const failure = running.catch(String);
  await cluster.clock.advance(DAY);
  await cluster.faults.add({ type: "error", resources: ["leases"] });
  await cluster.clock.advance(60_000);
  expect(await failure).toContain("lost the leader election");
});

test.each([
  ["down maps it", true],
  ["the old version is not served", false],
])("an apply moves to a new version and uses its new value, if %s", async (_, served) => {
  const specOf = (...tiers: string[]) => z.object({ tier: z.enum(tiers) });
  const old = customResource({ ...names, version: "v1", spec: specOf("public") });
  const current = customResource({
    ...names,
    version: "v2",
    spec: specOf("public", "vault"),
    previous: {
      of: old,
      served,
      up: ({ spec }) => ({ spec }),
      down: ({ spec }) => ({ spec: served ? { tier: "public" } : spec }),
    },
  });
  await using cluster = await Cluster.start();
  const metadata = { name: "a" };
  await cluster.apply(old.crd);
  await cluster.client.apply(old, { metadata, spec: { tier: "public" } });
  await using _operator = await deploy(cluster, { of: current, async reconcile() {} });
  await cluster.client.apply(current, { metadata, spec: { tier: "vault" } });
  expect((await cluster.in(current).get("a")).spec).toEqual({ tier: "vault" });
});

test("an apply resets a field to the default that only its version has", async () => {
  const old = customResource({
    ...names,
    version: "v1",
    spec: z.object({ a: z.int().optional() }),
  });
  const current = customResource({
    ...names,
    version: "v2",
    spec: z.object({ a: z.int().default(1), b: z.int().default(1), c: z.int() }),
    previous: {
      of: old,
      up: ({ spec }) => ({ spec: { a: spec.a ?? 1, b: 1, c: 0 } }),
      down: ({ spec }) => ({ spec }),
    },
  });
  await using cluster = await Cluster.start();
  await using _ = await deploy(cluster, { of: current, async reconcile() {} });
  const metadata = { name: "a" };
  await cluster.client.apply(current, { metadata, spec: { a: 5, b: 5, c: 5 } });
  await cluster.client
    .named("bob")
    .in(old)
    .patch("a", { metadata: { labels: { by: "bob" } } });
  const { spec } = await cluster.client.apply(current, { metadata, spec: { c: 5 } });
  expect(spec).toEqual({ a: 1, b: 1, c: 5 });
});
