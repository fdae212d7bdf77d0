// An operator from its installation to its removal, and the writes that its `validate` sees.
//
// @integration
import { expect, test } from "bun:test";
import * as z from "zod";
import { eventually } from "../testing/until.ts";
import {
  builtin,
  Client,
  Cluster,
  type Collection,
  collection,
  customResource,
  isNotFound,
  type KubeObject,
  manifestsOf,
  type Operator,
  type OperatorManifests,
  operate,
} from "./mod.ts";

const CRD = "apiextensions.k8s.io/v1/CustomResourceDefinition";
const identity = { name: "team", namespace: "ops", image: "team:1" };
const names = { group: "example.com", kind: "Pool", plural: "pools" };
const scaleAt = (field: string) => ({
  specReplicasPath: `.spec.${field}`,
  statusReplicasPath: ".status.replicas",
});
const v1 = customResource({
  ...names,
  version: "v1",
  spec: z.object({ size: z.int() }),
  scale: scaleAt("size"),
});
const v2 = customResource({
  ...names,
  version: "v2",
  spec: z.object({ replicas: z.int() }),
  scale: scaleAt("replicas"),
  previous: {
    of: v1,
    up: ({ spec }) => ({ spec: { replicas: spec.size } }),
    down: ({ spec }) => ({ spec: { size: spec.replicas } }),
  },
});

// biome-ignore lint/suspicious/noExplicitAny: each test has its own kind
type Any = any;

async function deploy(
  cluster: Cluster,
  parts: Partial<Operator<Any>>,
  createNamespace = false,
): Promise<OperatorManifests> {
  const operator = { async reconcile() {}, ...parts } as Operator<KubeObject>;
  const manifests = manifestsOf(operator, { ...identity, createNamespace });
  void operate(await cluster.install(manifests), operator);
  return manifests;
}

const scale = (cluster: Cluster, of: Collection, replicas: number): Promise<unknown> =>
  cluster.in(of, "default").subresource("scale").patch("a", { spec: { replicas } });

const template = (labels: Record<string, string>) => ({
  metadata: { labels },
  spec: { containers: [{ name: "a", image: "a" }] },
});
const workload = (name: string, labels: Record<string, string> = { app: name }) => ({
  metadata: { name },
  spec: { replicas: 1, selector: { matchLabels: labels }, template: template(labels) },
});

test("validate sees a scale in each version as the object that it makes", async () => {
  await using cluster = await Cluster.start();
  await deploy(cluster, {
    of: v2,
    validate: ({ spec }, { old }) =>
      spec.replicas % 2 ? "" : `${old?.spec.replicas} to ${spec.replicas}`,
  });
  await cluster.in(v2).create({ metadata: { name: "a" }, spec: { replicas: 1 } });
  await expect(scale(cluster, v2, 4)).rejects.toThrow("1 to 4");
  await scale(cluster, v1, 3);
  await expect(scale(cluster, v1, 0)).rejects.toThrow("3 to 0");
  expect((await cluster.in(v2).get("a")).spec).toEqual({ replicas: 3 });
});

test.each([
  ["a Deployment", builtin("apps/v1/Deployment"), workload("a")],
  ["a StatefulSet", builtin("apps/v1/StatefulSet"), workload("a")],
  [
    "another's custom resource",
    collection("example.com", "v1", "pools", "Pool"),
    { metadata: { name: "a" }, spec: { size: 1 } },
  ],
])("validate sees the scale of %s", async (_, of, object) => {
  await using cluster = await Cluster.start();
  await cluster.apply(v1.crd);
  await deploy(cluster, {
    of,
    validate: ({ spec }) => ((spec.size ?? spec.replicas) % 2 ? "" : "even"),
  });
  await cluster.in(of as Collection, "default").create(object);
  await expect(scale(cluster, of, 4)).rejects.toThrow("denied the request: even");
  await scale(cluster, of, 3);
});

test("validate sees a pod's resize and its ephemeral containers", async () => {
  await using cluster = await Cluster.start();
  await deploy(cluster, {
    of: builtin("v1/Pod"),
    validate: (_, { old }) => (old ? "no changes" : ""),
  });
  const containerWith = (cpu: string) => ({
    name: "a",
    image: "a",
    resources: { requests: { cpu } },
  });
  const pods = cluster.in("v1/Pod", "default");
  await pods.create({ metadata: { name: "a" }, spec: { containers: [containerWith("1")] } });
  for (const [subresource, spec] of [
    ["resize", { containers: [containerWith("2")] }],
    ["ephemeralcontainers", { ephemeralContainers: [{ name: "b", image: "b" }] }],
  ] as const)
    await expect(
      cluster.client.transport.patch(
        { ...builtin("v1/Pod"), namespace: "default", name: "a", subresource },
        "strategic",
        { spec },
      ),
    ).rejects.toThrow("no changes");
});

test.each(["apps/v1/Deployment", "apps/v1/ReplicaSet", "v1/Pod"] as const)(
  "a webhook for %s that is down lets the operator start, and nothing that is named like it",
  async (kind) => {
    await using cluster = await Cluster.start({ nodes: 1, simulated: true });
    const operator = { of: builtin(kind) as Collection, validate() {}, async reconcile() {} };
    const { items } = manifestsOf(operator, { ...identity, createNamespace: true });
    await cluster.apply(items.filter((item) => item.kind !== "Deployment"));
    const lookalike =
      kind === "v1/Pod"
        ? { ...template({}), metadata: { name: "team-web" } }
        : workload("team-web");
    const create = (object: KubeObject) =>
      cluster.in(operator.of, "ops").create(object, { dryRun: true });
    await eventually(() => expect(create(lookalike)).rejects.toThrow("failed calling webhook"));
    await expect(create({ ...lookalike, metadata: { generateName: "team-" } })).rejects.toThrow(
      "failed calling webhook",
    );
    await cluster.apply(items);
    await cluster.waitFor("apps/v1/Deployment", "team", "Available", { namespace: "ops" });
    if (kind === "apps/v1/Deployment") return;

    await cluster.in("apps/v1/Deployment", "ops").create(workload("team-web", { app: "team" }));
    await eventually(async () => {
      const { items: events } = await cluster.in("v1/Event", "ops").list();
      const failures = events.filter(({ message }) => message?.includes("failed calling webhook"));
      expect(failures[0]?.involvedObject.name).toStartWith("team-web");
    });
    const [own] = (await cluster.in(operator.of, "ops").list()).items;
    const { ownerReferences, labels } = own!.metadata;
    await expect(
      create({ ...own, metadata: { name: "copy", ownerReferences, labels } }),
    ).rejects.toThrow("failed calling webhook");
  },
);

test("a webhook for ConfigMaps lets the operator's namespace get its CA", async () => {
  await using cluster = await Cluster.start();
  await deploy(cluster, { of: builtin("v1/ConfigMap"), validate: () => "never" });
  const maps = cluster.in("v1/ConfigMap", "ops");
  await expect(maps.create({ metadata: { name: "team" } })).rejects.toThrow("never");
  await cluster.waitFor("v1/ConfigMap", "kube-root-ca.crt", () => true, { namespace: "ops" });
  await cluster.waitForDeletion("v1/ConfigMap", await maps.delete("kube-root-ca.crt"));
  await cluster.waitFor("v1/ConfigMap", "kube-root-ca.crt", () => true, { namespace: "ops" });
});

test("an operator for kube-system validates it", async () => {
  await using cluster = await Cluster.start();
  await deploy(cluster, {
    of: builtin("v1/Secret"),
    namespace: "kube-system",
    validate: () => "never",
  });
  await expect(
    cluster.in("v1/Secret", "kube-system").create({ metadata: { name: "a" } }),
  ).rejects.toThrow("never");
});

test("install creates the namespaces that are missing, and keeps the labels of the others", async () => {
  await using cluster = await Cluster.start();
  const labels = { "pod-security.kubernetes.io/enforce": "baseline" };
  await cluster.apply({ apiVersion: "v1", kind: "Namespace", metadata: { name: "ops", labels } });
  await deploy(cluster, { of: v1, namespace: "shop" });
  expect((await cluster.in("v1/Namespace").get("ops")).metadata.labels).toMatchObject(labels);
  await cluster.in("v1/Namespace").get("shop");
});

test("an operator takes the namespace of its manifests, whatever its client names", async () => {
  await using cluster = await Cluster.start();
  const seen = Promise.withResolvers<string>();
  const operator: Operator<KubeObject> = {
    of: v1,
    reconcile: async (_, { client }) => seen.resolve(client.namespace),
  };
  const installed = await cluster.install(manifestsOf(operator, identity));
  const { environment, installation } = installed;
  void operate(
    Object.assign(new Client(installed.transport, "team", "default"), {
      environment,
      installation,
    }),
    operator,
  );
  await cluster.in(v1).create({ metadata: { name: "a" }, spec: { size: 1 } });
  expect(await seen.promise).toBe("ops");
});

/** Sends the requests of `kubectl delete`, and returns their errors. */
async function remove(cluster: Cluster, { items }: OperatorManifests): Promise<string[]> {
  const errors: string[] = [];
  for (const { apiVersion, kind, metadata } of items)
    await cluster
      .in(builtin(`${apiVersion}/${kind}` as Any) as Collection, metadata.namespace)
      .delete(metadata.name!)
      .catch((error) => isNotFound(error) || errors.push(error.message));
  return errors;
}

test("a deletion of the manifests waits for the finalizers, and ends with the namespace that they create", async () => {
  await using cluster = await Cluster.start();
  const finalized: string[] = [];
  const manifests = await deploy(
    cluster,
    {
      of: v1,
      async finalize({ metadata }, { client }) {
        await client.in(v1, metadata.namespace).get(metadata.name);
        finalized.push(metadata.name);
      },
    },
    true,
  );
  for (const name of ["a", "b"]) {
    await cluster.in(v1).create({ metadata: { name }, spec: { size: 1 } });
    await cluster.waitFor(v1, name, ({ metadata }) => Boolean(metadata.finalizers));
  }
  expect(await remove(cluster, manifests)).toEqual([]);
  expect(finalized).toEqual(["a", "b"]);
  await cluster.waitForDeletion(CRD, "pools.example.com");
  await cluster.waitForDeletion("v1/Namespace", "ops");
});

test("an operator that cannot finalize in time is not deleted", async () => {
  await using cluster = await Cluster.start();
  await deploy(cluster, { of: v1, finalize: () => Promise.reject(new Error("in use")) });
  await cluster.in(v1).create({ metadata: { name: "a" }, spec: { size: 1 } });
  await cluster.waitFor(v1, "a", ({ metadata }) => Boolean(metadata.finalizers));
  await cluster.in(CRD).delete("pools.example.com");
  const failure = cluster.in("v1/ServiceAccount", "ops").delete("team").catch(String);
  await cluster.clock.advance(29_000);
  expect(await failure).toContain("delete the manifests again once the CRD is gone");
});

test("by default, a deletion of the manifests keeps every namespace", async () => {
  await using cluster = await Cluster.start();
  expect(await remove(cluster, await deploy(cluster, { of: v1, namespace: "shop" }))).toEqual([]);
  for (const name of ["ops", "shop"])
    expect((await cluster.in("v1/Namespace").get(name)).status?.phase).toBe("Active");
});
