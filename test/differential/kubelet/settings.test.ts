// Gives both kubelets the same KubeletConfiguration and flags, and compares their effects: the Node,
// its Lease, the cgroups, and what a pod gets from the runtime.
//
// @needs time
// @peers upstream
// @long
// @reads src/kubelet/ src/components/kubelet/
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type * as coordination from "../../../src/api/gen/coordination/v1.ts";
import type * as core from "../../../src/api/gen/core/v1.ts";
import { condition, isReady } from "../../../src/api/rules/conditions.ts";
import { minorOf, parseKubernetesVersion } from "../../../src/api/version.ts";
import { HttpTransport } from "../../../src/client/http.ts";
import { loadKubeconfig } from "../../../src/client/kubeconfig.ts";
import { leases, nodes, pods, serviceAccounts } from "../../../src/client/resources.ts";
import type { ApiTransport } from "../../../src/client/transport.ts";
import { configureKubelet, kubeletFlags } from "../../../src/components/kubelet/flags.ts";
import { expandConfig } from "../../../src/components/model/arguments.ts";
import {
  cgroupFile,
  cgroups,
  createCgroup,
  removeCgroup,
} from "../../../src/platform/linux/cgroup.ts";
import { startApiServer } from "../../../src/testing/api-server.ts";
import { lacks } from "../../../src/testing/needs.ts";
import { until } from "../../../src/testing/until.ts";
import { comparedVersion, upstreamProgram, versionsOf } from "../setup.ts";
import { NODE_IP, type Side, startOurs, startUpstream } from "./kubelets.ts";
import { EXIT_CODES } from "./recording-runtime.ts";

interface Case {
  config?: (side: string) => object;
  flags?: Record<string, string>;
}

const manifest = {
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: "web" },
  spec: { containers: [{ name: "c", image: "app:1" }] },
};
const reserved = {
  kubeReserved: { cpu: "200m", memory: "100Mi", pid: "1000" },
  systemReserved: { cpu: "100m", memory: "50Mi", pid: "500" },
};
const reservedCgroups = (side: string): object => ({
  ...reserved,
  kubeReservedCgroup: `/${side}-kube`,
  systemReservedCgroup: `/${side}-system`,
});

const all: Record<string, Case> = {
  "the values that are accepted silently, and reserved cgroups that are not enforced": {
    config: (side) => ({
      ...reservedCgroups(side),
      hairpinMode: "hairpin-veth",
      cgroupsPerQOS: true,
      enableControllerAttachDetach: true,
      iptablesDropBit: 15,
      iptablesMasqueradeBit: 14,
      readOnlyPort: 0,
      runOnce: false,
    }),
  },
  "enforced reservations, no CPU quota, and other sizes and periods": {
    config: (side) => ({
      ...reservedCgroups(side),
      enforceNodeAllocatable: ["pods", "kube-reserved", "system-reserved-compressible"],
      cpuCFSQuota: false,
      podsPerCore: 7,
      nodeLeaseDurationSeconds: 12,
      hairpinMode: "none",
      mergeDefaultEvictionSettings: true,
      evictionHard: {
        "memory.available": "5Mi",
        "nodefs.available": "1Mi",
        "imagefs.available": "1Mi",
      },
      featureGates: { KubeletCrashLoopBackOffMax: true, QOSReserved: true },
      qosReserved: { memory: "50%" },
      crashLoopBackOff: { maxContainerRestartPeriod: "3s" },
      resolvConf: "",
    }),
    flags: {
      "experimental-allocatable-ignore-eviction": "true",
      // Upstream's kubelet has dropped cAdvisor's flags.
      ...(minorOf(comparedVersion) < 37 && { "machine-id-file": "/nonexistent,DIR/id" }),
    },
  },
  "--cloud-provider=external with --node-ip, and --manifest-url": {
    config: () => ({
      enforceNodeAllocatable: [],
      evictionHard: {},
      staticPodURLHeader: { token: ["t"] },
      ...reserved,
    }),
    flags: { "cloud-provider": "external", "manifest-url": "URL" },
  },
  "--cloud-provider=external without --node-ip": {
    flags: { "cloud-provider": "external", "node-ip": "" },
  },
};

const limitFiles: readonly [controller: string, v1: string, v2: string][] = [
  ["cpu", "cpu.shares", "cpu.weight"],
  ["cpu", "cpu.cfs_quota_us", "cpu.max"],
  ["memory", "memory.limit_in_bytes", "memory.max"],
  ["pids", "pids.max", "pids.max"],
];

const limitsOf = (path: string): string[] =>
  limitFiles.map(([controller, v1, v2]) =>
    cgroupFile(controller, path, cgroups().version === 1 ? v1 : v2).trim(),
  );

const cloudAddresses = [
  { type: "ExternalIP", address: "198.51.100.7" },
  { type: "InternalIP", address: "192.0.2.77" },
];

async function nodeView(api: ApiTransport, name: string): Promise<object> {
  const { metadata, spec, status } = await api.get<core.Node>({ ...nodes, name });
  const lease = await until("the Lease", () =>
    api
      .get<coordination.Lease>({ ...leases, namespace: "kube-node-lease", name })
      .catch(() => undefined),
  );
  const { cpu, memory, pods: maxPods } = status!.allocatable!;
  return {
    annotations: metadata.annotations,
    taints: spec.taints?.filter(({ key }) => !key.startsWith("node.kubernetes.io/")),
    addresses: status!.addresses,
    resources: [
      cpu,
      memory,
      maxPods,
      status!.capacity!.pods,
      Object.keys(status!.allocatable!).includes("pid"),
    ],
    machineID: status!.nodeInfo?.machineID,
    lease: lease.spec?.leaseDurationSeconds,
  };
}

/** Runs a pod with limits, whose second container keeps failing. */
async function podView(api: ApiTransport, { name, runtime }: Side): Promise<object> {
  const target = { ...pods, namespace: "default", name };
  const limits = { cpu: "100m", memory: "32Mi" };
  const containers = ["a", "b"].map((each) => ({
    name: each,
    image: "app:1",
    resources: { limits },
  }));
  const annotations = { [EXIT_CODES]: JSON.stringify({ b: Array(50).fill(1) }) };
  const spec = {
    nodeName: name,
    automountServiceAccountToken: false,
    dnsPolicy: "Default",
    containers,
  };
  await api.create({ ...pods, namespace: "default" }, { metadata: { name, annotations }, spec });
  const backoffOf = ({ status }: core.Pod): string | undefined =>
    /back-off \w+/.exec(status?.containerStatuses?.[1]?.state?.waiting?.message ?? "")?.[0];
  const pod = await until("CrashLoopBackOff", async () => {
    const found = await api.get<core.Pod>(target);
    return backoffOf(found) ? found : undefined;
  });
  const { config } = runtime.sandboxesOf(pod.metadata.uid!)[0]!;
  const { cpuQuota, cpuShares } = runtime.containersOf(pod.metadata.uid!)[0]!.config.linux!
    .resources!;
  return {
    hostIPs: pod.status?.hostIPs,
    // Upstream often shows only the second delay of 10s, 20s, 40s.
    backoff: backoffOf(pod)?.replace(/[124]0s$/, "the default"),
    hasNodeDns: config.dnsConfig?.servers.includes("192.0.2.53"),
    cpu: [cpuQuota, cpuShares, config.linux?.resources?.cpuQuota].map(String),
    podCgroup: limitsOf(config.linux!.cgroupParent),
  };
}

async function observe(
  api: ApiTransport,
  side: Side,
  flags: Record<string, string>,
  limitsAllPods: boolean,
): Promise<unknown> {
  const target = { ...nodes, name: side.name };
  const get = (): Promise<core.Node | undefined> =>
    api.get<core.Node>(target).catch(() => undefined);
  await until("the node is ready", async () => isReady((await get()) ?? {}));
  const view: Record<string, unknown> = { registered: await nodeView(api, side.name) };
  if (flags["cloud-provider"]) {
    await api.patch({ ...target, subresource: "status" }, "merge", {
      status: { addresses: cloudAddresses },
    });
    await api.patch(target, "merge", { spec: { taints: null } });
    const heartbeat = async (): Promise<unknown> =>
      condition((await get())!, "Ready")?.lastHeartbeatTime;
    for (let i = 0; i < 2; i++) {
      const before = await heartbeat();
      await until("a status update", async () => (await heartbeat()) !== before);
    }
    view.initialized = await nodeView(api, side.name);
  }
  if (flags["manifest-url"]) {
    const mirror = await until("the mirror pod", () =>
      api
        .get<core.Pod>({ ...pods, namespace: "default", name: `web-${side.name}` })
        .catch(() => undefined),
    );
    view.source = mirror.metadata.annotations?.["kubernetes.io/config.source"];
  }
  view.pod = await podView(api, side);
  // BestEffort has the limit of Burstable, less its reserve.
  view.bestEffortMemory = limitsOf(`/${side.name}/kubepods/besteffort`)[2];
  view.reservedCgroups = ["kube", "system"].map((owner) => limitsOf(`/${side.name}-${owner}`));
  // Without a reservation, upstream writes the machine's capacity where we write no limit.
  if (limitsAllPods) view.allPods = limitsOf(`/${side.name}/kubepods`);
  return JSON.parse(JSON.stringify(view).replaceAll(side.name, "NODE"));
}

test.skipIf(lacks("root", upstreamProgram("kubelet"))).each(Object.entries(all))(
  "both kubelets act alike with %s",
  async (_, { config = () => ({}), flags: given = {} }) => {
    const kubernetesVersion = parseKubernetesVersion(versionsOf("kubelet").kubun);
    await using cleanUp = new AsyncDisposableStack();
    const dir = cleanUp.adopt(mkdtempSync(join(tmpdir(), "kubun-settings-")), (path) =>
      rmSync(path, { recursive: true, force: true }),
    );
    writeFileSync(join(dir, "id"), "0123456789abcdef\n");
    const fetch = ({ headers }: Request): Response =>
      Response.json(headers.has("token") ? manifest : {});
    const { url } = cleanUp.use(Bun.serve({ hostname: "127.0.0.1", port: 0, fetch }));
    const flags = Object.fromEntries(
      Object.entries(given).map(([name, value]) => [
        name,
        value.replace("DIR", dir).replace("URL", url.href),
      ]),
    );
    for (const side of ["side-one", "side-two"]) {
      for (const owner of ["kube", "system"]) createCgroup(`/${side}-${owner}`);
      for (const path of [side, `${side}-kube`, `${side}-system`])
        cleanUp.defer(() => removeCgroup(`/${path}`));
    }
    const server = cleanUp.use(await startApiServer({ kubernetesVersion }));
    const api = new HttpTransport(await loadKubeconfig(server.kubeconfig));
    await api.create(
      { ...serviceAccounts, namespace: "default" },
      { metadata: { name: "default" } },
    );
    const configOf = (side: string): object => ({
      nodeStatusUpdateFrequency: "2s",
      nodeStatusReportFrequency: "2s",
      ...config(side),
    });

    const { "node-ip": nodeIP = NODE_IP, ...rest } = flags;
    const warnings: string[] = [];
    const warn = (warning: string): void => void warnings.push(warning);
    const args = await expandConfig(
      kubeletFlags,
      Object.entries(rest).map((flag) => flag.join("=")),
      configOf("side-one"),
      warn,
    );
    const { options } = await configureKubelet(args, { kubernetesVersion }, warn);
    expect(warnings).toEqual([]);
    const theirs = cleanUp.use(
      await startUpstream(dir, server.kubeconfig, configOf("side-two"), flags),
    );
    const ours = cleanUp.use(
      await startOurs(dir, api, kubernetesVersion, { ...options, nodeIP: nodeIP || undefined }),
    );
    const enforces = Boolean(options.kubeReserved && options.enforceNodeAllocatable?.length !== 0);
    const [own, upstream] = await Promise.all(
      [ours, theirs].map((side) => observe(api, side, flags, enforces)),
    ).catch((cause: unknown) => {
      throw new Error(theirs.log().slice(-4000), { cause });
    });
    expect(own).toEqual(upstream);
  },
  600_000,
);
