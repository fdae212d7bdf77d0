// Started by a test with `unshare --net`. Runs copies of the same node and its pods: under kubun's
// Felix on each datastore and, if there are upstream's programs, under upstream's Felix in this
// network namespace. Prints where their verdicts differ.
import { createHash } from "node:crypto";
import { join } from "node:path";
import type * as coreV1 from "../../api/gen/core/v1.ts";
import { CRD_V1 } from "../../api/rules/calico-groups.ts";
import { HttpTransport } from "../../client/http.ts";
import { namespaces, nodes, pods, serviceAccounts } from "../../client/resources.ts";
import { run } from "../../platform/process.ts";
import { startApiServer } from "../../testing/api-server.ts";
import { until } from "../../testing/until.ts";
import { startEtcdDatastore } from "../datastore/testing.ts";
import { Felix } from "../felix/mod.ts";
import { install } from "../install.ts";
import { Copiers } from "../kube-controllers/copiers.ts";
import { podEndpoint } from "../kubernetes/workloads.ts";
import { profiles, workloadEndpoints } from "../resources/workloads.ts";
import {
  EXTERNAL_IP,
  type GeneratedObject,
  generatePolicyObjects,
  imitatedLabels,
  teams,
  unusualPolicySets,
  workloads,
} from "./generate.ts";
import type { Target } from "./probe.ts";

const [programs, dir, seed, cases] = process.argv.slice(2) as [string, string, string, string];
/**
 * In milliseconds. A slow reply looks like a denial, so if the two truth tables differ, they are
 * probed again with the next timeout.
 */
const probeTimeouts = [700, 2000, 5000, 15_000] as const;
const MAC = "ee:ee:ee:ee:ee:ee";
/**
 * Marker ports. Successive policy sets alternate which port they allow, so probing both shows when
 * Felix has applied the new set.
 */
const markers = [9000, 9001];

async function sh(prefix: readonly string[], script: string): Promise<void> {
  const { code, stderr } = await run([...prefix, "sh", "-ec", script]);
  if (code !== 0) throw new Error(stderr);
}

async function startProbe() {
  const command = [
    "unshare",
    "--net",
    process.execPath,
    join(import.meta.dir, "probe.ts"),
    "80",
    "81",
    ...markers.map(String),
  ];
  const child = Bun.spawn(command, { stdin: "pipe", stdout: "pipe" });
  const reader = child.stdout.getReader();
  const answer = async (): Promise<boolean[]> =>
    JSON.parse(Buffer.from((await reader.read()).value!).toString());
  await answer();
  const reaches = (targets: readonly Target[], timeout: number = probeTimeouts[0]) => {
    child.stdin.write(`${JSON.stringify([timeout, targets])}\n`);
    void child.stdin.flush();
    return answer();
  };
  return { pid: child.pid, enter: ["nsenter", "--net", `--target=${child.pid}`], reaches };
}

const endpoints = [
  ...workloads.map(({ namespace, name, address }) => ({
    name: `${namespace}/${name}`,
    address,
    link: `cali${createHash("sha1").update(`${namespace}.${name}`).digest("hex").slice(0, 11)}`,
  })),
  { name: "outside", address: EXTERNAL_IP, link: "uplink" },
];
const targetsOf = (from: string): Target[] =>
  endpoints.flatMap(({ address }) =>
    address === from
      ? []
      : (["tcp", "udp"] as const).flatMap((protocol) =>
          [80, 81].map((port) => [protocol, address, port] as const),
        ),
  );

async function buildHost(enter: readonly string[]) {
  await sh(
    enter,
    "ip link set lo up; ip address add 192.0.2.1/32 dev lo; echo 1 > /proc/sys/net/ipv4/ip_forward",
  );
  const probes = await Promise.all(
    endpoints.map(async ({ address, link }) => {
      const probe = await startProbe();
      const pair = `ip link add ${link} address ${MAC} type veth peer name eth0 netns ${probe.pid}`;
      await sh(enter, `${pair}; ip link set ${link} up; ip route replace ${address} dev ${link}`);
      const route = `ip route add default via 169.254.1.1 dev eth0 onlink; ip neighbour add 169.254.1.1 lladdr ${MAC} dev eth0`;
      await sh(probe.enter, `ip link set eth0 up; ip address add ${address}/32 dev eth0; ${route}`);
      return probe;
    }),
  );
  return {
    table: async (timeout: number) =>
      (
        await Promise.all(
          probes.map((probe, i) => probe.reaches(targetsOf(endpoints[i]!.address), timeout)),
        )
      ).flat(),
    async hasOnly(marker: number) {
      const open = await probes[0]!.reaches(
        markers.map((port) => ["tcp", workloads[1].address, port]),
      );
      return markers.every((port, i) => open[i] === (port === marker));
    },
  };
}

const kubernetesNetns = await startProbe();
const etcdNetns = await startProbe();
await sh([], "ip link set lo up");
// Upstream's Felix writes /var/lib/calico/mtu.
if (programs) await sh([], "mount -t tmpfs lib /var/lib");
const hosts = [
  ...(programs ? [{ name: "upstream", ...(await buildHost([])) }] : []),
  { name: "kubernetes", ...(await buildHost(kubernetesNetns.enter)) },
  { name: "etcdv3", ...(await buildHost(etcdNetns.enter)) },
];

const stack = new AsyncDisposableStack();
const { api: etcd } = await startEtcdDatastore(stack);
await using api = await startApiServer();
const transport = new HttpTransport({
  server: api.server,
  ca: api.ca,
  cert: api.admin.cert,
  key: api.admin.key,
});
await install(transport, { podNetworks: ["10.7.0.0/16"], reserved: [] });
await transport.create(nodes, {
  metadata: { name: "n1", annotations: { "projectcalico.org/IPv4Address": "192.0.2.1/24" } },
});
for (const name of teams)
  await transport.create(namespaces, { metadata: { name, labels: { team: name } } });
for (const { namespace, name, address: ip, http } of workloads) {
  await transport.create({ ...serviceAccounts, namespace }, { metadata: { name } });
  const containers = [{ name: "c", image: "i", ports: [{ name: "http", containerPort: http }] }];
  const spec = { nodeName: "n1", serviceAccountName: name, containers };
  const pod = await transport.create<coreV1.Pod>(
    { ...pods, namespace },
    { metadata: { name, labels: { app: name, ...imitatedLabels } }, spec },
  );
  const interfaceName = endpoints.find(({ address }) => address === ip)!.link;
  await etcd.create(
    { ...workloadEndpoints, namespace },
    podEndpoint(pod, { node: "n1", endpoint: "eth0", interfaceName, ipNetworks: [ip] }),
  );
  const status = { phase: "Running", podIP: ip, podIPs: [{ ip }] };
  await transport.patch({ ...pods, namespace, name, subresource: "status" }, "merge", { status });
}

function targetOf({ apiVersion, kind, metadata: { namespace } }: GeneratedObject) {
  const [group, version] = apiVersion.split("/") as [string, string];
  return {
    group,
    version,
    resource: `${kind.toLowerCase().replace(/y$/, "ie")}s`,
    ...(namespace ? { namespace } : {}),
  };
}
const inEtcd = (object: GeneratedObject) => ({
  ...targetOf(object),
  group: profiles.group,
  version: profiles.version,
});

/** Waits until kube-controllers has copied a Kubernetes policy to etcd, or deleted its copy. */
const untilCopied = (object: GeneratedObject, exists: boolean) =>
  until("kube-controllers", async () => {
    const { items } = await etcd.list(inEtcd(object));
    return (
      items.some(({ metadata }) => metadata.name === `knp.default.${object.metadata.name}`) ===
      exists
    );
  });

async function create(object: GeneratedObject): Promise<void> {
  await transport.create(targetOf(object), object, { fieldValidation: "Strict" });
  await (object.apiVersion === CRD_V1
    ? etcd.create(inEtcd(object), object)
    : untilCopied(object, true));
}

async function remove(object: GeneratedObject): Promise<void> {
  const { name } = object.metadata;
  await transport.delete({ ...targetOf(object), name });
  await (object.apiVersion === CRD_V1
    ? etcd.delete({ ...inEtcd(object), name })
    : untilCopied(object, false));
}

const tier = (name: string, spec: object) =>
  create({ apiVersion: CRD_V1, kind: "Tier", metadata: { name }, spec });
await tier("marker", { order: 1, defaultAction: "Pass" });

function markerPolicy(port: number): GeneratedObject {
  const rules = [
    { action: "Allow", protocol: "TCP", destination: { ports: [port] } },
    { action: "Deny", protocol: "TCP", destination: { ports: markers } },
  ];
  const spec = {
    tier: "marker",
    selector: "all()",
    types: ["Ingress", "Egress"],
    ingress: rules,
    egress: rules,
  };
  return { apiVersion: CRD_V1, kind: "GlobalNetworkPolicy", metadata: { name: "marker" }, spec };
}

const startUpstream = () =>
  Bun.spawn([join(programs, "calico-felix")], {
    stdout: Bun.file(join(dir, "felix.log")),
    stderr: "ignore",
    env: {
      PATH: `${process.env.PATH}:/usr/sbin:/sbin`,
      KUBECONFIG: api.kubeconfig,
      DATASTORE_TYPE: "kubernetes",
      CALICO_API_GROUP: CRD_V1,
      FELIX_DATASTORETYPE: "kubernetes",
      FELIX_FELIXHOSTNAME: "n1",
      FELIX_ENDPOINTSTATUSPATHPREFIX: dir,
      FELIX_NFTABLESMODE: "Enabled",
      FELIX_IPV6SUPPORT: "false",
      FELIX_USAGEREPORTINGENABLED: "false",
      FELIX_LOGFILEPATH: "none",
      FELIX_LOGSEVERITYFILE: "none",
      FELIX_LOGSEVERITYSYS: "none",
      FELIX_LOGSEVERITYSCREEN: "Warning",
      FELIX_DebugSkipCTLBCleanup: "true",
      FELIX_XDPENABLED: "false",
    },
  });
const upstream = programs ? startUpstream() : undefined;
const node = {
  nodeName: "n1",
  tableName: "calico",
  podNetworks: [],
  bridge: "cali*",
  dispatchesByInterface: true,
  ipv4Only: true,
};
const components = [
  new Copiers(transport, etcd),
  new Felix({ ...node, transport, commandPrefix: kubernetesNetns.enter }),
  new Felix({ ...node, transport: etcd, commandPrefix: etcdNetns.enter }),
];

const cells = endpoints.flatMap(({ name, address }) =>
  targetsOf(address).map((target) => `${name} -> ${target.join(" ")}`),
);
const result = { differences: [] as object[], tables: [] as string[] };
try {
  for (const component of components) await component.start();
  const generated = await Array.fromAsync({ length: Number(cases) }, (_, i) =>
    generatePolicyObjects(Number(seed) + i),
  );
  for (const [i, set] of [...generated, ...unusualPolicySets].entries()) {
    const marker = markers[i % markers.length]!;
    const objects = [...set, markerPolicy(marker)];
    for (const object of objects) await create(object);
    await Promise.all(
      hosts.map((host) =>
        until(`Felix (${host.name}) to enforce the policies`, () => {
          if (upstream && upstream.exitCode !== null)
            throw new Error(`upstream's Felix ended with exit code ${upstream.exitCode}`);
          return host.hasOnly(marker);
        }),
      ),
    );
    let tables: boolean[][] = [];
    for (const timeout of probeTimeouts) {
      tables = await Promise.all(hosts.map((host) => host.table(timeout)));
      if (tables.every((table) => Bun.deepEquals(table, tables[0]))) break;
    }
    const differing = cells.flatMap((cell, k) => {
      const allowing = hosts.filter((_, h) => tables[h]![k]).map(({ name }) => name);
      return [0, hosts.length].includes(allowing.length)
        ? []
        : [`${cell}: only allowed by ${allowing}`];
    });
    if (differing.length > 0)
      result.differences.push({
        seed: Number(seed) + i,
        differing,
        objects: objects.slice(0, -1).map((o) => JSON.stringify(o)),
      });
    result.tables.push(tables[0]!.map(Number).join(""));
    for (const object of objects.toReversed()) await remove(object);
  }
} finally {
  upstream?.kill();
  await Promise.all([upstream?.exited, ...components.map((component) => component.stop())]);
  await stack.disposeAsync();
}
process.stdout.write(JSON.stringify(result));
process.exit(0);
