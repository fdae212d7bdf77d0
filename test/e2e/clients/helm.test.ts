// The chart in examples/, through its whole life with Helm 4.1.
//
// @peers helm
// @slow-variants containerd store-cluster store-etcd
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { eventually } from "../../../src/testing/until.ts";
import { ok, run, TestCluster } from "../support/cluster.ts";
import { helm as helmBinary, root } from "../support/tools.ts";

let cluster: TestCluster;
const chart = join(root, "examples/chart");
beforeAll(async () => {
  cluster = await TestCluster.up();
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

const helm = (...args: string[]) => ok([helmBinary(), ...args], { env: cluster.env() });
const greeting = () =>
  cluster.kubectl([
    "get",
    "deployment",
    "demo",
    "-o",
    "jsonpath={.spec.template.spec.containers[0].env[0].value}",
  ]);

test("install runs the hook and waits until the release is up", async () => {
  // Helm waits for a load balancer's address, too.
  const flags = ["--set=service.type=LoadBalancer", "--wait", "--timeout=100s"];
  expect(await helm("install", "demo", chart, ...flags)).toContain("STATUS: deployed");
  const ip = await cluster.kubectl([
    "get",
    "service",
    "demo",
    "-o",
    "jsonpath={.status.loadBalancer.ingress[0].ip}",
  ]);
  await eventually(async () =>
    expect(await ok(["curl", "-sS", "--max-time", "5", `http://${ip}/`])).toContain("Hello"),
  );
  expect(
    await cluster.kubectl(["get", "deployment", "demo", "-o", "jsonpath={.status.readyReplicas}"]),
  ).toBe("2");
  expect((await cluster.tryKubectl(["get", "pod", "demo-check"])).stderr).toContain("NotFound");
});

test("the release's test passes", async () => {
  expect(await helm("test", "demo", "--timeout=100s")).toMatch(/Phase:\s+Succeeded/);
});

test("upgrade changes a value, and a failing hook changes nothing", async () => {
  await helm("upgrade", "demo", chart, "--set=greeting=Hi", "--wait", "--timeout=100s");
  expect(await greeting()).toBe("Hi");
  const failed = await run(
    [helmBinary(), "upgrade", "demo", chart, "--set=greeting=", "--timeout=100s"],
    { env: cluster.env() },
  );
  expect(failed.code).not.toBe(0);
  expect(failed.stderr).toContain("pre-upgrade");
  expect(await greeting()).toBe("Hi");
});

test("rollback goes back to the first revision", async () => {
  await helm("rollback", "demo", "1", "--wait", "--timeout=100s");
  expect(await greeting()).toBe("Hello");
  expect(await helm("history", "demo")).toContain("Rollback to 1");
});

test("list, status and get read the release", async () => {
  expect(await helm("list")).toContain("hello-0.1.0");
  expect(await helm("status", "demo")).toContain("STATUS: deployed");
  expect(await helm("get", "manifest", "demo")).toContain("kind: Deployment");
});

test("uninstall leaves nothing of the release", async () => {
  await helm("uninstall", "demo", "--wait", "--timeout=100s");
  expect(
    await cluster.kubectl([
      "get",
      "deployments,services,configmaps",
      "-l",
      "app.kubernetes.io/instance=demo",
      "-o",
      "name",
    ]),
  ).toBe("");
});

test("a chart with metrics-server's APIService installs under any name, and the built-in API returns after it", async () => {
  using cleanup = new DisposableStack();
  const dir = cleanup.adopt(mkdtempSync(join(tmpdir(), "kubun-chart-")), (made) =>
    rmSync(made, { recursive: true }),
  );
  const service = { namespace: "default", name: "metrics-server" };
  const apiService = {
    apiVersion: "apiregistration.k8s.io/v1",
    kind: "APIService",
    metadata: { name: "v1beta1.metrics.k8s.io" },
    spec: {
      group: "metrics.k8s.io",
      version: "v1beta1",
      groupPriorityMinimum: 100,
      versionPriority: 100,
      service,
    },
  };
  mkdirSync(join(dir, "templates"));
  writeFileSync(join(dir, "Chart.yaml"), "apiVersion: v2\nname: metrics-server\nversion: 1.0.0\n");
  writeFileSync(join(dir, "templates/apiservice.yaml"), JSON.stringify(apiService));
  expect(await helm("install", "metrics", dir)).toContain("STATUS: deployed");
  await helm("uninstall", "metrics", "--wait");
  expect(await cluster.kubectl(["get", "--raw", "/apis/metrics.k8s.io/v1beta1"])).toContain(
    "NodeMetrics",
  );
});
