// Puts a cluster together and keeps it: control plane, node, name server.
import { mkdirSync } from "node:fs";
import type * as core from "../api/gen/core/v1.ts";
import { isReady } from "../api/rules/conditions.ts";
import type { ApiTransport } from "../client/transport.ts";
import { bridgeName } from "../network/bridge.ts";
import type { PodNetwork } from "../network/pod-network.ts";
import type { Component } from "../platform/component.ts";
import { logger } from "../platform/log.ts";
import { startFetch } from "../platform/runtime/start-fetch.ts";
import { ensureAddons } from "./addons.ts";
import { Renewal } from "./certificates/renewal.ts";
import { type ControlPlane, startControlPlane } from "./control-plane/single.ts";
import type { HostNetwork } from "./hosts/addresses.ts";
import { hostBridge, makeHosts } from "./hosts/namespaces.ts";
import { noteKubeconfig } from "./kubeconfig/kubeconfig.ts";
import { nodeAddress } from "./machine/address.ts";
import { makeBridge, mendNetwork } from "./machine/bridge.ts";
import { delegateCgroupRoot } from "./machine/cgroup-root.ts";
import { withMtu } from "./machine/mtu.ts";
import { tellNeighbours } from "./machine/neighbours.ts";
import { mountRuntimeFs } from "./machine/runtime-fs.ts";
import { setSysctl } from "./machine/sysctls.ts";
import { transitTables } from "./machine/transit.ts";
import type { ClusterFile } from "./model/cluster-file.ts";
import { DataDir, processStartTime } from "./model/data-dir.ts";
import { hostsV6 } from "./model/dual-stack.ts";
import { chooseRuntime } from "./model/kept-settings.ts";
import { podNetwork } from "./model/network-choice.ts";
import { firstNodeIp, nodeHome, nodeHomes, nodeName, proxyTable } from "./model/node-layout.ts";
import type { UpOptions } from "./model/up-options.ts";
import { type RunningNode, startNode } from "./node/node.ts";
import type { NodeProcesses } from "./node/processes.ts";
import { type NodeSpec, nodeSpec } from "./node/spec.ts";
import type { ClusterStatus } from "./processes/status-socket.ts";
import type { Progress } from "./progress/progress.ts";
import { SetupStep } from "./setup-step.ts";
import { clusterStatus, type StatusSources } from "./status.ts";

const log = logger("kubun");

export interface RunningCluster {
  server: string;
  status(): Promise<ClusterStatus>;
  /** Ends the processes' work; containers keep running. */
  stop(): Promise<void>;
}

/** Runs a {@link SetupStep}; resolves to whether its first attempt succeeded. */
type Setup = (name: string, work: () => Promise<unknown>) => Promise<boolean>;

async function startDns(cluster: ClusterFile, plane: ControlPlane, node: NodeSpec, progress: Progress, setup: Setup): Promise<Component> {
  const { DnsServer } = await import("../dns/mod.ts");
  const dns = new DnsServer({
    transport: plane.transport("system:coredns"),
    domain: cluster.clusterDomain,
    listen: [{ host: node.ip, port: 0 }],
    resolvConf: "/etc/resolv.conf",
    corefile: { namespace: "kube-system", name: "coredns" },
  });
  await progress.run(dns.name, async () => {
    await dns.start();
    const port = Number(new URL(dns.address).port);
    const api = plane.transport("system:kubun", "system:masters");
    await setup("add-ons", () => ensureAddons(api, { dnsIp: node.dnsIp, dns: { host: node.ip, port } }));
  });
  return dns;
}

/** Lets the cluster's links through the machine's own firewall, and keeps looking at it. What it can't do, the user is told. */
async function openFirewall(
  cluster: ClusterFile,
  node: { address: string; sysctls: PodNetwork["sysctls"] } | undefined,
  links: readonly string[],
  running: Component[],
  progress: Progress,
): Promise<void> {
  const { FirewallKeeper } = await import("../network/firewall/keeper.ts");
  const keeper = new FirewallKeeper(proxyTable(cluster.id), links, {
    mend: () => mendNetwork(cluster.id, node, cluster),
    tables: transitTables(cluster.ipv6 !== undefined),
  });
  running.push(keeper);
  await keeper.start();
  const trouble = keeper.notReady();
  if (trouble) progress.step({ name: keeper.name, state: "failed", note: trouble, took: 0 });
}

/** Beside nodes that run containers, simulated ones are for pods that ask for them. */
async function simulate(transport: ApiTransport, { simulatedNodes, controlPlaneOnly }: UpOptions): Promise<Component> {
  const { Simulation } = await import("../simulation/mod.ts");
  return new Simulation({
    transport,
    simulatedNodes,
    definesStages: true,
    nodeTaints: controlPlaneOnly ? [] : ["kwok.x-k8s.io/node=fake:NoSchedule"],
  });
}

/** As many nodes as the user says, else as there were. */
const nodesWanted = (options: UpOptions, cluster: ClusterFile, given: ReadonlySet<string>): number =>
  given.has("nodes") ? options.nodes : (cluster.nodes ?? options.nodes);

async function hostNetworkOf(cluster: ClusterFile): Promise<HostNetwork> {
  const { hostCidrOf, hostNetwork } = await import("./hosts/addresses.ts");
  return hostNetwork(hostCidrOf(cluster), hostsV6(cluster.ipv6));
}

/** Resolves when the apiserver says that the node is Ready. */
async function nodeReady(plane: ControlPlane, name: string): Promise<void> {
  const target = { group: "", version: "v1", resource: "nodes" };
  const end = new AbortController();
  const api = plane.transport("system:kubun", "system:masters");
  for await (const event of api.watch<core.Node>(
    target,
    { fieldSelector: `metadata.name=${name}`, sendInitialEvents: true, allowWatchBookmarks: true, resourceVersionMatch: "NotOlderThan" },
    end.signal,
  )) {
    if (event.type !== "BOOKMARK" && isReady(event.object)) break;
  }
  end.abort();
}

/** Starts the nodes after the first; `running` gets what has to be stopped again. */
async function startFurtherNodes(
  start: { options: UpOptions; dir: DataDir; cluster: ClusterFile; plane: ControlPlane; runtime: NodeSpec["runtime"]; hostCidr: string },
  running: Component[],
  progress: Progress,
): Promise<NodeProcesses> {
  const { options, dir, cluster, plane, runtime, hostCidr } = start;
  const { NodeProcesses } = await import("./node/processes.ts");
  const more = new NodeProcesses(dir, cluster, {
    runtime,
    nodes: options.nodes,
    server: plane.server,
    hostCidr,
    verbosity: options.verbosity,
  });
  running.push(more);
  await progress.run("worker nodes", () => more.start());
  const names = Array.from({ length: options.nodes - 1 }, (_, i) => nodeName(cluster, i + 1));
  await Promise.all(names.map((name) => progress.run(`node ${name}`, () => nodeReady(plane, name))));
  return more;
}

/**
 * Begins to load the systems' code while certificates are made and files are
 * opened. A failure comes up again where the code is used.
 */
function loadAhead(runtime: NodeSpec["runtime"], store: "own" | "outside" | "none"): void {
  const systems = [
    ...(store === "own" ? [import("../store/mod.ts")] : []),
    ...(store === "outside" ? [import("./control-plane/external-etcd.ts")] : []),
    // Several control planes are processes of their own.
    ...(store === "none"
      ? []
      : [import("../apiserver/mod.ts"), import("../apiserver/sockets.ts"), import("../controllers/mod.ts"), import("../scheduler/mod.ts")]),
    ...(runtime === "none"
      ? []
      : [import("../kubelet/mod.ts"), import("../proxy/mod.ts"), import("../calico/felix/mod.ts"), import("../dns/mod.ts")]),
    ...(runtime === "embedded" ? [import("../runtime/mod.ts")] : []),
  ];
  void Promise.allSettled(systems);
}

/** Prepares the kernel and the file system for pods, before anything else is changed. */
async function prepareMachine(dir: DataDir, network: PodNetwork, progress: Progress): Promise<void> {
  for (const [key, value] of Object.entries(network.sysctls)) if (key.startsWith("net/bridge/")) setSysctl(key, value);
  delegateCgroupRoot();
  const inMemory = await mountRuntimeFs(dir);
  if (inMemory) progress.step({ name: "image storage", state: "ready", note: `in memory until 'kubun down': ${inMemory}`, took: 0 });
}

/** Starts the components; stops those that have started if one can't. */
export async function startComponents(wanted: UpOptions, given: ReadonlySet<string>, progress: Progress): Promise<RunningCluster> {
  const dir = new DataDir(wanted.dataDir);
  const before = dir.read()?.controlPlanes ?? 1;
  const cluster = await withMtu(dir, noteKubeconfig(dir.open(wanted, given), wanted.kubeconfig), wanted, given);
  const options = { ...wanted, nodes: nodesWanted(wanted, cluster, given), controlPlanes: cluster.controlPlanes ?? 1 };
  const several = options.controlPlanes > 1;
  if (options.controlPlanes > before && !cluster.etcd) {
    const [{ markGrowing }, { planeDir }] = await Promise.all([
      import("./control-plane/store-growth.ts"),
      import("./control-plane/several.ts"),
    ]);
    markGrowing(dir, planeDir(0));
  }
  // Before the first part starts, so that `down` finds everything after a crash.
  dir.write({ ...cluster, pid: process.pid, startTime: processStartTime(process.pid)! });
  const ip = firstNodeIp(cluster.podCidr);

  await startFetch();
  const running: Component[] = [];
  const renewal = new Renewal();
  const stop = async () => {
    await renewal.stop();
    for (const c of [...running].reverse()) {
      const started = performance.now();
      await c.stop().catch((e: unknown) => log.error("Failed to stop a component", e, { component: c.name }));
      log.info("Stopped", { component: c.name, milliseconds: Math.round(performance.now() - started) }, 2);
    }
  };
  try {
    const runtime = options.controlPlaneOnly ? "none" : chooseRuntime(options);
    const network = runtime === "none" ? undefined : await podNetwork(cluster);
    if (network) await prepareMachine(dir, network, progress);
    // `down` finds a node, and what was made for it, by its directory.
    if (network) mkdirSync(nodeHome(dir, cluster, 0).dir, { recursive: true, mode: 0o700 });
    // A control plane alone leaves the nodes as they are.
    const surplus = runtime === "none" ? [] : nodeHomes(dir, cluster).filter((h) => h.index >= options.nodes);
    if (surplus.length > 0) {
      const { removeNodes } = await import("./node/removal.ts");
      await progress.run("removing nodes", () => removeNodes(dir, cluster, surplus));
    }
    const furtherNodes = options.nodes > 1 && runtime !== "none";
    // A network's daemon needs the link to other nodes before there are any.
    const linked = network !== undefined && cluster.network !== undefined;
    const hosts = furtherNodes || several || linked ? await hostNetworkOf(cluster) : undefined;
    if (network) await makeBridge(cluster.id, ip, cluster.serviceCidr, cluster.ipv6);
    if (linked && hosts) await makeHosts(cluster, hosts, []);
    const links = [...(network ? [bridgeName(cluster.id), ...network.links(cluster.id)] : []), ...(hosts ? [hostBridge(cluster.id)] : [])];
    const here = network && { address: ip, sysctls: network.sysctls };
    const opening = links.length > 0 ? openFirewall(cluster, here, links, running, progress) : undefined;
    // Several control planes are hosts that have to reach each other.
    if (several) await opening;
    // The first is the one that pods are told, and stays.
    const ips = [runtime === "none" ? undefined : ip, nodeAddress(), hosts?.gateway].filter((a) => a !== undefined);
    const starting =
      several && hosts
        ? (await import("./control-plane/several.ts")).startControlPlanes(options, dir, cluster, hosts, ips, renewal, progress)
        : startControlPlane(options, dir, cluster, ips, renewal, progress);
    loadAhead(runtime, several ? "none" : cluster.etcd ? "outside" : "own");
    const plane = await starting;
    running.push(...plane.components);
    const api = plane.transport("system:kubun", "system:masters");
    const setup: Setup = async (name, work) => {
      const step = new SetupStep(name, work, progress);
      await step.start();
      if (step.notReady() === undefined) return true;
      plane.components.push(step);
      running.push(step);
      return false;
    };
    if (surplus.length > 0) await setup("node-removal", async () => (await import("./node/removal.ts")).forgetNodes(api, cluster, surplus));
    await opening;
    await setup("network-objects", async () =>
      network?.install?.(api, {
        clusterId: cluster.id,
        clusterPodCidr: cluster.podCidr,
        ...(cluster.ipv6 ? { clusterPodCidrV6: cluster.ipv6.podCidr } : {}),
      }),
    );
    let node: RunningNode | undefined;
    let further: NodeProcesses | undefined;
    if (runtime !== "none") {
      const spec = nodeSpec(dir, cluster, {
        index: 0,
        ip,
        runtime,
        endpoint: options.containerRuntimeEndpoint,
        hostNetworks: hosts ? [hosts.cidr] : [],
      });
      const [started, dns] = await Promise.all([
        startNode(spec, plane.pki, renewal, plane.transport, progress),
        startDns(cluster, plane, spec, progress, setup),
      ]);
      node = started;
      plane.components.push(dns);
      running.push(...node.components, dns);
      await progress.run(`node ${spec.name}`, () => nodeReady(plane, spec.name));
      if (hosts && furtherNodes)
        further = await startFurtherNodes({ options, dir, cluster, plane, runtime, hostCidr: hosts.cidr }, running, progress);
    }
    if (options.simulatedNodes > 0 || cluster.simulatedNodes) {
      const [name, started] = ["simulated nodes", performance.now()];
      progress.step({ name, state: "starting", note: "", took: 0 });
      const succeeded = await setup(name, async () => {
        const simulation = await simulate(api, options);
        await simulation.start().catch(async (e: unknown) => {
          await simulation.stop();
          throw e;
        });
        plane.components.push(simulation);
        running.push(simulation);
      });
      if (succeeded) progress.step({ name, state: "ready", note: "", took: performance.now() - started });
    }
    const sources: StatusSources = {
      dir,
      cluster,
      certificates: renewal.certificates,
      server: plane.server,
      api,
      controlPlane: further ? [...plane.components, further] : plane.components,
      node: node && { name: node.spec.name, components: node.components },
      further: async () => (await Promise.all([plane.rows?.() ?? [], further?.components() ?? []])).flat(),
    };
    const port = Number(new URL(plane.server).port);
    // Now that it is known, where any free one would do.
    if (runtime !== "none") {
      const { id, podCidr, serviceCidr, ipv6 } = cluster;
      tellNeighbours(cluster.runDir, { id, dataDir: dir.path, podCidr, serviceCidr, ...(ipv6 ? { ipv6 } : {}), port });
    }
    dir.write({
      ...cluster,
      pid: process.pid,
      startTime: processStartTime(process.pid)!,
      server: plane.server,
      port,
      kubeconfig: options.kubeconfig,
      runtime,
      runtimeEndpoint: node?.runtimeEndpoint ?? "",
      nodes: options.controlPlaneOnly ? cluster.nodes : options.nodes,
      simulatedNodes: options.simulatedNodes,
      hostCidr: hosts?.cidr ?? cluster.hostCidr,
    });
    return { server: plane.server, status: () => clusterStatus(sources), stop };
  } catch (e) {
    await stop();
    throw e;
  }
}
