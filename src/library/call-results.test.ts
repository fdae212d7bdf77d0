// What the client's calls return, on each transport.
//
// @integration
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { HttpTransport } from "../client/http.ts";
import { loadKubeconfig } from "../client/kubeconfig.ts";
import { Client, Cluster } from "./mod.ts";

let cluster: Cluster;
const clients: Record<string, Client> = {};
const cleanup = new AsyncDisposableStack();

beforeAll(async () => {
  cluster = cleanup.use(
    await Cluster.start({ controllerManagerArgs: ["controllers=serviceaccount"] }),
  );
  const kubeconfig = await cluster.kubeconfig();
  clients.direct = cluster.client.named("test");
  for (const protocol of ["rest", "grpc-web"] as const)
    clients[protocol] = cleanup.use(await Client.connect("test", { kubeconfig, protocol }));
});
afterAll(() => cleanup.disposeAsync());

const labels = { app: "web" };
const podSpec = {
  schedulerName: "none",
  automountServiceAccountToken: false,
  containers: [{ name: "a", image: "a" }],
};
const spec = {
  selector: { matchLabels: labels },
  template: { metadata: { labels }, spec: podSpec },
};

async function resultsOf(client: Client): Promise<Record<string, unknown>> {
  const deployments = client.in("apps/v1/Deployment", "default");
  const pods = client.in("v1/Pod");
  const metadata = { name: "web" };
  const firstEvent = async (): Promise<unknown> => {
    for await (const event of deployments.watch()) return event;
  };
  return {
    emptyList: await deployments.list(),
    dryRun: await deployments.create({ metadata, spec }, { dryRun: true }),
    create: await deployments.create({ metadata, spec }),
    get: await deployments.get("web"),
    list: await deployments.list(),
    watch: await firstEvent(),
    update: await deployments.update({ metadata, spec: { ...spec, replicas: 2 } }),
    updateStatus: await deployments.updateStatus({ metadata, spec, status: { replicas: 1 } }),
    patch: await deployments.patch("web", { spec: { replicas: 3 } }),
    apply: await client.apply("apps/v1/Deployment", { metadata, spec: { paused: true } }),
    scale: await deployments.subresource("scale").patch("web", { spec: { replicas: 4 } }),
    getScale: await deployments.subresource("scale").get("web"),
    dryDelete: await deployments.delete("web", { dryRun: ["All"] }),
    delete: await deployments.delete("web"),
    pod: await pods.create({ metadata, spec: podSpec }),
    eviction: await pods.subresource("eviction").create("web", {}, { dryRun: true }),
    deletePod: await pods.delete("web"),
    deleteCollection: await deployments.deleteCollection(),
  };
}

const hasFrozenPart = (value: unknown): boolean =>
  typeof value === "object" &&
  value !== null &&
  (Object.isFrozen(value) || Object.values(value).some(hasFrozenPart));

test("each call returns the same on every transport, and nothing frozen", async () => {
  await cluster.waitFor("v1/ServiceAccount", "default", () => true);
  const VARYING = /^(uid|resourceVersion|managedFields|\w+Timestamp)$/;
  let expected: unknown;
  for (const [transport, client] of Object.entries(clients)) {
    const results = await resultsOf(client);
    expect(hasFrozenPart(results), transport).toBe(false);
    const stable = JSON.parse(JSON.stringify(results), (key, value) =>
      VARYING.test(key) ? key : value,
    );
    expected ??= stable;
    expect(stable, transport).toEqual(expected);
  }
  expect(expected).toMatchObject({ delete: { kind: "Deployment", spec: { replicas: 4 } } });
});

describe.each(["direct", "rest", "grpc-web"])("%s", (name) => {
  test("get, edit and update works, and an informer's objects stay frozen", async () => {
    const configMaps = clients[name]!.in("v1/ConfigMap", "default");
    await configMaps.create({ metadata: { name }, data: { a: "1" } });
    const object = await configMaps.get(name);
    object.data!.a = "2";
    expect((await configMaps.get(name)).data).toEqual({ a: "1" });
    expect((await configMaps.update(object)).data).toEqual({ a: "2" });
    expect(hasFrozenPart(object)).toBe(false);
    const informer = configMaps.informer();
    await informer.synced;
    expect(Object.isFrozen(informer.lister.list()[0]!.metadata)).toBe(true);
  });

  test("apply keeps the other owners", async () => {
    const client = clients[name]!;
    const owner = await client.in("v1/Namespace").get("default");
    const other = { apiVersion: "v1", kind: "Namespace", name: "other", uid: "1" };
    const { metadata } = await client.apply(
      "v1/Secret",
      { metadata: { name, ownerReferences: [other] } },
      { owner },
    );
    expect(metadata.ownerReferences).toMatchObject([{ name: "default", controller: true }, other]);
  });

  test("NaN cannot remove a field, and an option may repeat the call's namespace", async () => {
    const client = clients[name]!;
    const kind = "coordination.k8s.io/v1/Lease";
    const leases = client.in(kind, "default");
    const stored = await leases.create({ metadata: { name }, spec: { leaseTransitions: 1 } });
    const spec = { leaseTransitions: Number.NaN };
    const writes = [
      () => leases.patch(name, { spec }),
      () => leases.patch(name, "strategic", { spec }),
      () => leases.update({ ...stored, spec }),
      async () => client.apply(kind, { metadata: { name }, spec }),
    ];
    for (const write of writes)
      await expect(write()).rejects.toThrow("leaseTransitions must be a finite number: got NaN");
    const deleted = await leases.delete(name, { namespace: "default", timeout: 5 } as never);
    expect(deleted.spec).toEqual({ leaseTransitions: 1 });
  });

  test("NaN in a status omits its field, and the others are reported", async () => {
    const client = clients[name]!;
    const kind = "v1/ReplicationController";
    const metadata = { name };
    const template = { metadata: { labels }, spec: podSpec };
    await client.in(kind, "default").create({ metadata, spec: { selector: labels, template } });
    const status = { replicas: 2, readyReplicas: Number.NaN };
    const applied = await client.apply(kind, { metadata, status }, { subresource: "status" });
    expect(applied.status).toEqual({ replicas: 2 });
  });
});

test("delete needs no permission to get, and then returns the object's identity", async () => {
  const metadata = { name: "ann" };
  const { client } = cluster;
  await client.apply("rbac.authorization.k8s.io/v1/Role", {
    metadata,
    rules: [{ apiGroups: [""], resources: ["secrets"], verbs: ["delete"] }],
  });
  await client.apply("rbac.authorization.k8s.io/v1/RoleBinding", {
    metadata,
    roleRef: { apiGroup: "rbac.authorization.k8s.io", kind: "Role", name: "ann" },
    subjects: [{ kind: "User", name: "ann" }],
  });
  const { uid } = (await client.apply("v1/Secret", { metadata })).metadata;
  const config = await loadKubeconfig(await cluster.kubeconfig());
  const ann = new Client(new HttpTransport({ ...config, impersonate: { user: "ann" } }), "ann");
  expect(await ann.in("v1/Secret").delete("ann")).toEqual({
    apiVersion: "v1",
    kind: "Secret",
    metadata: { name: "ann", namespace: "default", uid },
  });
});
