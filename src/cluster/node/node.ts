// One node of a cluster: runtime, kubelet, proxy, pod network and policies, on any kind of host.

import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { nthAddressInCidr } from "../../api/rules/ip.ts";
import type { ProxyMode } from "../../api/rules/proxy-mode.ts";
import { FlowsOnDemand } from "../../components/calico/flows-on-demand.ts";
import { readOnlyProblem } from "../../kubelet/pod/findings.ts";
import { backgroundComponent, type Component } from "../../platform/component.ts";
import { ComponentGroup } from "../../platform/component-group.ts";
import { setDefaultUmask } from "../../platform/files.ts";
import { makePrivateDirectory } from "../../platform/linux/private-directory.ts";
import { realPath } from "../../platform/real-path.ts";
import { reconcileAttachments } from "../../runtime/cni/attachments.ts";
import { nodeAddons } from "../addons/table.ts";
import { layerSharing } from "../images/layer-sharing.ts";
import { importRestoredImages } from "../images/restored.ts";
import { guardOf } from "../machine/guard.ts";
import { distributionOf } from "../model/distribution.ts";
import { cidrsOf } from "../model/dual-stack.ts";
import { addonPodsDir, cniConfDirOf } from "../model/node-layout.ts";
import { Access, grantAccess } from "../model/owner.ts";
import type { Progress } from "../processes/progress.ts";
import { requestRestart } from "../processes/restart.ts";
import type { NodeAddons } from "./addons.ts";
import { kubeletOptionsOf, proxyOptionsOf } from "./component-options.ts";
import type { NodeContext, NodeDescription } from "./context.ts";
import type { PolicyAgent } from "./datapath.ts";
import { HostDnsRelay } from "./host-dns-relay.ts";
import { KubeletService, serveKubeletSocket } from "./kubelet-service.ts";
import { kubeletSocketIn } from "./kubelet-socket.ts";
import { MachineLinks } from "./machine-links.ts";
import { NetworkDaemon } from "./network-daemon.ts";
import { type Networking, setUpNetworking } from "./networking.ts";
import { NodeReconciler } from "./node-reconciler.ts";
import type { PodProber } from "./pod-probe/prober.ts";
import { canChangePodCidr } from "./registration.ts";
import { containerdPaths, embeddedPaths, makeRuntime, type NodeRuntime } from "./runtime.ts";

export interface RunningNode {
  name: string;
  runtimeEndpoint: string;
  readonly components: Component[];
  /**
   * Probes pod network connectivity to the other machines. Resolves with the problem, or with
   * undefined if none is found.
   */
  checkNetwork(): Promise<string | undefined>;
  /** Stops the node's components. Containers keep running. */
  stop(): Promise<void>;
}

/**
 * Starts a node's components concurrently, and resolves when all are ready. If one fails, stops the
 * others.
 * @param interrupt stops a node that still waits for the API server
 */
export async function startNode(
  node: NodeDescription,
  progress: Progress,
  interrupt?: AbortSignal,
): Promise<RunningNode> {
  const { credentials, host, settings } = node;
  const { nodes } = await distributionOf(settings.cluster);
  const addons = await nodes.addons(node);
  setDefaultUmask();
  for (const dir of new Set([host.dir, host.runtimeDir])) makePrivateDirectory(dir);
  // The kubelet would poll for a missing directory.
  if (host.index === 0) mkdirSync(addonPodsDir(host.runDir), { recursive: true, mode: 0o700 });
  const group = new ComponentGroup(progress);
  const background = new ComponentGroup();
  const stop = (): Promise<void> => background.stop().then(() => group.stop());
  interrupt?.addEventListener("abort", () => void stop());
  const { runtimeEndpoint, links, ofPods } = await group.rollBackOnError(() =>
    background.rollBackOnError(() =>
      startComponents({ ...node, group, background }, addons, progress),
    ),
  );
  return {
    name: credentials.nodeName,
    runtimeEndpoint,
    get components() {
      const isShown = (member: Component): boolean =>
        member === links ? links.isActive : member.notReady() !== undefined;
      return [
        ...group.members.filter((member) => !(member instanceof FlowsOnDemand)),
        ...ofPods(),
        ...background.members.filter(isShown),
      ];
    },
    checkNetwork: async () => links?.check(),
    stop,
  };
}

interface StartedComponents {
  runtimeEndpoint: string;
  links: MachineLinks | undefined;
  ofPods(): Component[];
}

/** The components call each other, so an earlier one finds a later one here. */
interface NodeState {
  proxyMode: ProxyMode;
  kubelet?: KubeletService;
  policies?: PolicyAgent | undefined;
  reconciler?: NodeReconciler;
  nodePortAddresses?: readonly string[] | undefined;
}

async function startComponents(
  context: NodeContext,
  addons: NodeAddons,
  progress: Progress,
): Promise<StartedComponents> {
  const { host, settings, group, background } = context;
  const { nodeName, agent } = context.credentials;
  const networking = await setUpNetworking(context, addons);
  const state: NodeState = { proxyMode: networking.datapath.proxyMode };
  const [runtime, commonAddons] = await Promise.all([
    createRuntime(context, networking, state),
    nodeAddons(settings.cluster, {
      nodeName,
      address: host.address,
      dir: host.dir,
      transport: agent,
    }),
  ]);
  const nodeLabels = { ...addons.labels, ...settings.labels };
  const hasKubelet = (): boolean => state.kubelet?.current !== undefined;
  const components = await addons.create({
    ...context,
    networking,
    runtime,
    kubeletOptions: {
      ...kubeletOptionsOf(context, networking, runtime, hasKubelet),
      nodeLabels,
      allowUnenforcedLimits: host.allowUnenforcedLimits,
      handleProbeRequest: probeHandler(context, networking, runtime, state),
    },
    proxyOptions: proxyOptionsOf(context, networking),
    onNodePortAddresses(list) {
      state.nodePortAddresses = list;
    },
    onProxyModeChanged(mode) {
      state.proxyMode = mode;
      state.reconciler?.syncNow();
    },
  });
  const kubelet = new KubeletService(components.createKubelet, components.hasUserFiles);
  state.kubelet = kubelet;
  state.policies = components.policies;
  const links = await startReconcilers(context, networking, state, nodeLabels);
  const startKubelet = async (): Promise<void> => {
    await startRuntime(context, networking, runtime, progress);
    await importRestoredImages(host.dir, runtime.endpoint);
    await background.startTogether(components.beforeKubelet);
    if (host.hasOwnRoot || addons.hasOwnRoot) background.adopt(serveKubeletSocket(kubelet));
    background.adopt(serveKubeletSocket(kubelet, kubeletSocketIn(host.runDir)));
    await group.start(kubelet);
  };
  const others = [...networking.reconcilers, ...components.withKubelet, ...commonAddons];
  await Promise.all([
    startKubelet(),
    ...others.map((component) => group.start(component)),
    startPodNetwork(context, networking, links),
  ]);
  await background.startTogether(components.afterKubelet);
  return { runtimeEndpoint: runtime.endpoint, links, ofPods: components.ofPods };
}

/** Loads its code when `status` first asks. */
function probeHandler(
  { credentials: { nodeName }, host, settings: { cluster }, background }: NodeContext,
  { isBuiltIn, datapath, podNet, network }: Networking,
  runtime: NodeRuntime,
  state: NodeState,
): PodProber["handle"] {
  let prober: PodProber | undefined;
  background.adopt(backgroundComponent("pod network probe", async () => prober?.stop()));
  return async (method, args) => {
    const { PodProber } = await import("./pod-probe/prober.ts");
    const { runDirProblems } = await import("../health/data-dir.ts");
    const dirs = [
      embeddedPaths(host).root,
      containerdPaths(host).root,
      join(host.dir, "cni/ipam"),
      host.runDir,
    ];
    prober ??= new PodProber({
      cniConfDir: isBuiltIn && runtime.kind !== "external" ? cniConfDirOf(host) : undefined,
      get cidrs() {
        const pools = network.pools?.cidrs ?? [];
        return [...cidrsOf(cluster, "podCidr"), ...pools, ...cidrsOf(cluster, "serviceCidr")];
      },
      tunnelPorts: podNet.underlayRequirements?.ports.map(({ port }) => port) ?? [],
      spareServiceIp:
        datapath.hasNftables && state.proxyMode === "nftables"
          ? nthAddressInCidr(cluster.serviceCidr, 0)
          : undefined,
      kubelet: () => state.kubelet?.current,
      admit: (pod, addresses) =>
        state.policies?.admit({ ...pod, spec: { ...pod.spec, nodeName } }, addresses),
      policedNamespaces: () => state.policies?.policedNamespaces ?? [],
      checkRuntime: async () =>
        readOnlyProblem(dirs) ?? runDirProblems(host)[0]?.message ?? runtime.checkPrograms?.(),
    });
    return prober.handle(method, args);
  };
}

function createRuntime(
  { host, settings }: NodeContext,
  { datapath, network }: Networking,
  state: NodeState,
): Promise<NodeRuntime> {
  const spec = {
    ...host,
    clusterId: host.id,
    runtime: settings.runtime,
    externalEndpoint: settings.runtimeEndpoint,
    sharing: layerSharing(host, host.imageCacheSize),
    hostPorts: datapath.hostPorts,
  };
  return makeRuntime(spec, network.inProcessPlugins, (containerId) =>
    state.kubelet?.current?.expectExit(containerId),
  );
}

async function startRuntime(
  { host, group, background }: NodeContext,
  { datapath }: Networking,
  runtime: NodeRuntime,
  progress: Progress,
): Promise<void> {
  if (!runtime.component)
    return progress.step({
      name: "container runtime",
      state: "ready",
      note: runtime.endpoint,
      took: 0,
    });
  await group.start(runtime.component, () => `--runtime ${runtime.kind}`);
  if (runtime.attachments)
    background.adopt(
      backgroundComponent(
        "pod attachments",
        reconcileAttachments(host.id, runtime.attachments, datapath.hostPorts),
      ),
    );
  // Give the cluster's owner access to the CRI socket, for `kubun image`.
  grantAccess(realPath(host.runDir), host.owner, Access.search);
  grantAccess(realPath(runtime.endpoint), host.owner, Access.connect);
}

/** Starts what keeps the Node, the links to other machines and the machine's DNS current. */
async function startReconcilers(
  { credentials, host, settings, background }: NodeContext,
  { podCidrs, podNet, network, datapath }: Networking,
  state: NodeState,
  labels: Record<string, string>,
): Promise<MachineLinks | undefined> {
  const { nodeName, agent } = credentials;
  const mayChangePodCidr = canChangePodCidr(host, settings);
  const networkRequirements = host.uplinkTo && podNet.underlayRequirements;
  const links =
    networkRequirements &&
    new MachineLinks({
      transport: agent,
      nodeName,
      podCidrs,
      host,
      cluster: settings.cluster,
      networkRequirements,
      network,
      mayBlockProbes: () => state.policies?.hasHostEndpoints ?? false,
      onSynced: () => state.reconciler?.syncNow(),
    });
  const guard = guardOf(host);
  state.reconciler = new NodeReconciler({
    transport: agent,
    nodeName,
    dir: host.dir,
    labels,
    proxyMode: () => state.proxyMode,
    allowsUnenforcedPolicies: host.allowUnenforcedPolicies === true,
    hasFlannel: settings.cluster.network?.name === "flannel",
    machineNetworkStatus: () => links?.networkStatus,
    nodePortAddresses: state.nodePortAddresses,
    firewallReport: () => guard?.firewallReport,
    syncNode: () => state.kubelet?.current?.syncNode(),
    onPodCidrsAssigned: (cidrs) =>
      mayChangePodCidr &&
      cidrs.join() !== podCidrs.join() &&
      requestRestart(`the node now has the pod CIDR ${cidrs}`),
  });
  await background.startTogether([state.reconciler, ...(links ? [links] : [])]);
  if (host.machineNetns === undefined)
    await background.start(new HostDnsRelay(host, datapath.openDnsRoute));
  return links;
}

/** A network's daemon waits for the Node that the kubelet registers. */
async function startPodNetwork(
  { host, group }: NodeContext,
  { network, updateCniConfig }: Networking,
  links: MachineLinks | undefined,
): Promise<void> {
  const watchUplink = links?.watchUplink.bind(links);
  // New pods get the uplink's current MTU.
  if (!network.daemon) return void watchUplink?.(updateCniConfig);
  await group.start(
    new NetworkDaemon({
      createDaemon: network.daemon,
      uplink: host.uplink,
      watchUplink,
      onStarted: updateCniConfig,
    }),
  );
}
