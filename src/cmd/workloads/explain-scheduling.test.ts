// @integration
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import {
  deviceClasses,
  nodes,
  pods,
  resourceClaimTemplates,
  resourceSlices,
} from "../../client/resources.ts";
import { startApiServer } from "../../testing/api-server.ts";

const dir = mkdtempSync(join(tmpdir(), "kubun-explain-"));
const file = join(dir, "web.yaml");
let server: Awaited<ReturnType<typeof startApiServer>>;

beforeAll(async () => {
  server = await startApiServer({ disabledAdmission: ["ServiceAccount", "TaintNodesByCondition"] });
  const api = server.api.transport({ name: "admin", groups: ["system:masters"] });
  for (const [name, cpu] of [
    ["small", "1"],
    ["large", "4"],
  ] as const) {
    const made = await api.create<object>(nodes, { metadata: { name }, spec: {} });
    await api.update(
      { ...nodes, name, subresource: "status" },
      { ...made, status: { allocatable: { cpu, memory: "4Gi", pods: "9" } } },
    );
  }
  const containers = [{ name: "c", image: "x", resources: { requests: { cpu: "2" } } }];
  await api.create(
    { ...pods, namespace: "default" },
    { metadata: { name: "web" }, spec: { containers } },
  );
  const template = { metadata: { labels: { app: "web" } }, spec: { containers } };
  writeFileSync(
    file,
    JSON.stringify({ kind: "Deployment", metadata: { name: "shop" }, spec: { template } }),
  );
});
afterAll(async () => {
  await server[Symbol.asyncDispose]();
  rmSync(dir, { recursive: true, force: true });
});

async function explain(...args: string[]) {
  const command = [
    process.execPath,
    join(import.meta.dirname, "../../main.ts"),
    "explain-scheduling",
    "--kubeconfig",
    server.kubeconfig,
    ...args,
  ];
  const run = Bun.spawn(command, { stdout: "pipe", stderr: "pipe" });
  const [out, err, code] = await Promise.all([
    new Response(run.stdout).text(),
    new Response(run.stderr).text(),
    run.exited,
  ]);
  return { out, err, code };
}

test("shows every node with its scores or the reasons against it", async () => {
  const { out, code } = await explain("web");
  const lines = out.split("\n");
  expect([lines[0], code]).toEqual(["default/web: fits 1 of 2 nodes; the best is large", 0]);
  expect(lines[2]).toMatch(/^NODE +SCORE +TaintToleration ×3 .* REJECTED BY$/);
  expect(lines[4]).toMatch(/^small +- .* NodeResourcesFit: Insufficient cpu$/);
});

test("the API server explains as the command would, and sends it no other pod", async () => {
  const config = join(dir, "scheduler.yaml");
  const type = { apiVersion: "kubescheduler.config.k8s.io/v1", kind: "KubeSchedulerConfiguration" };
  writeFileSync(
    config,
    JSON.stringify({ ...type, profiles: [{ schedulerName: "default-scheduler" }] }),
  );
  const api = server.api.transport({ name: "admin", groups: ["system:masters"] });
  const listsOfPods = async () =>
    String(await api.raw("/metrics")).match(/^apiserver_request_total(?=.*"pods")(?=.*"LIST").*/gm);
  const before = await listsOfPods();
  const inServer = await explain("web", "-o", "json");
  expect((await explain("-f", file)).code).toBe(0);
  expect(await listsOfPods()).toEqual(before);
  expect(await explain("web", "-o", "json", "--config", config)).toEqual(inServer);
  expect(await listsOfPods()).not.toEqual(before);
});

test("warns if the pod fits, although its scheduler found no node", async () => {
  const api = server.api.transport({ name: "admin", groups: ["system:masters"] });
  const target = { ...pods, namespace: "default" };
  const spec = { containers: [{ name: "c", image: "x" }] };
  const made = await api.create<object>(target, { metadata: { name: "refused" }, spec });
  expect((await explain("refused")).err).toBe("");
  const message = "0/2 nodes are available: 2 node(s) were too expensive.";
  const conditions = [{ type: "PodScheduled", status: "False", reason: "Unschedulable", message }];
  await api.update(
    { ...target, name: "refused", subresource: "status" },
    { ...made, status: { conditions } },
  );
  const { out, err } = await explain("refused");
  expect(out).toContain("fits 2 of 2 nodes");
  expect(err).toContain(`the scheduler's last attempt failed: ${message}`);
});

test("says why a claim cannot be allocated on each node, including a claim from a template", async () => {
  const api = server.api.transport({ name: "admin", groups: ["system:masters"] });
  const size = (least: string) => [
    { cel: { expression: `device.capacity["d.test"].size.compareTo(quantity("${least}")) >= 0` } },
  ];
  await api.create(deviceClasses, { metadata: { name: "disk" }, spec: {} });
  const requests = [{ name: "r", exactly: { deviceClassName: "disk", selectors: size("2Gi") } }];
  const claim = { metadata: { name: "fast" }, spec: { spec: { devices: { requests } } } };
  await api.create({ ...resourceClaimTemplates, namespace: "default" }, claim);
  const devices = ["1Gi", "3Gi"].map((value, i) => ({
    name: `d${i}`,
    capacity: { size: { value } },
  }));
  for (const [nodeName, offered] of [
    ["small", devices.slice(0, 1)],
    ["large", devices],
  ] as const)
    await api.create(resourceSlices, {
      metadata: { name: nodeName },
      spec: {
        driver: "d.test",
        nodeName,
        pool: { name: nodeName, generation: 1, resourceSliceCount: 1 },
        devices: offered,
      },
    });
  const resourceClaims = [{ name: "data", resourceClaimTemplateName: "fast" }];
  const pod = {
    kind: "Pod",
    metadata: { name: "db" },
    spec: { containers: [{ name: "c", image: "x" }], resourceClaims },
  };
  const path = join(dir, "db.yaml");
  writeFileSync(path, JSON.stringify(pod));
  const { out, err } = await explain("-f", path);
  expect(err).toBe("");
  expect(out).toContain("fits 1 of 2 nodes; the best is large");
  expect(out).toContain("DynamicResources: request r of claim db-");
  expect(out).toContain("wants 1 and can have 0: 1 excluded by its selectors (1 device is here)");

  const finished = { ...pods, namespace: "default", name: "db" };
  await api.create(
    { ...pods, namespace: "default" },
    { ...pod, spec: { ...pod.spec, nodeName: "large" } },
  );
  const resourceClaimStatuses = [{ name: "data", resourceClaimName: "db-data-deleted" }];
  await api.patch({ ...finished, subresource: "status" }, "merge", {
    status: { phase: "Succeeded", resourceClaimStatuses },
  });
  expect((await explain("db")).out).toContain("fits 1 of 2 nodes; the best is large");
});

test("explains a workload's pod from a file without creating it", async () => {
  const { out } = await explain("-f", file, "-o", "json");
  const { pod, nodes: all } = JSON.parse(out);
  expect(pod).toMatch(/^default\/shop-/);
  expect(all.map((n: { name: string; total?: number }) => [n.name, n.total !== undefined])).toEqual(
    [
      ["large", true],
      ["small", false],
    ],
  );
  expect((await explain("shop")).err).toBe("kubun: pod shop not found in namespace default\n");
});

test("KIND/NAME explains a workload's pending pod, or else its template", async () => {
  const labels = { app: "site" };
  const spec = { containers: [{ name: "c", image: "x" }] };
  await server.call("POST", "/apis/apps/v1/namespaces/default/deployments", {
    metadata: { name: "site" },
    spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
  });
  expect((await explain("deployment/site")).out).toMatch(/^default\/site-\w+: fits 2 of 2/);
  for (const [name, nodeName] of [["bound", "small"], ["waiting"]])
    await server.call("POST", "/api/v1/namespaces/default/pods", {
      metadata: { name, labels },
      spec: { ...spec, nodeName },
    });
  expect((await explain("deployments.apps/site")).out).toStartWith("default/waiting:");
  expect((await explain("pod/bound")).out).toStartWith("default/bound:");
  expect((await explain("sts/site")).err).toBe(
    "kubun: statefulset site not found in namespace default\n",
  );
});

const containers = [{ name: "c", image: "x" }];

function explainFile(...documents: object[]): ReturnType<typeof explain> {
  const path = join(dir, "documents.yaml");
  writeFileSync(path, documents.map((document) => JSON.stringify(document)).join("\n---\n"));
  return explain("-f", path);
}

test("explains every workload of a file, and fails if one fits nowhere", async () => {
  const huge = { containers: [{ ...containers[0], resources: { requests: { cpu: "999" } } }] };
  const jobTemplate = { spec: { template: { spec: huge } } };
  const pod = (name: string) => ({ kind: "Pod", metadata: { name }, spec: { containers } });
  const { out, code } = await explainFile(
    pod("first"),
    { kind: "Service", metadata: { name: "other" }, spec: {} },
    { kind: "CronJob", metadata: { name: "huge" }, spec: { jobTemplate } },
    { kind: "List", items: [pod("last")] },
  );
  expect(out.match(/^default.* nodes/gm)?.map((line) => line.replace(/-\w+/, ""))).toEqual([
    "default/first: fits 2 of 2 nodes",
    "default/huge: fits none of 2 nodes",
    "default/last: fits 2 of 2 nodes",
  ]);
  expect(code).toBe(1);
});

test.each([
  [{ schedulingGates: [{ name: "a.b/c" }] }, "no node: waiting for scheduling gates: [a.b/c]", 1],
  [{ nodeName: "typo" }, "no node: its nodeName is typo, and there is no such node", 1],
  [{ nodeName: "small" }, "1 of 2 nodes; the best is small", 0],
])("a new pod with %j fits %s", async (fields, verdict, exitCode) => {
  const { out, code } = await explainFile({ kind: "Pod", spec: { containers, ...fields } });
  expect([out.split("\n")[0]!.split(": fits ")[1], code]).toEqual([verdict, exitCode]);
});

test("reads every file, and goes on after a pod that the API server refuses", async () => {
  const path = join(dir, "typo.yaml");
  const spec = { containers: [{ ...containers[0], resources: { request: { cpu: "999" } } }] };
  writeFileSync(path, JSON.stringify({ kind: "Pod", spec }));
  const { out, err, code } = await explain("-f", path, "-f", file);
  expect(err).toContain('unknown field "spec.containers[0].resources.request"');
  expect([out.split("-")[0], code]).toEqual(["default/shop", 1]);
});

test("refuses a file in which a workload has no template", async () => {
  const { err, code } = await explainFile(
    { kind: "Pod", spec: { containers } },
    { apiVersion: "apps/v1", kind: "Deployment", metadata: { name: "web" }, spec: {} },
  );
  expect([err.split(".yaml: ")[1], code]).toEqual(["Deployment web has no spec.template\n", 2]);
});

test("a cordon does not keep out a pod that names its node", async () => {
  const api = server.api.transport({ name: "admin", groups: ["system:masters"] });
  await api.patch({ ...nodes, name: "small" }, "merge", { spec: { unschedulable: true } });
  const { out } = await explainFile({ kind: "Pod", spec: { containers, nodeName: "small" } });
  expect(out).toContain("fits 1 of 2 nodes; the best is small");
});
