// One node of a cluster: runtime, kubelet, proxy, pod network and policies, on any kind of host.

import { join } from "node:path";
import { nthAddressInCidr } from "../../api/rules/ip.ts";
import { metricsPorts } from "../../api/rules/metrics-ports.ts";
import { FlowsOnDemand } from "../../calico/flow-logs/on-demand.ts";
import type { KubeletOptions } from "../../kubelet/mod.ts";
import { bridgeName } from "../../network/bridge.ts";
import { writeCniConfig } from "../../network/cni.ts";
import type { Uplink } from "../../network/pod-network.ts";
import { PortClaims } from "../../network/port-claims.ts";
import { backgroundComponent, type Component } from "../../platform/component.ts";
import { ComponentGroup } from "../../platform/component-group.ts";
import { setDefaultUmask } from "../../platform/files.ts";
import { makePrivateDirectory } from "../../platform/linux/private-directory.ts";
import { logger } from "../../platform/log.ts";
import { realPath } from "../../platform/real-path.ts";
import { urlPort } from "../../platform/url-port.ts";
import type { ProxyOptions } from "../../proxy/mod.ts";
import { Proxy as KubeProxy } from "../../proxy/mod.ts";
import type { Http2Listener } from "../../rpc/transport/server.ts";
import { reconcileAttachments } from "../../runtime/cni/attachments.ts";
import { hostPortPlugin } from "../../runtime/cni/hostport-plugin.ts";
import { nodeAddons } from "../addons/table.ts";
import type { BuiltInContainers } from "../built-in/containers.ts";
import { layerSharing } from "../images/layer-sharing.ts";
import { KINDNET_LINKS } from "../kindnet/core.ts";
import { usedCidrsWithin } from "../machine/claims.ts";
import { applicableSysctls, forwardingSysctlsV4, forwardingSysctlsV6 } from "../machine/sysctls.ts";
import { nodeUplink } from "../machine/uplink.ts";
import { cidrsOf, hasIPv6 } from "../model/dual-stack.ts";
import { offersKindnet, podNetwork } from "../model/network-choice.ts";
import { cniConfDirOf, flowTable, policyTable, proxyTable } from "../model/node-layout.ts";
import type { NodeSettings } from "../model/node-settings.ts";
import { Access, grantAccess } from "../model/owner.ts";
import { hasNodeArguments, isAddonEnabled } from "../model/spec.ts";
import { clusterFeatures } from "../model/upgrade.ts";
import { requestRestart } from "../processes/restart.ts";
import type { Progress } from "../progress/progress.ts";
import type { NodeCredentials } from "./credentials.ts";
import { datapathOf, type PolicyAgent } from "./datapath.ts";
import type { Host } from "./host.ts";
import { HostDnsRelay, hostDnsAddress } from "./host-dns-relay.ts";
import { imageHooks } from "./image-hooks.ts";
import { KernelReconciler } from "./kernel-reconciler.ts";
import { KubeletService, serveKubeletSocket } from "./kubelet-service.ts";
import { MachineLinks } from "./machine-links.ts";
import { NetworkDaemon } from "./network-daemon.ts";
import { NodeReconciler } from "./node-reconciler.ts";
import { kubeletPaths } from "./paths.ts";
import { canChangePodCidr, isPodCidrFree, obtainPodCidrs } from "./registration.ts";
import { makeRuntime } from "./runtime.ts";
import { sharedHostWarnings } from "./shared-host-warnings.ts";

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
  credentials: NodeCredentials,
  host: Host,
  settings: NodeSettings,
  progress: Progress,
  interrupt?: AbortSignal,
): Promise<RunningNode> {
  setDefaultUmask();
  for (const dir of new Set([host.dir, host.runtimeDir])) makePrivateDirectory(dir);
  const group = new ComponentGroup(progress);
  // This group's members are not shown as steps of the start, and `status` lists them only if they
  // fail.
  const background = new ComponentGroup();
  const stop = (): Promise<void> => background.stop().then(() => group.stop());
  interrupt?.addEventListener("abort", () => void stop());
  const { runtimeEndpoint, links, builtIn } = await group.rollBackOnError(() =>
    background.rollBackOnError(() =>
      startComponents(group, background, credentials, host, settings, progress),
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
        ...(builtIn?.components ?? []),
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
  /** Set in a kind cluster. */
  builtIn: { readonly components: Component[] } | undefined;
}

async function startComponents(
  group: ComponentGroup,
  background: ComponentGroup,
  credentials: NodeCredentials,
  host: Host,
  settings: NodeSettings,
  progress: Progress,
): Promise<StartedComponents> {
  const { nodeName, ca, agent, serving } = credentials;
  const { cluster } = settings;
  const podCidrs = host.podCidrs ?? (await obtainPodCidrs(credentials, host, settings));
  const [podCidr = "", podCidrV6] = podCidrs;
  const mayChangePodCidr = canChangePodCidr(host, settings);
  const podNet = await podNetwork(cluster);
  // Without a built-in pod network, the user's plugin writes the CNI configuration and enforces
  // policies.
  const isBuiltInNetwork = cluster.network?.name !== "none";
  const overrides = await componentOverrides(settings);
  const datapath = await datapathOf(host, overrides?.proxyMode);
  const { proxyMode, hasNftables, hostPorts } = datapath;
  const kernel = await background.start(new KernelReconciler(host.setSysctl, hasIPv6(cluster)));
  const sysctls = {
    ...forwardingSysctlsV4,
    ...podNet.sysctls,
    ...(hasIPv6(cluster) ? forwardingSysctlsV6() : {}),
  };
  for (const [key, value] of Object.entries(applicableSysctls({ ...cluster, proxyMode }, sysctls)))
    kernel.setSysctl(key, value);
  const reconcilers = await host.prepare({ name: nodeName, podCidrs, network: podNet });
  datapath.addIptablesHint(hasIPv6(cluster));
  const network = await podNet.join({
    name: nodeName,
    clusterId: host.id,
    podCidr,
    podCidrV6,
    clusterPodCidr: cluster.podCidr,
    clusterPodCidrV6: cluster.ipv6?.podCidr,
    ipamDir: join(host.dir, "cni/ipam"),
    wireguardKeyFile: join(host.dir, "wireguard.key"),
    runDir: host.runDir,
    networkId: cluster.clusterId,
    address: host.address,
    hasJoined: host.index === 0 && !host.podCidrs,
    mtu: host.mtu,
    hasNftables,
    transport: () => agent,
  });
  kernel.linkConfig = network.linkConfig ?? {};
  // The embedded runtime opens host ports itself.
  const ports = settings.runtime === "containerd" ? [hostPortPlugin] : [];
  const cniConfDir = cniConfDirOf(host);
  const updateCniConfig = (uplink?: Uplink) =>
    writeCniConfig(cniConfDir, [...network.plugins(uplink), ...ports]);
  if (isBuiltInNetwork && !network.daemon) updateCniConfig();
  const sharing = layerSharing(host, host.imageCacheSize);
  const [{ Kubelet }, { failsafePortsFor, ownAddresses }, createPolicyAgent, addons, runtime] =
    await Promise.all([
      import("../../kubelet/mod.ts"),
      import("../../calico/felix/mod.ts"),
      datapath.loadPolicyAgent(),
      nodeAddons(cluster, { nodeName, address: host.address, dir: host.dir, transport: agent }),
      makeRuntime(
        {
          ...host,
          clusterId: host.id,
          cniConfDir,
          runtime: settings.runtime,
          externalEndpoint: settings.runtimeEndpoint,
          sharing,
          hostPorts,
        },
        network.inProcessPlugins,
        // The kubelet is created before the runtime starts, and so before any pod.
        (containerId) => kubelet.current?.expectExit(containerId),
      ),
    ]);
  const kindUplink = offersKindnet(cluster) ? await nodeUplink(host.address) : undefined;
  const routedLinks = kindUplink ? KINDNET_LINKS : network.podLinks;
  const podLinks = routedLinks ?? bridgeName(host.id);
  const ipv4Only = !hasIPv6(cluster);
  const flows = new FlowsOnDemand({
    transport: agent,
    nodeName,
    tableName: flowTable(host.id),
    links: podLinks,
    ipv4Only,
  });
  group.adopt(flows);
  const createFelix = () =>
    createPolicyAgent({
      transport: agent,
      nodeName,
      tableName: policyTable(host.id),
      podNetworks: routedLinks ? [] : podCidrs,
      bridge: podLinks,
      ipv4Only,
      setSysctl: kernel.setSysctl,
      ...(agent.host ? failsafePortsFor(agent.host, ownAddresses()) : {}),
    });
  // On kind's default network, policies are enforced on behalf of kindnet.
  const hasOwnFelix = isBuiltInNetwork && !(cluster.kindAddons && !cluster.network);
  const ownFelix = hasOwnFelix ? createFelix() : undefined;
  const kindnetPolicies = cluster.kindAddons
    ? await background.start(
        new (await import("./kindnet-policies.ts")).KindnetPolicies({
          transport: agent,
          nodeName,
          tableName: policyTable(host.id),
          expectsKindnet: !cluster.network,
          createAgent: createFelix,
        }),
      )
    : undefined;
  const felix = ownFelix ?? kindnetPolicies;
  const admit: PolicyAgent["admit"] = async (pod, addresses) => {
    if (!felix) return;
    flows.admit(pod, addresses);
    return felix.admit(pod, addresses);
  };
  const members = (): Component[] => [...group.members, ...background.members];
  const systemPods =
    cluster.systemPods && !cluster.kindAddons && isAddonEnabled(cluster, "system-pods")
      ? (await import("../addons/system-pods.ts")).nodeSystemPods(
          credentials,
          host,
          cluster,
          members,
        )
      : undefined;
  const nodeLabels = { ...overrides?.kubelet.options.nodeLabels, ...settings.labels };
  // The pod bridge has an IPv6 address from the start. Other pod networks create their interfaces
  // later, or assign no such address.
  const addressV6 =
    podCidrV6 &&
    (host.addressV6 ??
      (isBuiltInNetwork && !network.daemon
        ? nthAddressInCidr(podCidrV6, 1)
        : kindUplink?.addressV6));
  const directories = kubeletPaths(host, runtime.netnsDir);
  // Nodes with an external runtime cannot be isolated.
  const couldBeIsolated = host.sharingNodes > 0 && runtime.kind !== "external";
  const sharedHost = { paths: directories.paths, hasOtherNodes: host.sharingNodes > 1 };
  let listener: Pick<Http2Listener, "useCertificate"> | undefined;
  serving.onRenewed((pair) => kubelet.current && listener?.useCertificate(pair));
  const withCertificate = (options: KubeletOptions): KubeletOptions => ({
    ...options,
    serving: { ...options.serving!, tls: { ...serving.current, clientCa: ca } },
  });
  const kubeletOptions: KubeletOptions = {
    transport: credentials.kubelet,
    nodeName,
    nodeIP: addressV6 ? `${host.address},${addressV6}` : host.address,
    podCIDR: podCidrs.join(),
    isPodCidrFree: mayChangePodCidr ? () => isPodCidrFree(agent, podCidrs) : undefined,
    registerWithTaints: [...(settings.taints ?? [])],
    containerRuntimeEndpoint: runtime.endpoint,
    ...directories,
    podWarnings: couldBeIsolated ? (pod) => sharedHostWarnings(pod, sharedHost) : undefined,
    ...imageHooks(credentials, host, cluster.firstNode, runtime),
    serving: {
      host: host.address,
      port: overrides?.kubelet.port ?? 10250,
      tls: { ...serving.current, clientCa: ca },
      fallbackToFreePort: true,
      onListening: (_, opened) => {
        listener = opened;
      },
    },
    clusterDNS: [nthAddressInCidr(cluster.serviceCidr, 10)],
    hostDnsRelay: {
      address: hostDnsAddress(host),
      hasOwnLoopback: host.machineNetns !== undefined,
    },
    clusterDomain: cluster.clusterDomain,
    ...clusterFeatures(cluster),
    cgroupRoot: host.cgroupRoot,
    // The user may keep the disk as full as they like, so disk pressure evicts no pods.
    evictionHard: { "memory.available": "100Mi" },
    // Only the embedded runtime says which images cannot be pulled again.
    ...(runtime.kind === "embedded" ? {} : { imageGCHighThresholdPercent: 100 }),
    onSandboxNetworkReady: isBuiltInNetwork || kindUplink ? admit : undefined,
    componentLogs: systemPods?.logs,
    adaptPod: (pod) => builtIn?.adaptPod(pod) ?? pod,
    adaptStatus: (pod, status) => builtIn?.adaptStatus(pod, status) ?? status,
    onPodObserved: (pod) => builtIn?.observe(pod),
    listFlows: isBuiltInNetwork ? (request) => flows.list(request) : undefined,
    ...overrides?.kubelet.options,
    nodeLabels,
  };
  const files = cluster.kindAddons
    ? new (await import("./kubelet-files.ts")).KubeletFiles({
        credentials,
        settings,
        base: kubeletOptions,
        hasOwnRoot: host.hasOwnRoot,
      })
    : undefined;
  await files?.write();
  const kubelet: KubeletService = new KubeletService(
    async () => files?.createKubelet() ?? { kubelet: new Kubelet(withCertificate(kubeletOptions)) },
  );
  const metricsHosts = [
    "127.0.0.1",
    ...(isAddonEnabled(cluster, "metrics-endpoints") ? [host.address] : []),
  ];
  const proxyOptions: ProxyOptions = {
    transport: agent,
    nodeName,
    mode: proxyMode,
    tableName: proxyTable(host.id),
    ...clusterFeatures(cluster),
    podCidrs: [...cidrsOf(cluster, "podCidr"), ...host.hostNetworks],
    hostCidrs: host.hostNetworks,
    nodeCidrs: cluster.hostCidr ? [cluster.hostCidr] : [],
    ...(network.masquerades ? { masqueradeCidrs: host.hostNetworks } : {}),
    serviceCidrs: cidrsOf(cluster, "serviceCidr"),
    serviceLoadBalancing: cluster.serviceLoadBalancing,
    portClaims: new PortClaims(host.id),
    clientRecordDir: host.clientRecordDir,
    hostRoutedCidrs: usedCidrsWithin(cluster.serviceCidr, host.id),
    setSysctl: kernel.setSysctl,
    // The health and metrics endpoints use upstream's ports.
    status: {
      health: [host.address, "127.0.0.1"].map((host) => ({ host, port: 10256 })),
      status: metricsHosts.map((host) => ({ host, port: metricsPorts["kube-proxy"] })),
    },
  };
  const proxy =
    isAddonEnabled(cluster, "kube-proxy") &&
    !cluster.kindAddons &&
    new KubeProxy(overrides?.proxy(proxyOptions) ?? proxyOptions);
  let currentMode = proxyMode;
  const builtIn: BuiltInContainers | undefined = kindnetPolicies
    ? (await import("./kind-addons.ts")).kindAddons({
        credentials,
        host,
        cluster,
        runtime,
        proxyOptions,
        podCidrs,
        kindnetMtu: kindUplink?.mtu,
        hasNftables,
        onProxyModeChanged: (mode) => {
          currentMode = mode;
          nodeReconciler.syncNow();
        },
        policies: kindnetPolicies,
      })
    : undefined;
  const networkRequirements = host.uplinkTo && podNet.underlayRequirements;
  const kubeletPort = () => (kubelet.address ? urlPort(kubelet.address) : 10250);
  const links: MachineLinks | undefined =
    networkRequirements &&
    new MachineLinks({
      ...{
        transport: agent,
        nodeName,
        podCidrs,
        host,
        cluster,
        networkRequirements,
        network,
        kubeletPort,
      },
      mayBlockProbes: () => felix?.hasHostEndpoints ?? false,
      onSynced: () => nodeReconciler.syncNow(),
    });
  const nodeReconciler = new NodeReconciler({
    transport: agent,
    nodeName,
    dir: host.dir,
    labels: nodeLabels,
    proxyMode: () => currentMode,
    machineNetworkStatus: () => links?.networkStatus,
    syncNode: () => kubelet.current?.syncNode(),
    onPodCidrsAssigned: (cidrs) =>
      mayChangePodCidr &&
      cidrs.join() !== podCidrs.join() &&
      requestRestart(`the node now has the pod CIDR ${cidrs}`),
  });
  await background.startTogether([nodeReconciler, ...(links ? [links] : [])]);
  if (host.machineNetns === undefined)
    await background.start(new HostDnsRelay(host, datapath.openDnsRoute));
  const watchUplink = links?.watchUplink.bind(links);
  // New pods get the uplink's current MTU.
  if (!network.daemon) void watchUplink?.(updateCniConfig);
  const daemon =
    network.daemon &&
    new NetworkDaemon({
      createDaemon: network.daemon,
      uplink: host.uplink,
      watchUplink,
      onStarted: updateCniConfig,
    });
  const startRuntime = async (): Promise<void> => {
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
          reconcileAttachments(host.id, runtime.attachments, hostPorts),
        ),
      );
    // Give the cluster's owner access to the CRI socket, for `kubun image`.
    grantAccess(realPath(host.runDir), host.owner, Access.search);
    grantAccess(realPath(runtime.endpoint), host.owner, Access.connect);
  };
  const startKubelet = async (): Promise<void> => {
    await startRuntime();
    if (builtIn) await background.start(builtIn);
    await group.start(kubelet);
    if (host.hasOwnRoot) background.adopt(serveKubeletSocket(kubelet));
  };
  await Promise.all([
    startKubelet(),
    ...[...reconcilers, ...(proxy ? [proxy] : []), ...(ownFelix ? [ownFelix] : []), ...addons].map(
      (component) => group.start(component),
    ),
    // This waits for the Node that the kubelet registers.
    daemon && group.start(daemon),
  ]);
  if (systemPods) await background.start(systemPods.publisher);
  return { runtimeEndpoint: runtime.endpoint, links, builtIn };
}

/** Combines the cluster's and this machine's --kubelet-arg and --proxy-arg. */
async function componentOverrides(settings: NodeSettings) {
  const layers = [settings.cluster, settings];
  // A kind cluster has them in its files and objects.
  if (settings.cluster.kindAddons || !layers.some(hasNodeArguments)) return undefined;
  const { configureNode } = await import("../components/node.ts");
  return configureNode(layers, settings.cluster, (warning) => logger("kubelet").warn(warning));
}
