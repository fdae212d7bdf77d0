// The commands and interfaces that read a whole cluster, beside N applications of three pods.
import { join } from "node:path";
import { loadKubeconfig } from "../../src/client/kubeconfig.ts";
import { type Services, servicesOf } from "../../src/client/services.ts";
import type { RunningCluster } from "./executable.ts";
import type { Workload } from "./meter.ts";
import { createMany, selector, service, untilPods, workload } from "./objects.ts";

const APPLICATIONS = 100;
const REPLICAS = 3;

type Run = (cluster: RunningCluster) => Promise<unknown>;

async function createApplications(cluster: RunningCluster, size: number): Promise<void> {
  await createMany(cluster, "apps/v1/Deployment", size, (name) => workload(name, REPLICAS));
  await createMany(cluster, "v1/Service", size, (name) => service(name));
  await createMany(cluster, "networking.k8s.io/v1/NetworkPolicy", size, (name) => ({
    spec: { podSelector: selector(name), ingress: [{ from: [{ podSelector: selector("o0") }] }] },
  }));
  await untilPods(cluster, REPLICAS * size);
}

const command =
  (...args: string[]): Run =>
  (cluster) =>
    cluster.command(...args);

const request =
  (path: string, headers: Record<string, string>, body?: object): Run =>
  async ({ kubeconfig }) => {
    const { server, ca, cert, key } = await loadKubeconfig(kubeconfig);
    const init = body && { method: "POST", body: JSON.stringify(body) };
    const response = await fetch(server + path, { ...init, headers, tls: { ca, cert, key } });
    if (!response.ok) throw new Error(`${path}: ${await response.text()}`);
    await response.arrayBuffer();
  };

const call =
  (work: (services: Services) => Promise<unknown>): Run =>
  async ({ kubeconfig }) => {
    using services = servicesOf(await loadKubeconfig(kubeconfig));
    await work(services);
  };

const get = (path: string, accept = "*/*"): Run => request(path, { accept });
const PODS = "/api/v1/pods";

const runs: Readonly<Record<string, Run>> = {
  status: command("status"),
  "status -o json": command("status", "-o", "json"),
  logs: command("logs"),
  "history of all": command("history"),
  "history --diff": command("history", "--diff"),
  "explain-scheduling": command("explain-scheduling", "deployment/o1"),
  reach: command("reach", "deployment/o0", "deployment/o1:80"),
  backup: (cluster) => cluster.command("backup", join(cluster.dir, "backup")),
  "pods as a table": get(PODS, "application/json;as=Table;v=v1;g=meta.k8s.io"),
  "pods in YAML": get(PODS, "application/yaml"),
  "pods in Connect's JSON": request(
    "/kubun.cluster.v1.Objects/List",
    { "content-type": "application/json" },
    { apiVersion: "v1", kind: "Pod" },
  ),
  "pod metrics": get("/apis/metrics.k8s.io/v1beta1/pods"),
  "node metrics": get("/apis/metrics.k8s.io/v1beta1/nodes"),
  "Events of one object": get("/api/v1/events?fieldSelector=involvedObject.name=o1"),
  "/metrics": get("/metrics"),
  Topology: call(({ cluster }) => cluster.topology({})),
  ListBlockedPorts: call(({ cluster }) => cluster.listBlockedPorts({ namespace: "default" })),
  Health: call(({ cluster }) => cluster.health({})),
  Store: call(({ cluster }) => cluster.store({})),
};

export const commandFlags: string[] = ["--control-plane-only", "--simulated-nodes=50"];

export const commandWorkloads: Workload<RunningCluster>[] = [
  { name: "Applications", size: APPLICATIONS, run: createApplications },
  ...Object.entries(runs).map(([name, run]) => ({
    name: `${name}, beside applications`,
    size: APPLICATIONS,
    run,
  })),
];
