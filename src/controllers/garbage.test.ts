// Tests the garbage collector and the namespace controller against the in-memory API.
import { afterEach, describe, expect, test } from "bun:test";
import type * as coreV1 from "../api/gen/core/v1.ts";
import type { KubeObject } from "../api/object.ts";
import { ignoreNotFound } from "../api/status.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import {
  type Collection,
  configMaps,
  deployments,
  jobs,
  namespaces,
  nodes,
  pods,
  replicaSets,
  resource,
  secrets,
} from "../client/resources.ts";
import type { DeleteOptions, ListOptions, Target } from "../client/transport.ts";
import { CheckedManager } from "../testing/checked-manager.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { until } from "../testing/until.ts";

const running: CheckedManager[] = [];
afterEach(async () => {
  for (const m of running.splice(0)) await m.stop();
});

async function cluster(...controllers: string[]) {
  const api = new MemoryApi();
  for (const of of [configMaps, secrets, pods, replicaSets, deployments, jobs, namespaces, nodes])
    api.resources.push(of);
  const manager = new CheckedManager({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    controllers,
    mayEmptyNamespaceEarly: () => true,
    rootCaPem: "PEM",
    clusterCidr: "10.244.0.0/16",
  });
  running.push(manager);
  await manager.start();
  return api;
}

const exists = async (api: MemoryApi, of: Collection, name: string) => {
  return resource(api, of, of.namespaced ? "default" : undefined)
    .get(name)
    .catch(ignoreNotFound);
};

const ref = (of: Collection, owner: KubeObject, block = true) => ({
  apiVersion: of.group ? `${of.group}/${of.version}` : of.version,
  kind: of.kind,
  name: owner.metadata.name!,
  uid: owner.metadata.uid!,
  controller: true,
  blockOwnerDeletion: block,
});

/** Creates a Deployment, its ReplicaSet and the ReplicaSet's pod. */
async function family(api: MemoryApi) {
  const make = (
    of: Collection,
    name: string,
    owners: KubeObject["metadata"]["ownerReferences"] = [],
    finalizers: string[] = [],
  ) =>
    resource(api, of, "default").create({
      metadata: { name, ownerReferences: owners, finalizers },
    });
  const d = await make(deployments as Collection, "d");
  const rs = await make(replicaSets as Collection, "rs", [ref(deployments as Collection, d)]);
  const pod = await make(pods as Collection, "p", [ref(replicaSets as Collection, rs)]);
  return { d, rs, pod, make };
}

const remove = (api: MemoryApi, of: Collection, name: string, options?: DeleteOptions) =>
  api.delete({ ...of, namespace: "default", name }, options ?? { propagationPolicy: "Background" });

describe("garbage collection", () => {
  test("in the background deletes the owner first, then its dependents level by level", async () => {
    const api = await cluster("garbage-collector-controller");
    await family(api);
    await remove(api, deployments as Collection, "d");
    await until("all gone", async () => !(await exists(api, pods as Collection, "p")));
    const order = api.writes.filter((w) => w.verb === "delete").map((w) => w.target.resource);
    expect(order).toEqual(["deployments", "replicasets", "pods"]);
  });

  test("in the foreground keeps the owner until its last dependent is gone", async () => {
    const api = await cluster("garbage-collector-controller");
    const { pod } = await family(api);
    await api.patch({ ...pods, namespace: "default", name: "p" }, "merge", {
      metadata: { finalizers: ["example.com/hold"] },
    });
    await remove(api, deployments as Collection, "d", { propagationPolicy: "Foreground" });
    await until(
      "the pod deleted",
      async () => (await exists(api, pods as Collection, "p"))?.metadata.deletionTimestamp,
    );
    expect((await exists(api, deployments as Collection, "d"))?.metadata.finalizers).toEqual([
      "foregroundDeletion",
    ]);
    expect(await exists(api, replicaSets as Collection, "rs")).toBeDefined();
    await api.patch({ ...pods, namespace: "default", name: "p" }, "merge", {
      metadata: { uid: pod.metadata.uid, finalizers: [] },
    });
    await until("all gone", async () => !(await exists(api, deployments as Collection, "d")));
    expect(await exists(api, replicaSets as Collection, "rs")).toBeUndefined();
  });

  test("with the orphan policy keeps the dependents after their owner is deleted", async () => {
    const api = await cluster("garbage-collector-controller");
    await family(api);
    await remove(api, deployments as Collection, "d", { propagationPolicy: "Orphan" });
    await until("the owner gone", async () => !(await exists(api, deployments as Collection, "d")));
    expect(
      (await exists(api, replicaSets as Collection, "rs"))?.metadata.ownerReferences ?? [],
    ).toEqual([]);
    expect((await exists(api, pods as Collection, "p"))?.metadata.ownerReferences?.length).toBe(1);
  });

  test("orphaning a Job's pods leaves them free to be deleted", async () => {
    const api = await cluster("garbage-collector-controller", "job-controller");
    const template = {
      metadata: { labels: { job: "j" } },
      spec: { containers: [{ name: "c" }], restartPolicy: "Never" as const },
    };
    const spec = {
      selector: { matchLabels: { job: "j" } },
      parallelism: 2,
      completions: 2,
      template,
    };
    await resource(api, jobs, "default").create({ metadata: { name: "j" }, spec });
    const left = async () => (await resource(api, pods, "default").list()).items;
    await until("its pods", async () => (await left()).length === 2);
    await remove(api, jobs as Collection, "j", { propagationPolicy: "Orphan" });
    await until("the Job gone", async () => !(await exists(api, jobs as Collection, "j")));
    expect((await left()).map((p) => p.metadata.ownerReferences)).toEqual([[], []]);
    for (const p of await left()) await remove(api, pods as Collection, p.metadata.name!);
    await until("the pods gone", async () => (await left()).length === 0);
  });

  test("deletes dependents whose owner never existed or was recreated", async () => {
    const api = await cluster("garbage-collector-controller");
    const { make } = await family(api);
    const staleOwner = {
      ...ref(deployments as Collection, { metadata: { name: "d", uid: "another" } }),
    };
    await make(configMaps as Collection, "stale", [staleOwner]);
    await make(configMaps as Collection, "ghost", [
      ref(configMaps as Collection, { metadata: { name: "none", uid: "none" } }),
    ]);
    await until(
      "both gone",
      async () =>
        !(await exists(api, configMaps as Collection, "stale")) &&
        !(await exists(api, configMaps as Collection, "ghost")),
    );
    expect(await exists(api, deployments as Collection, "d")).toBeDefined();
  });

  test("keeps a dependent that has a live owner, and removes its dangling reference", async () => {
    const api = await cluster("garbage-collector-controller");
    const { d, make } = await family(api);
    const second = await make(configMaps as Collection, "second");
    await make(secrets as Collection, "shared", [
      ref(deployments as Collection, d),
      { ...ref(configMaps as Collection, second), controller: false },
    ]);
    await remove(api, deployments as Collection, "d");
    await until(
      "one owner",
      async () =>
        (await exists(api, secrets as Collection, "shared"))?.metadata.ownerReferences?.length ===
        1,
    );
    await remove(api, configMaps as Collection, "second");
    await until("no owner left", async () => !(await exists(api, secrets as Collection, "shared")));
  });

  test("keeps a dependent whose owner has an unknown kind", async () => {
    const api = await cluster("garbage-collector-controller");
    const { make } = await family(api);
    const owner = { apiVersion: "example.com/v1", kind: "Widget", name: "w", uid: "w" };
    await make(configMaps as Collection, "kept", [owner]);
    await make(configMaps as Collection, "ghost", [
      ref(configMaps as Collection, { metadata: { name: "none", uid: "none" } }),
    ]);
    await until(
      "the ghost gone",
      async () => !(await exists(api, configMaps as Collection, "ghost")),
    );
    expect(await exists(api, configMaps as Collection, "kept")).toBeDefined();
  });
});

describe("a namespace", () => {
  const space = (name: string): coreV1.Namespace => ({
    metadata: { name },
    spec: { finalizers: ["kubernetes"] },
    status: { phase: "Active" },
  });

  test("gets its default ServiceAccount and the cluster's CA", async () => {
    const api = await cluster(
      "serviceaccount-controller",
      "root-ca-certificate-publisher-controller",
    );
    await resource(api, namespaces).create(space("default"));
    const ca = await until(
      "the ConfigMap",
      async () =>
        (await exists(api, configMaps as Collection, "kube-root-ca.crt")) as
          | coreV1.ConfigMap
          | undefined,
    );
    expect(ca.data).toEqual({ "ca.crt": "PEM" });
    const accounts = () => api.list({ group: "", version: "v1", resource: "serviceaccounts" });
    await until("the account", async () => (await accounts()).items.length === 1);
    await remove(
      api,
      {
        group: "",
        version: "v1",
        resource: "serviceaccounts",
        kind: "ServiceAccount",
        namespaced: true,
      },
      "default",
    );
    await until("the account again", async () => (await accounts()).items.length === 1);
  });

  test("that is deleted has its pods deleted before other resources", async () => {
    const api = await cluster("namespace-controller");
    await resource(api, namespaces).create(space("default"));
    await resource(api, configMaps, "default").create({ metadata: { name: "settings" } });
    await resource(api, pods, "default").create({
      metadata: { name: "p" },
      spec: { containers: [], nodeName: "n" },
    });
    await api.delete({ ...namespaces, name: "default" });
    const reported = await until("a condition", async () => {
      const n = (await exists(api, namespaces as Collection, "default")) as
        | coreV1.Namespace
        | undefined;
      return n?.status?.conditions?.find(
        (c) => c.type === "NamespaceContentRemaining" && c.status === "True",
      )?.message;
    });
    expect(reported).toBe("Some resources are remaining: pods. has 1 resource instances");
    expect((await exists(api, pods as Collection, "p"))?.metadata.deletionTimestamp).toBeDefined();
    expect(await exists(api, configMaps as Collection, "settings")).toBeDefined();
    await remove(api, pods as Collection, "p", { gracePeriodSeconds: 0 });
    await until(
      "the end of all",
      async () => !(await exists(api, namespaces as Collection, "default")),
    );
    expect(await exists(api, configMaps as Collection, "settings")).toBeUndefined();
  });

  test("that is recreated keeps its contents, even if the cache is stale", async () => {
    const api = new MemoryApi();
    for (const of of [configMaps, pods, namespaces]) api.resources.push(of);
    const deletedNamespace = await resource(api, namespaces).create(space("default"));
    await resource(api, configMaps, "default").create({ metadata: { name: "new" } });
    const list = api.list.bind(api);
    // The first list is from before the deletion finished.
    api.list = async <T>(target: Target, options?: ListOptions) => {
      const found = await list<T>(target, options);
      if (target.resource !== "namespaces") return found;
      const old = {
        ...deletedNamespace,
        metadata: {
          ...deletedNamespace.metadata,
          uid: "old",
          deletionTimestamp: "2026-01-01T00:00:00Z",
        },
      };
      return { ...found, items: [{ ...old, status: { phase: "Terminating" } }] as T[] };
    };
    const manager = new CheckedManager({
      kubernetesVersion: DEFAULT_VERSION,
      transport: api,
      controllers: ["namespace-controller"],
      mayEmptyNamespaceEarly: () => true,
    });
    running.push(manager);
    await manager.start();
    await api.idle();
    expect(api.writes.filter((w) => w.verb !== "create")).toEqual([]);
  });

  test("that is deleted is emptied first, and reports what remains", async () => {
    const api = await cluster("namespace-controller");
    await resource(api, namespaces).create(space("default"));
    const maps = resource(api, configMaps, "default");
    await maps.create({ metadata: { name: "a" } });
    await maps.create({ metadata: { name: "held", finalizers: ["example.com/hold"] } });
    await resource(api, configMaps, "other").create({ metadata: { name: "b" } });
    await api.delete({ ...namespaces, name: "default" });
    const waiting = await until("a condition", async () => {
      const n = (await exists(api, namespaces as Collection, "default")) as
        | coreV1.Namespace
        | undefined;
      return n?.status?.conditions?.some((c) => c.status === "True") && n;
    });
    expect(waiting.status?.phase).toBe("Terminating");
    expect(
      waiting.status?.conditions
        ?.filter((c) => c.status === "True")
        .map((c) => [c.reason, c.message]),
    ).toEqual([
      ["SomeResourcesRemain", "Some resources are remaining: configmaps. has 1 resource instances"],
      [
        "SomeFinalizersRemain",
        "Some content in the namespace has finalizers remaining: example.com/hold in 1 resource instances",
      ],
    ]);
    await maps.patch("held", "merge", { metadata: { finalizers: [] } });
    await until(
      "the namespace gone",
      async () => !(await exists(api, namespaces as Collection, "default")),
    );
    expect((await resource(api, configMaps).list()).items.map((m) => m.metadata.name)).toEqual([
      "b",
    ]);
  });
});

test("each node gets its own pod CIDR, and not that of a node just deleted", async () => {
  const api = await cluster("node-ipam-controller");
  for (const name of ["a", "b"])
    await resource(api, nodes).create({ metadata: { name }, spec: {} });
  const cidr = async (name: string) =>
    ((await exists(api, nodes as Collection, name)) as coreV1.Node | undefined)?.spec?.podCIDR;
  await until("two ranges", async () => (await cidr("a")) && (await cidr("b")));
  expect([await cidr("a"), await cidr("b")]).toEqual(["10.244.0.0/24", "10.244.1.0/24"]);
  await api.delete({ ...nodes, name: "a" });
  await resource(api, nodes).create({ metadata: { name: "c" }, spec: {} });
  expect(await until("a range", () => cidr("c"))).toBe("10.244.2.0/24");
});

test.each([
  ["fd00::/64", 80, ["fd00::/80"]],
  ["fd00::/56", 0, ["fd00::/64"]],
  ["10.244.0.0/16,fd00::/56", 26, ["10.244.0.0/26", "fd00::/64"]],
])(
  "in %s with a mask size of %d, a node gets %j",
  async (clusterCidr, nodeCidrMaskSize, wanted) => {
    const api = new MemoryApi();
    const manager = new CheckedManager({
      kubernetesVersion: DEFAULT_VERSION,
      transport: api,
      controllers: ["node-ipam-controller"],
      clusterCidr,
      nodeCidrMaskSize,
    });
    running.push(manager);
    await manager.start();
    await resource(api, nodes).create({ metadata: { name: "a" }, spec: {} });
    expect(
      await until("its ranges", async () => (await resource(api, nodes).get("a")).spec?.podCIDRs),
    ).toEqual(wanted);
  },
);
