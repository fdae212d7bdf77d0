// What workloads need from simulated nodes besides statuses: volumes, addresses, metrics and logs.
//
// @integration
import { expect, test } from "bun:test";
import type * as apps from "../api/gen/apps/v1.ts";
import type * as metrics from "../api/gen/metrics/v1beta1.ts";
import { isReady } from "../api/rules/conditions.ts";
import { installKwokCrds } from "../simulation/crd.ts";
import { lacks } from "../testing/needs.ts";
import { eventually, until } from "../testing/until.ts";
import { Cluster } from "./mod.ts";

const start = (nodes = 3): Promise<Cluster> => Cluster.start({ nodes, simulated: true });

const workload = (kind: string, replicas: number, more = {}, annotations = {}): object => ({
  apiVersion: "apps/v1",
  kind,
  metadata: { name: "web" },
  spec: {
    replicas,
    selector: { matchLabels: { app: "web" } },
    template: {
      metadata: { labels: { app: "web" }, annotations },
      spec: {
        containers: [{ name: "app", image: "app", resources: { requests: { cpu: "100m" } } }],
      },
    },
    ...more,
  },
});
const hasReady = (count: number) => (w: apps.Deployment | apps.StatefulSet) =>
  w.status?.readyReplicas === count && w.status.replicas === count;
const claim = (name: string, more = {}) => ({
  apiVersion: "v1",
  kind: "PersistentVolumeClaim",
  metadata: { name },
  spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } }, ...more },
});
const storageClass = (name: string, more: object) => ({
  apiVersion: "storage.k8s.io/v1",
  kind: "StorageClass",
  metadata: { name },
  ...more,
});
const pod = (annotations: object) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: "web", annotations },
  spec: { containers: ["app", "proxy"].map((name) => ({ name, image: name })) },
});
const PVC = "v1/PersistentVolumeClaim";
const ZONE = "topology.kubernetes.io/zone";

test("a StatefulSet's volume is provisioned in its pod's zone, expanded and deleted", async () => {
  await using cluster = await start();
  await cluster.apply(workload("StatefulSet", 1, { volumeClaimTemplates: [claim("data")] }));
  await cluster.waitFor("apps/v1/StatefulSet", "web", hasReady(1));
  const [claims, volumes] = [cluster.in(PVC, "default"), cluster.in("v1/PersistentVolume")];
  const node = await cluster
    .in("v1/Node")
    .get((await cluster.in("v1/Pod", "default").get("web-0")).spec.nodeName!);
  const [volume] = (await volumes.list()).items;
  expect(volume?.spec.nodeAffinity?.required?.nodeSelectorTerms).toEqual([
    { matchExpressions: [{ key: ZONE, operator: "In", values: [node.metadata.labels![ZONE]!] }] },
  ]);
  await claims.patch("data-web-0", "merge", {
    spec: { resources: { requests: { storage: "2Gi" } } },
  });
  await cluster.waitFor(PVC, "data-web-0", ({ status }) => status?.capacity?.storage === "2Gi");
  await cluster.in("apps/v1/StatefulSet", "default").delete("web");
  await claims.delete("data-web-0");
  await until("the volume is deleted", async () => (await volumes.list()).items.length === 0);
});

test("a class that binds at once gets a volume in an allowed zone, and that of another provisioner gets none", async () => {
  await using cluster = await start();
  const allowedTopologies = [{ matchLabelExpressions: [{ key: ZONE, values: ["zone-2"] }] }];
  await cluster.apply([
    storageClass("theirs", { provisioner: "example.com/csi" }),
    storageClass("zonal", { provisioner: "kubun.dev/local", allowedTopologies }),
    ...["theirs", "zonal"].map((name) => claim(name, { storageClassName: name })),
  ]);
  await cluster.waitFor(PVC, "zonal", ({ status }) => status?.phase === "Bound");
  const { items } = await cluster.in("v1/PersistentVolume").list();
  expect(
    items.map(
      ({ spec }) =>
        spec.nodeAffinity?.required?.nodeSelectorTerms[0]?.matchExpressions?.[0]?.values,
    ),
  ).toEqual([["zone-2"]]);
});

test("a PVC with a selector, or that clones a missing PVC, gets no volume", async () => {
  await using cluster = await start(1);
  const storageClassName = "now";
  const dataSource = { kind: "PersistentVolumeClaim", name: "source" };
  await cluster.apply([
    storageClass("now", { provisioner: "kubun.dev/local" }),
    claim("selects", { storageClassName, selector: { matchLabels: { tier: "gold" } } }),
    claim("clone", { storageClassName, dataSource }),
  ]);
  await eventually(async () => {
    const fieldSelector = "reason=ProvisioningFailed";
    expect((await cluster.in("v1/Event").list({ fieldSelector })).items).toHaveLength(2);
  });
  await cluster.apply(claim("source", { storageClassName }));
  await cluster.waitFor(PVC, "source", ({ status }) => status?.phase === "Bound");
  await cluster.clock.advance(11_000);
  await cluster.waitFor(PVC, "clone", ({ status }) => status?.phase === "Bound");
  expect((await cluster.in(PVC).get("selects")).status?.phase).toBe("Pending");
});

test("an Ingress gets an address unless its class is another controller's", async () => {
  await using cluster = await start(1);
  const ingress = (name: string, ingressClassName?: string) => ({
    apiVersion: "networking.k8s.io/v1",
    kind: "Ingress",
    metadata: { name },
    spec: { ingressClassName, defaultBackend: { service: { name: "web", port: { number: 80 } } } },
  });
  await cluster.apply([ingress("theirs", "nginx"), ingress("ours")]);
  await cluster.waitFor(
    "networking.k8s.io/v1/Ingress",
    "ours",
    ({ status }) => status?.loadBalancer?.ingress?.[0]?.ip === "250.0.0.1",
  );
  expect(
    (await cluster.in("networking.k8s.io/v1/Ingress", "default").get("theirs")).status?.loadBalancer
      ?.ingress,
  ).toBeUndefined();
});

test("a Deployment's pod is ready again when its node returns, and is replaced when the node stays down", async () => {
  await using cluster = await start(2);
  await cluster.apply(workload("Deployment", 2));
  const deployment = (holds: (d: apps.Deployment) => boolean) =>
    cluster.waitFor("apps/v1/Deployment", "web", holds);
  const readyPods = async () => (await cluster.in("v1/Pod").list()).items.filter(isReady);
  await deployment(hasReady(2));
  const before = (await readyPods()).map(({ metadata }) => metadata.uid);
  await cluster.stopNode("simulated-0");
  await cluster.clock.advance(90_000);
  await deployment(({ status }) => status?.readyReplicas === 1);
  await cluster.startNode("simulated-0");
  await cluster.clock.advance(30_000);
  await deployment(hasReady(2));
  expect((await readyPods()).map(({ metadata }) => metadata.uid)).toEqual(before);
  await cluster.stopNode("simulated-0");
  await cluster.clock.advance(420_000);
  await deployment(hasReady(2));
  expect((await readyPods()).map(({ spec }) => spec.nodeName)).toEqual([
    "simulated-1",
    "simulated-1",
  ]);
});

test("an autoscaler follows the usage annotation up and down", async () => {
  await using cluster = await start(1);
  const load = (cpu: string) =>
    workload("Deployment", 1, { replicas: undefined }, { "kwok.x-k8s.io/usage-cpu": cpu });
  await cluster.apply([
    load("200m"),
    {
      apiVersion: "autoscaling/v1",
      kind: "HorizontalPodAutoscaler",
      metadata: { name: "web" },
      spec: {
        scaleTargetRef: { apiVersion: "apps/v1", kind: "Deployment", name: "web" },
        maxReplicas: 4,
      },
    },
  ]);
  await cluster.clock.advance(120_000);
  await cluster.waitFor("apps/v1/Deployment", "web", hasReady(4));
  await cluster.apply(load("10m"));
  await cluster.clock.advance(420_000);
  await cluster.waitFor("apps/v1/Deployment", "web", hasReady(1));
});

test("usage comes from a ResourceUsage, else from a ClusterResourceUsage, else from annotations", async () => {
  await using cluster = await start(1);
  const api = cluster.client.transport;
  await installKwokCrds(api);
  await cluster.apply(pod({ "kwok.x-k8s.io/usage-memory": "64Mi" }));
  await cluster.waitFor("v1/Pod", "web", "Ready");
  const group = { group: "metrics.k8s.io", version: "v1beta1" };
  const used = async () =>
    (
      await api.get<metrics.PodMetrics>({
        ...group,
        resource: "pods",
        namespace: "default",
        name: "web",
      })
    ).containers.map((c) => c.usage);
  expect(await used()).toEqual(Array(2).fill({ cpu: "1m", memory: "64Mi" }));
  const define = (kind: string, usages: object[]) =>
    until(kind, () =>
      cluster
        .apply({
          apiVersion: "kwok.x-k8s.io/v1alpha1",
          kind,
          metadata: { name: "web" },
          spec: { usages },
        })
        .catch(() => undefined),
    );
  const expression =
    '"a" in pod.metadata.labels || pod.SinceSecond() < 0.0 ? 0.0 : Quantity("1Mi") * 3';
  await define("ClusterResourceUsage", [
    { usage: { cpu: { value: "2" }, memory: { expression } } },
  ]);
  await define("ResourceUsage", [
    { containers: ["proxy"], usage: { cpu: { value: "50m" }, memory: { value: "1Mi" } } },
  ]);
  await eventually(async () =>
    expect(await used()).toEqual([
      { cpu: "2", memory: "3Mi" },
      { cpu: "50m", memory: "1Mi" },
    ]),
  );
  const node = await api.get<metrics.NodeMetrics>({
    ...group,
    resource: "nodes",
    name: "simulated-0",
  });
  expect(node.usage).toEqual({ cpu: "2050m", memory: "4Mi" });
});

test.skipIf(lacks("kubectl"))(
  "kubectl logs prints the annotation, and exec says how to get a real node",
  async () => {
    await using cluster = await start(1);
    await cluster.apply(
      pod({ "kubun.dev/logs": "one\ntwo\n", "logs.kubun.dev/proxy": "listening" }),
    );
    await cluster.waitFor("v1/Pod", "web", "Ready");
    const env = { ...process.env, KUBECONFIG: await cluster.kubeconfig() };
    const kubectl = (...args: string[]) =>
      Bun.$`kubectl --cache-dir= ${args} 2>&1`.env(env).nothrow().text();
    expect(await kubectl("logs", "web", "-c", "app", "--tail=1")).toBe("two\n");
    expect(await kubectl("logs", "web", "-c", "app", "--previous")).toContain(
      'previous terminated container "app" in pod "web" not found',
    );
    expect(await kubectl("exec", "web", "--", "ls")).toContain(
      "is simulated, and has no kubelet: for a node that runs containers, use",
    );
    await using follower = Bun.spawn(
      ["kubectl", "--cache-dir=", "logs", "web", "-c", "proxy", "-f"],
      { env },
    );
    expect(Buffer.from((await follower.stdout.getReader().read()).value!).toString()).toBe(
      "listening\n",
    );
    await cluster.in("v1/Pod", "default").delete("web");
    expect(await follower.exited).toBe(0);
  },
);
