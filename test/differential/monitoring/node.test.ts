// Runs the same pod on our kubelet, with the embedded runtime, and on upstream's, with containerd.
// Compares the kubelets' endpoints and metrics, and those of the two kube-proxies.
// @peers upstream
import { afterAll, beforeAll, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, rmSync, statSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type * as core from "../../../src/api/gen/core/v1.ts";
import { isReady } from "../../../src/api/rules/conditions.ts";
import { type KubernetesVersion, parseKubernetesVersion } from "../../../src/api/version.ts";
import { HttpTransport } from "../../../src/client/http.ts";
import { loadKubeconfig } from "../../../src/client/kubeconfig.ts";
import { pods } from "../../../src/client/resources.ts";
import type { ApiTransport } from "../../../src/client/transport.ts";
import { dial } from "../../../src/kubelet/cri/client.ts";
import { startContainerd } from "../../../src/kubelet/testing/containerd.ts";
import { IMAGE, type TestRuntime } from "../../../src/kubelet/testing/node.ts";
import { createCgroup } from "../../../src/platform/linux/cgroup.ts";
import { cleanup, Proxy as KubeProxy } from "../../../src/proxy/mod.ts";
import { startApiServer, type TestApiServer } from "../../../src/testing/api-server.ts";
import { startEmbedded } from "../../../src/testing/embedded-runtime.ts";
import { containerdContainers, containers, lacks } from "../../../src/testing/needs.ts";
import { freePorts } from "../../../src/testing/ports.ts";
import { eventually, until } from "../../../src/testing/until.ts";
import { OBJECT } from "../kubelet/generate.ts";
import { type Side, startOurs, startUpstream } from "../kubelet/kubelets.ts";
import { prepareNamespace } from "../kubelet/objects.ts";
import { upstreamProgram, versionsOf } from "../setup.ts";
import { isAccepted } from "./accepted.ts";
import { scrape, startProgram } from "./programs.ts";
import { missingMetrics, printCoverage, Scrape } from "./scrape.ts";

interface Node {
  name: string;
  /** GET of the kubelet's API. */
  get(path: string): Promise<Response>;
  /** The directory of the pod's volumes. */
  volumesDir: string;
}

const CONTAINERD_SOCKET = "/run/containerd/containerd.sock";
const MIB = 1 << 20;
/**
 * A shell with a child that listens. It has used 4 MiB of memory, and some CPU time in both modes.
 * Nothing changes afterwards, so that samples from different times agree.
 */
const SCRIPT = `httpd -f -p 80 & echo one; echo two; head -c ${4 * MIB} /dev/zero >/dev/shm/x; touch /tmp/ready; wait`;

const volumes: readonly [directory: string, volume: core.Volume][] = [
  ["configmap", { name: "config", configMap: { name: OBJECT } }],
  ["secret", { name: "secret", secret: { secretName: OBJECT } }],
  ["downward-api", { name: "downward", downwardAPI: {} }],
  ["projected", { name: "projected", projected: { sources: [{ configMap: { name: OBJECT } }] } }],
  ["empty-dir", { name: "disk", emptyDir: {} }],
  ["empty-dir", { name: "memory", emptyDir: { medium: "Memory" } }],
];

async function runPod(api: ApiTransport, { name: side }: Side): Promise<string> {
  const container: core.Container = {
    name: "c",
    image: IMAGE,
    command: ["sh", "-c", SCRIPT],
    resources: {
      requests: { cpu: "100m", memory: "32Mi" },
      limits: { cpu: "500m", memory: "64Mi" },
    },
    startupProbe: {
      exec: { command: ["test", "-e", "/tmp/ready"] },
      periodSeconds: 1,
      timeoutSeconds: 60,
      failureThreshold: 100,
    },
    volumeMounts: volumes.map(([, { name }]) => ({ name, mountPath: `/${name}` })),
  };
  const spec = {
    nodeName: side,
    automountServiceAccountToken: false,
    containers: [container],
    volumes: volumes.map(([, volume]) => volume),
  };
  const target = { ...pods, namespace: side };
  const { metadata } = await api.create<core.Pod>(target, { metadata: { name: "app" }, spec });
  const read = () => api.get<core.Pod>({ ...target, name: "app" });
  await until(`the pod of ${side}`, async () => isReady(await read()), { details: read });
  return metadata.uid!;
}

async function removeSandboxes({ socket }: TestRuntime): Promise<void> {
  const cri = await dial(socket);
  for (const { id } of (await cri.runtime.listPodSandbox({})).items) {
    await cri.runtime.stopPodSandbox({ podSandboxId: id });
    await cri.runtime.removePodSandbox({ podSandboxId: id });
  }
  await cri.close();
}

/** The paths of all values in a JSON document. The items of a list share one. */
function fieldsOf(value: unknown, path = ""): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => fieldsOf(item, `${path}[]`));
  // Go reads null as absent.
  if (value === null) return [];
  if (typeof value !== "object") return [path];
  return Object.entries(value).flatMap(([key, inner]) => fieldsOf(inner, `${path}.${key}`));
}

const jsonPaths = [
  "/stats/summary",
  "/stats/summary?only_cpu_and_memory=true",
  "/stats/summary?only_cpu_and_memory=1",
  "/pods",
  "/runningpods/",
];
/** SIDE stands for the pod's namespace. */
const textPaths = [
  "/healthz",
  "/healthz?verbose",
  "/healthz?verbose&exclude=log",
  "/healthz/ping",
  "/healthz/log",
  "/healthz/syncloop",
  "/healthz/other",
  "/metrics/other",
  "/metrics/resource/other",
  "/stats/other",
  "/other",
  ...[
    "",
    "?tailLines=1",
    "?tailLines=0",
    "?tailLines=-1",
    "?tailLines=x",
    "?limitBytes=5",
    "?limitBytes=0",
    "?sinceSeconds=3600",
    "?sinceSeconds=0",
    "?sinceTime=2000-01-01T00:00:00Z",
    "?sinceTime=2000-01-01T00:00:00Z&sinceSeconds=1",
    "?previous=true",
  ].map((query) => `/containerLogs/SIDE/app/c${query}`),
  "/containerLogs/SIDE/app/other",
  "/containerLogs/SIDE/other/c",
];

/** cAdvisor's series that have the same value in both runtimes. */
const equalSeries: readonly string[] = [
  "container_spec_cpu_period",
  "container_spec_cpu_quota",
  "container_spec_cpu_shares",
  "container_spec_memory_limit_bytes",
  "container_spec_memory_reservation_limit_bytes",
  "container_memory_failcnt",
  "container_memory_swap",
  "container_oom_events_total",
  "container_processes",
  "container_threads",
  "container_threads_max",
  "container_file_descriptors",
  "container_sockets",
];

const needs = [
  ...containers,
  ...containerdContainers,
  ...["kubelet", "kube-proxy"].map(upstreamProgram),
];

describe.skipIf(lacks(...needs))("a node beside upstream's", () => {
  const resources = new AsyncDisposableStack();
  let dir: string;
  let server: TestApiServer;
  let api: ApiTransport;
  let kubernetesVersion: KubernetesVersion;
  let ours: Node;
  let theirs: Node;

  const getOn = (port: number) => (path: string) =>
    fetch(`https://127.0.0.1:${port}${path}`, {
      tls: { ...server.admin, rejectUnauthorized: false },
      redirect: "manual",
    });
  const onBoth = <T>(read: (node: Node) => Promise<T>): Promise<[T, T]> =>
    Promise.all([read(ours), read(theirs)]);
  const scrapeBoth = (path: string): Promise<[Scrape, Scrape]> =>
    onBoth(async (node) => new Scrape(await (await node.get(path)).text()));

  async function useRuntime(runtime: TestRuntime) {
    resources.use(runtime);
    resources.defer(() => removeSandboxes(runtime));
    createCgroup(runtime.cgroupRoot);
    return { containerRuntimeEndpoint: `unix://${runtime.socket}`, cgroupRoot: runtime.cgroupRoot };
  }

  async function startOurNode(port: number): Promise<Node> {
    const runtime = await useRuntime(await startEmbedded());
    const pair = server.pki.leaf({ name: "kubelet", commonName: "kubelet", hosts: ["127.0.0.1"] });
    const serving = { host: "127.0.0.1", port, tls: { ...pair, clientCa: server.ca } };
    const side = resources.use(
      await startOurs(dir, api, kubernetesVersion, { ...runtime, serving }),
    );
    await prepareNamespace(api, side, "10.96.1.1", kubernetesVersion);
    const volumesDir = join(dir, side.name, "root/pods", await runPod(api, side), "volumes");
    return { name: side.name, get: getOn(port), volumesDir };
  }

  async function startTheirNode(port: number): Promise<Node> {
    const containerd = await startContainerd({ hostPorts: false });
    const configuration = {
      ...(await useRuntime(containerd)),
      enableServer: true,
      address: "127.0.0.1",
      port,
      authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
      authorization: { mode: "AlwaysAllow" },
      volumeStatsAggPeriod: "2s",
    };
    // Upstream's cAdvisor looks nowhere else.
    mkdirSync(dirname(CONTAINERD_SOCKET), { recursive: true });
    symlinkSync(containerd.socket, CONTAINERD_SOCKET);
    resources.defer(() => rmSync(CONTAINERD_SOCKET));
    const flags = { "housekeeping-interval": "2s" };
    const side = resources.use(await startUpstream(dir, server.kubeconfig, configuration, flags));
    await prepareNamespace(api, side, "10.96.1.2", kubernetesVersion);
    const volumesDir = join(side.rootDir, "pods", await runPod(api, side), "volumes");
    return { name: side.name, get: getOn(port), volumesDir };
  }

  beforeAll(async () => {
    kubernetesVersion = parseKubernetesVersion(versionsOf("kubelet").kubun);
    dir = resources.adopt(mkdtempSync(join(tmpdir(), "kubun-nodes-")), (path) =>
      rmSync(path, { recursive: true, force: true }),
    );
    server = resources.use(await startApiServer({ kubernetesVersion }));
    api = new HttpTransport(await loadKubeconfig(server.kubeconfig));
    const [ourPort, theirPort] = freePorts(2);
    theirs = await startTheirNode(theirPort!);
    ours = await startOurNode(ourPort!);
  });
  afterAll(() => resources.disposeAsync());

  test("has usageNanoCores in its first /stats/summary", async () => {
    const { node, pods: all } = await (await ours.get("/stats/summary")).json();
    for (const { cpu } of [node, ...node.systemContainers, all[0], all[0].containers[0]])
      expect(cpu.usageNanoCores).toBeNumber();
    expect(node.systemContainers[0].cpu.usageNanoCores).toBeGreaterThan(0);
  });

  test("has upstream's fields in its JSON responses", async () => {
    // Upstream's statistics fill up in the background.
    const late = [
      ".pods[].volume[].name",
      ".pods[].containers[].cpu.usageNanoCores",
      ".pods[].network.name",
      ".pods[].cpu.usageNanoCores",
    ];
    await eventually(async () => {
      const fields = fieldsOf(await (await theirs.get("/stats/summary")).json());
      expect(fields).toEqual(expect.arrayContaining(late));
    });
    const missing: string[] = [];
    for (const path of jsonPaths) {
      const [own, expected] = await onBoth(
        async (node) => new Set(fieldsOf(await (await node.get(path)).json())),
      );
      for (const field of expected.difference(own)) missing.push(`${path} ${field}`);
    }
    expect(missing.filter((field) => !isAccepted(field))).toEqual([]);
  });

  test("leaves out with only_cpu_and_memory what upstream leaves out", async () => {
    const [own, expected] = await onBoth(async (node) => {
      const response = await node.get("/stats/summary?only_cpu_and_memory=true");
      const fields = fieldsOf(await response.json());
      const parts =
        /\.(network|fs|runtime|rlimit|rootfs|logs|volume|ephemeral-storage|process_stats)\b/;
      return new Set(fields.flatMap((field) => parts.exec(field)?.[1] ?? []));
    });
    expect(own).toEqual(expected);
  });

  test("gives upstream's responses for paths and parameters", async () => {
    const [own, expected] = await onBoth(async ({ name, get }) => {
      const responses: Record<string, string> = {};
      for (const path of textPaths) {
        const response = await get(path.replace("SIDE", name));
        // See the accepted differences.
        const isRejected = [400, 422].includes(response.status) && /tail|limit|since/.test(path);
        const body = isRejected ? "" : (await response.text()).replaceAll(name, "SIDE");
        responses[path] = `${response.status} ${body.replace("[+]device-plugin ok\n", "")}`;
      }
      return responses;
    });
    expect(own).toEqual(expected);
  });

  test("gives the roots of volumes upstream's modes", async () => {
    const [own, expected] = await onBoth(async ({ volumesDir }) =>
      volumes.map(([directory, { name }]) => {
        const { mode } = statSync(join(volumesDir, `kubernetes.io~${directory}`, name));
        return `${name} ${mode.toString(8)}`;
      }),
    );
    expect(own).toEqual(expected);
  });

  test("reports the values of upstream's cAdvisor for the container and the machine", async () => {
    const container = { pod: "app", container: "c" };
    await eventually(async () => {
      const [own, expected] = await scrapeBoth("/metrics/cadvisor");
      const valuesOf = (scraped: Scrape) => [
        ...equalSeries.map((name) => [name, scraped.sum(name, container)]),
        ...["cpu_cores", "cpu_physical_cores", "cpu_sockets", "memory_bytes", "swap_bytes"].map(
          (name) => [name, scraped.values(`machine_${name}`)],
        ),
        ["the pod's quota", scraped.sum("container_spec_cpu_quota", { pod: "app", container: "" })],
      ];
      expect(valuesOf(own)).toEqual(valuesOf(expected));
      // The startup probe is a third process while it runs.
      expect(own.sum("container_processes", container)).toBe(2);
      expect(own.sum("container_tasks_state", { ...container, state: "sleeping" })).toBe(2);
    });
    const [own] = await scrapeBoth("/metrics/cadvisor");
    const value = (name: string, labels = {}): number =>
      own.sum(`container_${name}`, { ...container, ...labels })!;
    expect(value("memory_cache")).toBeGreaterThanOrEqual(3 * MIB);
    expect(value("memory_max_usage_bytes")).toBeWithin(4 * MIB, 64 * MIB + 1);
    expect(value("memory_failures_total", { failure_type: "pgfault" })).toBeGreaterThan(0);
    const modes = value("cpu_user_seconds_total") + value("cpu_system_seconds_total");
    expect(modes).toBeCloseTo(value("cpu_usage_seconds_total"), 1);
  });

  test.each([
    "/metrics",
    "/metrics/cadvisor",
    "/metrics/resource",
    "/metrics/probes",
    "/metrics/slis",
  ])("has upstream's families, labels and buckets in %s", async (path) => {
    const both = await scrapeBoth(path);
    printCoverage(`kubelet ${path}`, ...both);
    expect(both[1].families.size).toBeGreaterThan(0);
    expect(missingMetrics("kubelet", ...both)).toEqual([]);
  });

  test("has the metrics of upstream's kube-proxy", async () => {
    await using proxies = new AsyncDisposableStack();
    const [metricsPort, healthPort] = freePorts(2);
    const flags = [
      `--kubeconfig=${server.kubeconfig}`,
      `--hostname-override=${theirs.name}`,
      "--proxy-mode=nftables",
      `--metrics-bind-address=127.0.0.1:${metricsPort}`,
      `--healthz-bind-address=127.0.0.1:${healthPort}`,
      // These would change the whole machine.
      "--conntrack-max-per-core=0",
      "--conntrack-tcp-timeout-established=0",
      "--conntrack-tcp-timeout-close-wait=0",
    ];
    const url = `http://127.0.0.1:${metricsPort}/metrics`;
    proxies.defer(() => cleanup("kube-proxy"));
    proxies.use(await startProgram("kube-proxy", flags, { dir, url }));
    const tableName = "kubun-compared";
    const proxy = new KubeProxy({
      transport: api,
      nodeName: ours.name,
      tableName,
      podCidrs: [],
      kubernetesVersion,
    });
    proxies.defer(() => cleanup(tableName));
    proxies.defer(() => proxy.stop());
    await proxy.start();
    const both = await until("both to have synced", async () => {
      const scrapes = [new Scrape(proxy.metrics.text()), await scrape(url)] as const;
      const hasSynced = (scraped: Scrape) =>
        scraped.sum("kubeproxy_sync_proxy_rules_last_timestamp_seconds");
      return scrapes.every(hasSynced) && scrapes;
    });
    printCoverage("kube-proxy", ...both);
    expect(missingMetrics("kube-proxy", ...both)).toEqual([]);
  });
});
