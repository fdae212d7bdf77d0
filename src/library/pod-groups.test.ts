// PodGroups in a whole cluster: the API server, the scheduler, the controllers and simulated nodes.
//
// @integration
import { expect, test } from "bun:test";
import { join } from "node:path";
import type * as core from "../api/gen/core/v1.ts";
import { condition, isReady } from "../api/rules/conditions.ts";
import { INITIALLY_SCHEDULED } from "../api/rules/pod-groups.ts";
import { until } from "../testing/until.ts";
import { Client, Cluster, waitFor } from "./mod.ts";

const GROUP = "scheduling.k8s.io/v1beta1/PodGroup";
const WORKLOAD = "scheduling.k8s.io/v1beta1/Workload";

/** Two nodes, with room for two pods each. */
async function start(): Promise<Cluster> {
  const cluster = await Cluster.start({
    featureGates: { GenericWorkload: true },
    nodes: 2,
    simulated: true,
  });
  await cluster.apply({
    apiVersion: "scheduling.k8s.io/v1",
    kind: "PriorityClass",
    metadata: { name: "high" },
    value: 10,
  });
  return cluster;
}

const group = (name: string, minCount: number, more: object = {}): object => ({
  apiVersion: "scheduling.k8s.io/v1beta1",
  kind: "PodGroup",
  metadata: { name },
  spec: { schedulingPolicy: { gang: { minCount } }, ...more },
});

/** Members of the groups that their first letters name. */
const members = (names: string, more: object = {}): object[] =>
  names.split(" ").map((name) => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name },
    spec: {
      schedulingGroup: { podGroupName: name[0] },
      terminationGracePeriodSeconds: 0,
      containers: [{ name: "c", image: "c", resources: { requests: { cpu: "15" } } }],
      ...more,
    },
  }));

async function namesOf(cluster: Cluster, matches: (pod: core.Pod) => unknown): Promise<string> {
  const { items } = await cluster.in("v1/Pod", "default").list();
  return items.flatMap((pod) => (matches(pod) ? pod.metadata.name! : [])).join(" ");
}

const bound = (cluster: Cluster): Promise<string> => namesOf(cluster, ({ spec }) => spec.nodeName);
const ready = (cluster: Cluster, names: string): Promise<boolean> =>
  until(`only ${names} are ready`, async () => (await namesOf(cluster, isReady)) === names);

async function verdict(cluster: Cluster, name: string, status: string): Promise<string> {
  const found = await cluster.waitFor(
    GROUP,
    name,
    (each) => condition(each, INITIALLY_SCHEDULED)?.status === status,
  );
  return condition(found, INITIALLY_SCHEDULED)!.message;
}

async function explanation(cluster: Cluster, pod: string): Promise<string> {
  const main = join(import.meta.dirname, "../main.ts");
  const flags = ["--kubeconfig", await cluster.kubeconfig()];
  const run = Bun.spawn([process.execPath, main, "explain-scheduling", pod, ...flags]);
  const [summary] = (await new Response(run.stdout).text()).split("\n");
  expect(await run.exited).toBe(1);
  return summary!;
}

test("of two gangs whose pods come in turn, one runs whole, and the other after it", async () => {
  await using cluster = await start();
  await cluster.apply([group("a", 3), group("b", 3), ...members("a1 b1 a2 b2")]);
  expect(await explanation(cluster, "a1")).toContain("default/a has 2 of the 3 pods that it needs");
  expect(await bound(cluster)).toBe("");
  await cluster.apply(members("a3"));
  await ready(cluster, "a1 a2 a3");
  await verdict(cluster, "a", "True");

  await cluster.apply(members("b3"));
  expect(await verdict(cluster, "b", "False")).toStartWith("minCount (3) cannot be satisfied");
  expect(await bound(cluster)).toBe("a1 a2 a3");
  expect(await explanation(cluster, "b1")).toContain("default/b needs room for 3 pods at once");
  for (const name of ["a1", "a2"]) await cluster.in("v1/Pod", "default").delete(name);
  await ready(cluster, "a3 b1 b2 b3");
});

test("a gang preempts only if all of it then fits, and takes a victim's whole group", async () => {
  await using cluster = await start();
  const high = { priorityClassName: "high" };
  await cluster.apply([group("a", 3, { disruptionMode: { all: {} } }), ...members("a1 a2 a3")]);
  await ready(cluster, "a1 a2 a3");
  await cluster.apply([group("b", 5, high), ...members("b1 b2 b3 b4 b5", high)]);
  expect(await verdict(cluster, "b", "False")).toContain("pod group preemption: minCount (5)");
  expect(await bound(cluster)).toBe("a1 a2 a3");

  await cluster.apply([group("c", 2, high), ...members("c1 c2", high)]);
  await ready(cluster, "c1 c2");
});

test("pods wait for their group, and a deleted group stays until they have gone", async () => {
  await using cluster = await start();
  const groups = cluster.in(GROUP, "default");
  await cluster.apply(members("a1"));
  expect(await explanation(cluster, "a1")).toContain("the PodGroup default/a does not exist");
  await cluster.apply(group("a", 1));
  await ready(cluster, "a1");
  await groups.delete("a");
  expect((await groups.get("a")).metadata.deletionTimestamp).toBeString();
  await cluster.in("v1/Pod", "default").delete("a1");
  await until("the group has gone", async () => (await groups.list()).items.length === 0);
});

test("a Workload and a PodGroup are written, read and watched over gRPC-Web", async () => {
  await using cluster = await start();
  const kubeconfig = await cluster.kubeconfig();
  using client = await Client.connect("test", { kubeconfig, protocol: "grpc-web" });
  const schedulingPolicy = { gang: { minCount: 2 } };
  const podGroupTemplates = [{ name: "workers", schedulingPolicy }];
  const workloads = client.in(WORKLOAD, "default");
  await workloads.create({ metadata: { name: "w" }, spec: { podGroupTemplates } });
  const { items } = await workloads.list();
  expect(items).toMatchObject([{ spec: { podGroupTemplates } }]);
  expect(items).toEqual([await cluster.in(WORKLOAD, "default").get("w")]);

  const groups = client.in(GROUP, "default");
  const empty = { schedulingPolicy: { gang: { minCount: -1 } } };
  await expect(groups.create({ metadata: { name: "a" }, spec: empty })).rejects.toThrow(
    "spec.schedulingPolicy.gang.minCount",
  );
  const spec = { schedulingPolicy, disruptionMode: { all: {} } };
  await groups.create({ metadata: { name: "a" }, spec });
  const scheduled = waitFor(client, GROUP, "a", INITIALLY_SCHEDULED);
  await cluster.apply(members("a1 a2"));
  expect(await scheduled).toMatchObject({ spec });
  expect(await groups.get("a")).toEqual(await cluster.in(GROUP, "default").get("a"));
});
