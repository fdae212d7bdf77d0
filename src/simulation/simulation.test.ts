import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { parseAllDocuments } from "yaml";
import type * as core from "../api/gen/core/v1.ts";
import type { KubeObject } from "../api/object.ts";
import { DEFAULT_VERSION } from "../api/version.ts";
import { coreEvents, leases, nodes, pods } from "../client/resources.ts";
import { SimulatedClock } from "../platform/time/clock.ts";
import { MemoryApi } from "../testing/memory-api.ts";
import { until } from "../testing/until.ts";
import { crds } from "./crd.ts";
import { Simulation, type SimulationOptions } from "./simulation.ts";
import type { Stage } from "./stage/types.ts";

async function simulated(options: Partial<SimulationOptions> = {}, api = new MemoryApi()) {
  const simulation = new Simulation({
    kubernetesVersion: DEFAULT_VERSION,
    transport: api,
    simulatedNodes: 2,
    ...options,
  });
  await simulation.start();
  const pod = (name: string) => api.get<core.Pod>({ ...pods, namespace: "default", name });
  return {
    api,
    simulation,
    pod,
    node: (name: string) => api.get<core.Node>({ ...nodes, name }),
    run: (name: string, overrides: Partial<core.Pod["metadata"]> = {}, nodeName = "simulated-0") =>
      api.create(
        { ...pods, namespace: "default" },
        {
          metadata: { name, namespace: "default", ...overrides },
          spec: { nodeName, containers: [{ name: "c", image: "x" }] },
          status: { phase: "Pending" },
        },
      ),
    phase: (name: string, phase: string) =>
      until(
        `${name} to be ${phase}`,
        async () => (await pod(name)).status?.phase === phase && pod(name),
      ),
    [Symbol.asyncDispose]: () => simulation.stop(),
  };
}

const stage = (name: string, spec: Stage["spec"]): Stage => ({
  apiVersion: "kwok.x-k8s.io/v1alpha1",
  kind: "Stage",
  metadata: { name },
  spec,
});
const ofPods = { apiGroup: "v1", kind: "Pod" };

test("nodes are ready, are spread over zones, and renew their Leases", async () => {
  await using s = await simulated({
    nodeCapacity: "cpu=8,memory=1Gi,pods=10",
    nodeTaints: ["a=b:NoSchedule", "c:NoExecute"],
  });
  const node = await s.node("simulated-1");
  expect(node.status?.allocatable).toEqual({ cpu: "8", memory: "1Gi", pods: "10" });
  expect(node.status?.conditions?.find((c) => c.type === "Ready")?.status).toBe("True");
  expect(node.metadata.labels?.["topology.kubernetes.io/zone"]).toBe("zone-1");
  expect(node.spec?.taints).toEqual([
    { key: "a", value: "b", effect: "NoSchedule" },
    { key: "c", effect: "NoExecute" },
  ]);
  await until("its lease", () =>
    s.api.get({ ...leases, namespace: "kube-node-lease", name: "simulated-1" }),
  );
});

test("pods run at once, those of Jobs complete, and they go when they are deleted", async () => {
  await using s = await simulated();
  await s.run("web");
  const web = await s.phase("web", "Running");
  expect([web.status?.containerStatuses?.[0]?.ready, web.status?.podIP]).toEqual([
    true,
    "240.0.0.1",
  ]);
  await s.run("job", {
    ownerReferences: [
      { apiVersion: "batch/v1", kind: "Job", name: "j", uid: "1", controller: true },
    ],
  });
  await s.phase("job", "Succeeded");
  await s.api.delete({ ...pods, namespace: "default", name: "web" });
  await until("the end of web", async () => (await s.api.list(pods)).items.length === 1);
});

test("other nodes are simulated only if they have KWOK's annotation", async () => {
  await using s = await simulated();
  await s.api.create(nodes, { metadata: { name: "real" }, spec: {} });
  await s.api.create(nodes, {
    metadata: { name: "kwok-1", annotations: { "kwok.x-k8s.io/node": "fake" } },
    spec: {},
    status: { allocatable: { cpu: "2" } },
  });
  await s.run("on-real", {}, "real");
  await s.run("on-kwok", {}, "kwok-1");
  await s.phase("on-kwok", "Running");
  const kwok = await until("kwok-1 to be ready", async () => {
    const node = await s.node("kwok-1");
    return (node.status?.conditions?.length ?? 0) > 0 && node;
  });
  expect([kwok.status?.allocatable, kwok.status?.addresses]).toEqual([
    { cpu: "2" } as never,
    [
      { type: "InternalIP", address: "250.0.0.3" },
      { type: "Hostname", address: "kwok-1" },
    ],
  ]);
  expect([(await s.pod("on-real")).status?.phase, (await s.node("real")).status]).toEqual([
    "Pending",
    undefined,
  ]);
});

test("a restart adjusts the number of nodes", async () => {
  const s = await simulated({ simulatedNodes: 3 });
  await s.simulation.stop();
  const next = new Simulation({
    kubernetesVersion: DEFAULT_VERSION,
    transport: s.api,
    simulatedNodes: 1,
  });
  await next.start();
  expect((await s.api.list<core.Node>(nodes)).items.map((n) => n.metadata.name)).toEqual([
    "simulated-0",
  ]);
  await next.stop();
});

test("a KWOK stage takes its delay from a pod annotation, and renders its template", async () => {
  const clock = new SimulatedClock();
  const slow = stage("slow", {
    resourceRef: ofPods,
    selector: { matchExpressions: [{ key: ".status.phase", operator: "In", values: ["Pending"] }] },
    delay: {
      durationMilliseconds: 1000,
      durationFrom: { expressionFrom: '.metadata.annotations["delay"]' },
    },
    next: {
      event: { type: "Normal", reason: "Started", message: "at last" },
      finalizers: { add: [{ value: "example.com/hold" }] },
      statusTemplate: `
phase: Running
podIP: {{ PodIPWith .spec.nodeName false .metadata.uid .metadata.name .metadata.namespace | Quote }}
containerStatuses:
{{ range .spec.containers }}
- name: {{ .name | Quote }}
  ready: true
{{ end }}`,
    },
  });
  await using s = await simulated({ stages: [slow], clock });
  await s.run("web", { annotations: { delay: "5s" } });
  await until("it to be planned", async () => s.api.drained);
  await clock.advance(4999);
  expect((await s.pod("web")).status?.phase).toBe("Pending");
  await clock.advance(2);
  const web = await s.phase("web", "Running");
  expect(web.metadata.finalizers).toEqual(["example.com/hold"]);
  expect(web.status).toMatchObject({
    podIP: "240.0.0.1",
    containerStatuses: [{ name: "c", ready: true }],
  });
});

test("stages choose by weight, and by CEL", async () => {
  const spec = (weight: number, phase: string): Stage["spec"] => ({
    resourceRef: ofPods,
    selector: { matchExpressions: [{ cel: { expression: "self.status.phase == 'Pending'" } }] },
    weight,
    steps: [{ patch: { subresource: "status", root: "status", template: `phase: ${phase}` } }],
  });
  await using s = await simulated({
    stages: [stage("never", spec(0, "Failed")), stage("always", spec(1, "Succeeded"))],
  });
  await s.run("web");
  await s.phase("web", "Succeeded");
});

test("Stage objects apply from their creation until their deletion", async () => {
  await using s = await simulated({ installCrds: true });
  const [definition] = (await s.api.list<KubeObject>(crds)).items;
  const established = { conditions: [{ type: "Established", status: "True" }] };
  await s.api.update(
    { ...crds, name: definition!.metadata.name!, subresource: "status" },
    { ...definition, status: established },
  );
  const stages = { group: "kwok.x-k8s.io", version: "v1alpha1", resource: "stages" };
  const selector = {
    matchExpressions: [{ key: ".status.phase", operator: "In", values: ["Pending"] }],
  };
  await s.api.create(
    stages,
    stage("fails", { resourceRef: ofPods, selector, next: { statusTemplate: "phase: Failed" } }),
  );
  await s.api.create(
    stages,
    stage("odd", { resourceRef: ofPods, selector, next: { statusTemplate: "{{ frob }}" } }),
  );
  await until("word of the odd one", async () =>
    (await s.api.list<core.Event>(coreEvents)).items.some((e) => e.message?.includes("frob")),
  );
  await s.run("web");
  await s.phase("web", "Failed");
  for (const name of ["fails", "odd"]) await s.api.delete({ ...stages, name });
  await until("all to be seen", async () => s.api.drained);
  await s.run("next");
  await s.phase("next", "Running");
});

test("the example's pods are slow to start and to end, and some crash", async () => {
  const file = join(import.meta.dirname, "../../examples/simulation/slow-pods.yaml");
  const stages = [...parseAllDocuments(readFileSync(file, "utf8"))].map(
    (document) => document.toJS() as Stage,
  );
  const clock = new SimulatedClock();
  await using s = await simulated({ stages, clock, random: () => 0.5 });
  for (const name of ["web-1", "web-10"]) await s.run(name);
  await until("them to be planned", async () => s.api.drained);
  await clock.advance(7499);
  expect((await s.pod("web-1")).status?.phase).toBe("Pending");
  await clock.advance(1);
  const web = await s.phase("web-1", "Running");
  expect(web.status).toMatchObject({
    conditions: [{ status: "True" }, {}, { type: "Ready" }],
    containerStatuses: [{ image: "x", ready: true }],
  });
  await s.phase("web-10", "Running");
  await until("that to be seen", async () => s.api.drained);
  await clock.advance(31_000);
  await s.phase("web-10", "Failed");
  await s.api.delete({ ...pods, namespace: "default", name: "web-1" });
  await until("that to be seen", async () => s.api.drained);
  await clock.advance(7500);
  await until("the end of web-1", async () => (await s.api.list(pods)).items.length === 1);
});

test("an unsupported stage is rejected by name", () => {
  const errorOf = (spec: Partial<Stage["spec"]>) => {
    try {
      new Simulation({
        kubernetesVersion: DEFAULT_VERSION,
        transport: new MemoryApi(),
        stages: [stage("bad", { resourceRef: ofPods, selector: {}, ...spec })],
      });
      return "";
    } catch (error) {
      return (error as Error).message;
    }
  };
  expect(errorOf({ next: { statusTemplate: "{{ frob }}" } })).toBe(
    'stage "bad": function "frob" not defined in {{frob}}',
  );
  expect(errorOf({ delay: { miliseconds: 5 } as object })).toBe(
    'stage "bad": unknown field "spec.delay.miliseconds"',
  );
  expect(
    errorOf({ selector: { matchExpressions: [{ key: ".a", operator: "Like", values: ["x"] }] } }),
  ).toContain("is not supported");
  expect(errorOf({ next: { statusTemplate: "a: 1", statusPatchAs: { username: "x" } } })).toContain(
    "impersonation is not supported",
  );
  expect(
    errorOf({ selector: { matchExpressions: [{ cel: { expression: "self.(" } }] } }),
  ).toContain("Syntax error");
});

test("a node that publishes no address keeps its pods' hostIP after a restart", async () => {
  const api = new MemoryApi();
  const status = { nodeInfo: { kubeletVersion: "v1.37.0" } };
  await api.create(nodes, { metadata: { name: "real" }, spec: {}, status });
  const hostIpOfNewPod = async (name: string, nodeName: string) => {
    await using s = await simulated({}, api);
    await s.run(name, {}, nodeName);
    return (await s.phase(name, "Running")).status?.hostIP;
  };
  await api.create(
    { ...pods, namespace: "default" },
    {
      metadata: { name: "old", namespace: "default" },
      spec: { nodeName: "simulated-1", containers: [{ name: "c", image: "x" }] },
      status: { phase: "Running", hostIP: "250.0.0.7" },
    },
  );
  expect(await hostIpOfNewPod("same", "simulated-1")).toBe("250.0.0.7");
  expect(await hostIpOfNewPod("other", "simulated-0")).toBe("250.0.0.8");
});
