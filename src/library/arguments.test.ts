// Mistakes that a type checker would catch, as a test runner passes them on.
//
// @integration
import { afterAll, beforeAll, expect, spyOn, test } from "bun:test";
import { eventually } from "../testing/until.ts";
import type { ControlPlane } from "./control-plane.ts";
import { builtin, Client, Cluster, collection, connect, operate } from "./mod.ts";
import { createApp, Cluster as WebCluster } from "./web.ts";

const untyped = (value: unknown): never => value as never;

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.start({ nodes: 1, simulated: true });
});
afterAll(() => cluster?.stop());

test("an option also has its flag's name", async () => {
  const flags = { "simulated-nodes": 2, apiserverArg: "service-node-port-range=80-90" };
  await using other = await Cluster.start(untyped(flags));
  expect((await other.in("v1/Node").list()).items).toHaveLength(2);
  await other.apply(
    "{apiVersion: v1, kind: Service, metadata: {name: a}, spec: {type: NodePort, ports: [{port: 1, nodePort: 85}]}}",
  );
  await expect(Cluster.start({ strict: false, strictNodes: true })).rejects.toThrow(
    "give only one",
  );
});

test("an unknown option gives one warning with the nearest valid name, and the program runs", async () => {
  using warn = spyOn(console, "warn").mockImplementation(() => {});
  await using other = await Cluster.start(
    untyped({ workerNodes: 3, version: "1.37", colour: "blue" }),
  );
  for (let i = 0; i < 2; i++) await other.in("v1/Pod").list(untyped({ limits: 5, limit: "5" }));
  expect(warn.mock.calls.flat()).toEqual([
    'kubun: Cluster.start: unknown option "workerNodes" (did you mean nodes?)',
    'kubun: Cluster.start: unknown option "version" (did you mean kubernetesVersion?)',
    expect.stringContaining('unknown option "colour" (the options are nodes, simulated,'),
    'kubun: list: unknown option "limits" (did you mean limit?)',
    "kubun: list: limit must be a number: got a string",
  ]);
});

const pods = () => cluster.in("v1/Pod", "default");
const signal = AbortSignal.abort();
const reconcile = async (): Promise<void> => {};

test.each<[string, () => unknown]>([
  ['"Pod" is not a built-in kind (did you mean v1/Pod?)', () => cluster.in(untyped("Pod"))],
  ["(did you mean apps/v1/Deployment?)", () => builtin(untyped("deployments"))],
  ["(for a custom resource, use collection())", () => builtin(untyped("example.com/v1/Website"))],
  [
    "collection: resource must be a string: got undefined",
    () => collection("example.com", "v1", untyped(undefined), "Site"),
  ],
  [
    'in: the first argument must be the result of builtin("v1/Pod")',
    () => cluster.client.in(untyped({ kind: "Pod" })),
  ],
  ["delete: name must be a string: got undefined", () => pods().delete(untyped(undefined))],
  ["pass a context to Client.connect", () => pods().delete("db", untyped({ context: "staging" }))],
  ['"ctx" (did you mean context?)', () => Client.connect("a", untyped({ ctx: "staging" }))],
  ["not a promise", () => pods().delete("db", untyped(Promise.resolve({ dryRun: ["All"] })))],
  [
    "must be a plain object",
    () => pods().deleteCollection(untyped(new URLSearchParams("labelSelector=a"))),
  ],
  [
    "apply: owner.metadata must be an object",
    () =>
      cluster.client.apply(
        "v1/Secret",
        { metadata: { name: "a" } },
        untyped({ owner: { name: "b" } }),
      ),
  ],
  [
    "select objects with when",
    () =>
      operate(
        cluster.client,
        untyped({ of: builtin("v1/Pod"), reconcile, predicate: () => false }),
        signal,
      ),
  ],
  ['delete: name must not be ".."', () => pods().delete("..")],
  [
    'deleteCollection: unknown option "selector"',
    () => pods().deleteCollection(untyped({ selector: "a=b" })),
  ],
  [
    "deleteCollection: labelSelector is empty",
    () => pods().deleteCollection({ labelSelector: "" }),
  ],
  [
    "deleteCollection: fieldSelector is empty",
    () => pods().deleteCollection({ fieldSelector: undefined }),
  ],
  ["baseUrl must start with http://", () => connect({ baseUrl: "localhost:8001" })],
  [
    'connect: unknown option "tokn"',
    () => connect(untyped({ baseUrl: "http://127.0.0.1", tokn: "a" })),
  ],
  [
    "finalizer must be a domain, a slash and a name",
    () =>
      operate(cluster.client, {
        of: builtin("v1/Pod"),
        reconcile,
        finalize: reconcile,
        finalizer: "dns",
      }),
  ],
  [
    'list: unknown option "selector" (did you mean labelSelector?)',
    () => pods().list(untyped({ selector: "a=b" })),
  ],
  [
    "pass a namespace to client.in(kind, namespace)",
    () => pods().delete("db", untyped({ namespace: "staging" })),
  ],
  ['get: unknown option "namespace"', () => Reflect.apply(pods().get, pods(), ["db", "staging"])],
  [
    "deleteCollection: namespace must not be empty",
    () => cluster.in("v1/Pod", "").deleteCollection(),
  ],
  [
    "apply: argument 3 sets dryRun",
    () => Reflect.apply(cluster.apply, cluster, [[], "default", { dryRun: true }]),
  ],
  [
    "(did you mean namespaces?)",
    () => cluster.faults.add(untyped({ type: "error", namespace: "a" })),
  ],
  ['"baseUrl" (did you mean server?)', () => Client.connect("a", untyped({ baseUrl: "a" }))],
  [
    'operate: unknown option "labelSelector"',
    () =>
      operate(
        cluster.client,
        untyped({ of: builtin("v1/Pod"), reconcile, labelSelector: "a" }),
        signal,
      ),
  ],
  [
    "the object is a Secret, not a ConfigMap",
    () => cluster.client.apply("v1/ConfigMap", { kind: "Secret", metadata: { name: "a" } }),
  ],
  [
    "must return a boolean, not a promise",
    () =>
      cluster.waitFor(
        "v1/Namespace",
        "default",
        untyped(async () => false),
      ),
  ],
  ["the first argument is the program's name", () => Client.connect("dev.kubeconfig")],
  ["a Node is cluster-scoped", () => cluster.in("v1/Node", "staging").deleteCollection()],
  ["a name has no slash", () => cluster.waitForDeletion("v1/Pod", "kube-system/a")],
  ["delete: name must not be empty", () => pods().delete("")],
  [
    'delete: unknown option "dryrun" (did you mean dryRun?)',
    () => pods().delete("web", untyped({ dryrun: ["All"] })),
  ],
  [
    "patch: the second argument must be one of merge,",
    () => pods().patch("web", untyped("marge"), {}),
  ],
  ["watch: signal must be an AbortSignal", () => pods().watch({}, untyped(new AbortController()))],
  [
    "waitFor: the argument after the name must be a condition type",
    () => cluster.waitFor("v1/Pod", "web", untyped({ timeout: 1 })),
  ],
  [
    "clientOf: each group must be a string: got an array",
    () => cluster.clientOf("ann", untyped(["dev"])),
  ],
  ["advance takes milliseconds: got 1h", () => cluster.clock.advance(untyped("1h"))],
  [
    "Client.connect: name must be a string: got an object",
    () => Client.connect(untyped({ kubeconfig: "file" })),
  ],
  [
    'unknown option "kubeConfig" (did you mean kubeconfig?)',
    () => Client.connect("a", untyped({ kubeConfig: "file" })),
  ],
  [
    "operate: the first argument must be a Client",
    () => operate(untyped(cluster), { of: builtin("v1/Pod"), reconcile }, signal),
  ],
  [
    "operate: of must be the result of",
    () => operate(cluster.client, untyped({ reconcile }), signal),
  ],
  [
    "(did you mean finalize?)",
    () =>
      operate(
        cluster.client,
        untyped({ of: builtin("v1/Pod"), reconcile, finalizer: reconcile }),
        signal,
      ),
  ],
  ['storage needs the Cluster of "kubun/web"', () => Cluster.start(untyped({ storage: {} }))],
  [
    'unknown option "storge" (did you mean storage?)',
    () => WebCluster.start(untyped({ storge: {} })),
  ],
  [
    'createApp: unknown option "authenticate"',
    () => createApp(WebCluster.start, untyped({ token: false, authenticate: reconcile })),
  ],
  [
    "createApp: the first argument must be a started Cluster",
    () => createApp(untyped(Promise.resolve()), { token: "a" }),
  ],
])("a TypeError says: %s", async (message, call) => {
  const error = await Promise.try(call).catch((caught: unknown) => caught);
  expect(error).toBeInstanceOf(TypeError);
  expect((error as TypeError).message).toContain(message);
});

test("without a namespace, one object is in its own namespace or the default one, and a list covers all", async () => {
  const configMaps = cluster.in("v1/ConfigMap");
  await configMaps.create({ metadata: { name: "here" } });
  await configMaps.create({ metadata: { name: "here", namespace: "kube-public" } });
  expect((await configMaps.get("here")).metadata.namespace).toBe("default");
  const { items } = await configMaps.list({ fieldSelector: "metadata.name=here" });
  expect(items.map(({ metadata }) => metadata.namespace)).toEqual(["default", "kube-public"]);
});

const deployment = (name: string, template: object, spec: object): object => ({
  apiVersion: "apps/v1",
  kind: "Deployment",
  metadata: { name },
  spec: {
    replicas: 2,
    selector: { matchLabels: { app: name } },
    template: {
      metadata: { labels: { app: name }, ...template },
      spec: { containers: [{ name: "app", image: "app:1" }], ...spec },
    },
  },
});

test.each<[string, object, object, RegExp]>([
  [
    "unschedulable",
    {},
    { nodeSelector: { disk: "ssd" } },
    /\n {4}Pod unschedulable-\S+ and 1 more \(in progress\).*\n {6}Waits for a node: 0\/1 nodes [^\n]*$/,
  ],
  [
    "rejected",
    {},
    { serviceAccountName: "missing" },
    /\n {4}Error creating: .*"missing" not found/,
  ],
  [
    "crashing",
    { annotations: { "kubun.dev/simulate": "crash-loop" } },
    {},
    /\n {4}Pod crashing-.*\n {6}Container app exited with code 1/,
  ],
])("waitFor names the cause for a Deployment with %s pods", async (name, template, spec, cause) => {
  await cluster.apply(deployment(name, template, spec));
  await eventually(() =>
    expect(
      cluster.waitFor("apps/v1/Deployment", name, () => false, { timeout: 50 }),
    ).rejects.toThrow(cause),
  );
});

test("waitFor prints the cause while it waits, because a test runner's timeout can come first", async () => {
  using warn = spyOn(console, "warn").mockImplementation(() => {});
  await cluster.apply(deployment("stuck", {}, { nodeSelector: { disk: "ssd" } }));
  const end = new AbortController();
  const waiting = cluster
    .waitFor("apps/v1/Deployment", "stuck", "Available", { timeout: 3_600_000, signal: end.signal })
    .catch(() => {});
  await eventually(() =>
    expect(warn.mock.calls.join()).toStartWith(
      "kubun: still waiting; waited 3 s for Deployment default/stuck",
    ),
  );
  end.abort();
  await waiting;
});

test("waitFor names a component that is not healthy", async () => {
  await using broken = await Cluster.start({ nodes: 1, simulated: true });
  const { api } = (broken.backend as unknown as { controlPlane: ControlPlane }).controlPlane;
  await api.colocatedComponents.find(({ name }) => name === "kube-scheduler")!.stop();
  await broken.apply(deployment("web", {}, {}));
  await eventually(() =>
    expect(
      broken.waitFor("apps/v1/Deployment", "web", "Available", { timeout: 50 }),
    ).rejects.toThrow("scheduler is not healthy: stopped"),
  );
});
