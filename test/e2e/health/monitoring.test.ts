// What a Prometheus that is set up as by kube-prometheus finds and scrapes in a cluster of `up`.
//
// @slow-variants containerd
import { afterAll, beforeAll, expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import type * as coreV1 from "../../../src/api/gen/core/v1.ts";
import { run, TestCluster, until } from "../support/cluster.ts";
import { BOX, buildBox } from "../support/images.ts";

let cluster: TestCluster;
let token: string;
let node: coreV1.Node;

const create = (object: object) =>
  cluster.kubectl(["create", "-f", "-"], {
    stdin: JSON.stringify({ apiVersion: "v1", ...object }),
  });

beforeAll(async () => {
  cluster = await TestCluster.up();
  await buildBox(cluster);
  const container = {
    name: "c",
    image: BOX,
    command: ["sh", "-c", "nslookup kubernetes.default.svc.cluster.local; sleep 1000"],
    readinessProbe: { exec: { command: ["true"] }, timeoutSeconds: 20 },
    resources: { limits: { cpu: "1" } },
  };
  await create({
    kind: "Pod",
    metadata: { name: "p" },
    spec: { terminationGracePeriodSeconds: 0, containers: [container] },
  });
  await create({ kind: "ServiceAccount", metadata: { name: "prometheus" } });
  await cluster.kubectl([
    "create",
    "clusterrole",
    "prometheus",
    "--verb=get",
    "--non-resource-url=/metrics,/metrics/slis,/metrics/resources",
  ]);
  await cluster.kubectl([
    "create",
    "clusterrolebinding",
    "prometheus",
    "--clusterrole=prometheus",
    "--serviceaccount=default:prometheus",
  ]);
  token = (await cluster.kubectl(["create", "token", "prometheus"])).trim();
  await cluster.kubectl(["wait", "--for=condition=Ready", "pod/p", "--timeout=100s"]);
  node = (await cluster.json<coreV1.NodeList>(["get", "nodes"])).items[0]!;
});
afterAll(() => cluster?.[Symbol.asyncDispose]());

/** HOST:PORT behind a port of a Service in kube-system. */
const targetOf = (service: string, portName: string): Promise<string> =>
  until(`endpoints of ${service}`, async () => {
    const { items } = await cluster.json<coreV1.EndpointsList>([
      "get",
      "endpoints",
      "-n",
      "kube-system",
    ]);
    const [subset] = items.find(({ metadata }) => metadata.name === service)?.subsets ?? [];
    const port = subset?.ports?.find(({ name }) => name === portName)?.port;
    return port !== undefined && `${subset!.addresses![0]!.ip}:${port}`;
  });

async function selecting(
  name: string,
  selector: Record<string, string>,
  port: number,
): Promise<string> {
  const spec = { clusterIP: "None", selector, ports: [{ name: "http-metrics", port }] };
  await create({ kind: "Service", metadata: { name, namespace: "kube-system" }, spec });
  return targetOf(name, "http-metrics");
}

async function get(url: string, bearer?: string): Promise<{ code: number; text: string }> {
  const authorization = bearer ? ["-H", `Authorization: Bearer ${bearer}`] : [];
  const { stdout } = await run([
    "curl",
    "-sk",
    "--noproxy",
    "*",
    "-w",
    "%{http_code}",
    ...authorization,
    url,
  ]);
  return { code: Number(stdout.slice(-3)), text: stdout.slice(0, -3) };
}

const raw = (path: string) => cluster.kubectl(["get", "--raw", path]);
const ofKubelet = (path: string) => raw(`/api/v1/nodes/${node.metadata.name}/proxy${path}`);

/**
 * Those of `wanted`, each "NAME LABEL…", for which `text` has no sample with all those labels set.
 */
function missing(text: string, wanted: readonly string[]): string[] {
  const lines = text.split("\n");
  const types = lines.filter((line) => line.startsWith("# TYPE"));
  expect(types).toEqual([...new Set(types)]);
  return wanted.filter((entry) => {
    const [name, ...labels] = entry.split(" ");
    const samples = lines.filter(
      (line) => line.startsWith(`${name}{`) || line.startsWith(`${name} `),
    );
    return !samples.some((line) =>
      labels.every((label) => new RegExp(`[{,]${label}="[^"]`).test(line)),
    );
  });
}

const ofProcess = [
  "process_cpu_seconds_total",
  "process_resident_memory_bytes",
  "process_start_time_seconds",
];
const component = [
  ...ofProcess,
  "kubernetes_build_info git_version",
  "kubernetes_feature_enabled name",
];
const client = [
  ...component,
  "rest_client_requests_total code method host",
  "rest_client_request_duration_seconds_bucket verb host le",
];
const queues = [
  "workqueue_adds_total name",
  "workqueue_depth name",
  "workqueue_queue_duration_seconds_bucket name le",
];
const slis = ["kubernetes_healthcheck name type", "kubernetes_healthchecks_total name type status"];

test("the API server", async () => {
  await raw("/readyz");
  const wanted = [
    "aggregator_unavailable_apiservice name",
    "apiserver_client_certificate_expiration_seconds_bucket le",
    "apiserver_request_sli_duration_seconds_bucket verb resource scope le",
    "apiserver_request_total verb resource code",
  ];
  expect(missing(await raw("/metrics"), [...component, ...queues, ...wanted])).toEqual([]);
  expect(missing(await raw("/metrics/slis"), slis)).toEqual([]);
});

test("the kubelet", async () => {
  const wanted = [
    "kubelet_cgroup_manager_duration_seconds_bucket operation_type le",
    "kubelet_node_name node",
    "kubelet_pleg_relist_duration_seconds_bucket le",
    "kubelet_pleg_relist_interval_seconds_bucket le",
    "kubelet_pod_start_duration_seconds_bucket le",
    "kubelet_pod_worker_duration_seconds_bucket operation_type le",
    "kubelet_running_containers container_state",
    "kubelet_running_pods",
    "kubelet_runtime_operations_duration_seconds_bucket operation_type le",
    "kubelet_runtime_operations_errors_total operation_type",
    "storage_operation_duration_seconds_bucket operation_name volume_plugin status le",
    "volume_manager_total_volumes plugin_name state",
  ];
  const text = await ofKubelet("/metrics");
  expect(missing(text, [...client, ...wanted])).toEqual([]);
  expect(text).toContain('\nkubelet_runtime_operations_total{operation_type="run_podsandbox"} 1\n');
  expect(text).toContain("\nkubelet_pod_start_duration_seconds_count 1\n");
  expect(missing(await ofKubelet("/metrics/slis"), slis)).toEqual([]);
  const probes = [
    "prober_probe_total pod container probe_type result",
    "prober_probe_duration_seconds_bucket pod container probe_type le",
  ];
  expect(missing(await ofKubelet("/metrics/probes"), probes)).toEqual([]);
  expect(JSON.parse(await ofKubelet("/configz"))).toMatchObject({
    kubeletconfig: { evictionPressureTransitionPeriod: "5m0s" },
  });
});

test("the node has the chain KUBE-IPTABLES-HINT", async () => {
  expect((await run(["nft", "list", "chain", "ip", "mangle", "KUBE-IPTABLES-HINT"])).code).toBe(0);
});

test("cAdvisor", async () => {
  const ofContainers = [
    "cpu_usage_seconds_total",
    "cpu_cfs_periods_total",
    "cpu_cfs_throttled_periods_total",
  ]
    .concat("memory_working_set_bytes", "memory_rss", "memory_cache")
    .map((name) => `container_${name} namespace pod container image`);
  const ofPods = ["receive", "transmit"].flatMap((direction) =>
    ["bytes", "packets", "packets_dropped"].map(
      (what) => `container_network_${direction}_${what}_total namespace pod image interface`,
    ),
  );
  // Whether containers have these depends on the kernel's I/O accounting.
  const ofDisks = ["reads", "reads_bytes", "writes", "writes_bytes"].map(
    (what) => `container_fs_${what}_total device`,
  );
  const text = await ofKubelet("/metrics/cadvisor");
  expect(
    missing(text, [
      ...ofContainers,
      ...ofPods,
      ...ofDisks,
      "machine_cpu_cores",
      "machine_memory_bytes",
    ]),
  ).toEqual([]);
  expect(text).toMatch(/^container_network_transmit_packets_total\{.*pod="p".*\} [1-9]/m);
});

test("the scheduler serves the requests of pods at /metrics/resources", async () => {
  const target = await targetOf("kube-scheduler", "https-metrics");
  const { text } = await get(`https://${target}/metrics/resources`, token);
  expect(missing(text, ["kube_pod_resource_limit namespace pod node resource unit"])).toEqual([]);
});

const stages = ["pod_scheduling_sli", "scheduling_algorithm", "scheduling_attempt"];

test.each([
  ["kube-scheduler", 10259, stages.map((stage) => `scheduler_${stage}_duration_seconds_bucket le`)],
  ["kube-controller-manager", 10257, queues],
])(
  "%s is found through Services, and serves metrics only with RBAC permission",
  async (name, port, wanted) => {
    const target = await targetOf(name, "https-metrics");
    expect(await selecting(`chart-${name}`, { component: name }, port)).toBe(target);
    expect(
      missing((await get(`https://${target}/metrics`, token)).text, [...client, ...wanted]),
    ).toEqual([]);
    expect(missing((await get(`https://${target}/metrics/slis`, token)).text, slis)).toEqual([]);
    const stranger = (await cluster.kubectl(["create", "token", "default"])).trim();
    const codes = await Promise.all(
      [undefined, "wrong", stranger].map(
        async (bearer) => (await get(`https://${target}/metrics`, bearer)).code,
      ),
    );
    expect(codes).toEqual([403, 401, 403]);
    expect(await get(`https://${target}/healthz`)).toEqual({ code: 200, text: "ok" });
  },
);

test("kube-proxy", async () => {
  const { text } = await get(
    `http://${await selecting("chart-proxy", { "k8s-app": "kube-proxy" }, 10249)}/metrics`,
  );
  expect(
    missing(text, [...client, "kubeproxy_sync_proxy_rules_duration_seconds_bucket le"]),
  ).toEqual([]);
});

test("DNS", async () => {
  const target = await targetOf("kube-dns", "metrics");
  expect(await selecting("chart-dns", { "k8s-app": "kube-dns" }, 9153)).toBe(target);
  const wanted = [
    "coredns_cache_entries type",
    "coredns_dns_do_requests_total zone",
    "coredns_dns_request_duration_seconds_bucket zone le",
    "coredns_dns_request_size_bytes_bucket proto le",
    "coredns_dns_requests_total zone proto type",
    "coredns_dns_response_size_bytes_bucket proto le",
    "coredns_dns_responses_total rcode",
  ];
  await until("the pod's lookup", async () =>
    (await cluster.kubectl(["logs", "p"])).includes("Name:"),
  );
  expect(missing((await get(`http://${target}/metrics`)).text, [...ofProcess, ...wanted])).toEqual(
    [],
  );
});

test("the node has the control plane's role, and a patch of the Corefile takes effect", async () => {
  expect(node.metadata.labels).toMatchObject({ "node-role.kubernetes.io/control-plane": "" });
  const { data } = await cluster.json<coreV1.ConfigMap>([
    "get",
    "configmap",
    "-n",
    "kube-system",
    "coredns",
  ]);
  const Corefile = data!.Corefile!.replace(
    "ready\n",
    "ready\n    rewrite name api.example kubernetes.default.svc.cluster.local\n",
  );
  await cluster.kubectl([
    "patch",
    "configmap",
    "-n",
    "kube-system",
    "coredns",
    "-p",
    JSON.stringify({ data: { Corefile } }),
  ]);
  await until("the rewritten name", () =>
    cluster.kubectl(["exec", "p", "--", "nslookup", "-type=a", "api.example."]).catch(() => false),
  );
});

test("the last valid Corefile is served after down and up, and without one up says what to do", async () => {
  const patch = (Corefile: string) =>
    cluster.kubectl([
      ...["patch", "configmap", "-n", "kube-system", "coredns"],
      ...["-p", JSON.stringify({ data: { Corefile } })],
    ]);
  const resolves = () =>
    until("the private name", () =>
      cluster.kubectl(["exec", "p", "--", "nslookup", "-type=a", "printer.example."]),
    );
  await patch(
    ". {\n kubernetes cluster.local\n hosts {\n 192.0.2.31 printer.example\n fallthrough\n }\n}",
  );
  await resolves();
  await patch(". {\n cahce\n}");
  expect((await cluster.kubun(["down", "--data-dir", cluster.dataDir])).code).toBe(0);
  await cluster.start();
  expect(await resolves()).toContain("192.0.2.31");

  expect((await cluster.kubun(["down", "--data-dir", cluster.dataDir])).code).toBe(0);
  rmSync(join(cluster.dataDir, "corefile.json"));
  const refused = await cluster.kubun(["up", "--detach", ...cluster.flags]);
  expect(refused.stderr).toMatch(/Corefile .* is invalid: line 2.*--disable dns .*--disable dns-/);
  expect(refused.code).not.toBe(0);
  expect(
    await cluster.kubun(["up", "--detach", ...cluster.flags, "--disable", "dns"]),
  ).toMatchObject({ code: 0 });
  await patch(
    ". {\n kubernetes cluster.local\n hosts {\n 192.0.2.32 printer.example\n fallthrough\n }\n}",
  );
  expect(
    await cluster.kubun(["up", "--detach", ...cluster.flags, "--disable", "dns-"]),
  ).toMatchObject({ code: 0 });
  expect(await resolves()).toContain("192.0.2.32");
});
