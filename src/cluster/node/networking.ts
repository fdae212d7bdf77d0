// Joins a node to the pod network, and prepares what its policies need.

import { join } from "node:path";
import { nthAddressInCidr } from "../../api/rules/ip.ts";
import type { ProxyMode } from "../../api/rules/proxy-mode.ts";
import { FlowsOnDemand } from "../../components/calico/flows-on-demand.ts";
import { bridgeName } from "../../network/bridge.ts";
import { writeCniConfig } from "../../network/cni.ts";
import { PortClaims } from "../../network/guard/port-claims.ts";
import type { NodeNetwork, PodNetwork, Uplink } from "../../network/pod-network.ts";
import type { Component } from "../../platform/component.ts";
import { hostPortPlugin } from "../../runtime/cni/hostport-plugin.ts";
import { ensureBridgeAddresses } from "../machine/bridge.ts";
import { remoteListeners } from "../machine/cluster-listeners.ts";
import { guardOf } from "../machine/guard.ts";
import { hostBridge } from "../machine/hosts/namespaces.ts";
import { applicableSysctls, forwardingSysctlsV4, forwardingSysctlsV6 } from "../machine/sysctls.ts";
import { uplinkWithAddress } from "../machine/uplink.ts";
import { cidrsOf, hasIPv6, hostCidrV6 } from "../model/dual-stack.ts";
import { publishesGateway } from "../model/ingress-ports.ts";
import { podNetwork } from "../model/network-choice.ts";
import { cniConfDirOf, flowTable, policyTable } from "../model/node-layout.ts";
import type { NodeContext } from "./context.ts";
import { type Datapath, datapathOf, type PolicyAgent } from "./datapath.ts";
import { GuardReconciler } from "./guard-reconciler.ts";
import { KernelReconciler } from "./kernel-reconciler.ts";
import { obtainPodCidrs } from "./registration.ts";

/** What a node's add-ons need of its network. */
export interface NetworkRequest {
  proxyMode?: ProxyMode | undefined;
  /** Whether kube-proxy runs for as long as the node, and shares its informers with the guard. */
  hasProxy?: boolean;
  /** Set if an add-on may make the pod network: the pods' interfaces, and the node's address. */
  addonNetwork?: { podLinks: string; addressV6: string | undefined } | undefined;
}

interface JoinedNetwork {
  podCidrs: readonly string[];
  podNet: PodNetwork;
  network: NodeNetwork;
  datapath: Datapath;
  kernel: KernelReconciler;
  /** They keep the host's links and routes, and are not yet started. */
  reconcilers: readonly Component[];
}

export interface Networking extends JoinedNetwork {
  /** False if the user's plugin writes the CNI configuration and enforces policies. */
  isBuiltIn: boolean;
  addressV6: string | undefined;
  flows: FlowsOnDemand;
  /** Undefined unless the node's host is a machine. */
  guard: GuardReconciler | undefined;
  updateCniConfig(uplink?: Uplink): void;
  createPolicyAgent(): PolicyAgent;
  /** Returns the kubelet's hook that holds a new pod back until the agent protects it. */
  admitWith(policies: PolicyAgent): PolicyAgent["admit"];
}

async function joinNetwork(
  { credentials, host, settings, background }: NodeContext,
  request: NetworkRequest,
): Promise<JoinedNetwork> {
  const { nodeName, agent } = credentials;
  const { cluster } = settings;
  const podCidrs = host.podCidrs ?? (await obtainPodCidrs(credentials, host, settings));
  const [podCidr = "", podCidrV6] = podCidrs;
  const podNet = await podNetwork(cluster);
  const datapath = await datapathOf(host, request.proxyMode);
  const { proxyMode, hasNftables } = datapath;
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
    hosts: cluster.hostCidr
      ? {
          cidrs: [cluster.hostCidr, hostCidrV6(cluster.ipv6) ?? []].flat(),
          bridge: hostBridge(host.id),
        }
      : undefined,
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
  return { podCidrs, podNet, network, datapath, kernel, reconcilers };
}

/** Returns the second InternalIP of a dual-stack node. */
async function ensureAddressV6(
  { host, settings }: NodeContext,
  { podCidrs, podNet, network }: JoinedNetwork,
  { addonNetwork }: NetworkRequest,
): Promise<string | undefined> {
  const [, podCidrV6] = podCidrs;
  if (!podCidrV6) return undefined;
  if (host.addressV6) return host.addressV6;
  const onBridge = nthAddressInCidr(podCidrV6, 1);
  const isBuiltIn = settings.cluster.network?.name !== "none";
  if (isBuiltIn && !network.daemon) {
    // The first node of a machine has its bridge already.
    if (host.index > 0)
      await ensureBridgeAddresses(
        { ...settings.cluster, id: host.id },
        { address: host.address, podCidrs },
      );
    return onBridge;
  }
  if (addonNetwork) return addonNetwork.addressV6;
  const besideIPv4 = (await uplinkWithAddress(host.address))?.addressV6;
  // The first node has a bridge on every network.
  const hasBridge = host.podCidrs !== undefined || (isBuiltIn && !podNet.hasOwnIpam);
  return besideIPv4 ?? (hasBridge ? onBridge : undefined);
}

async function startGuardReconciler(
  { credentials, host, settings: { cluster }, background }: NodeContext,
  { podNet, network }: JoinedNetwork,
  { hasProxy = false }: NetworkRequest,
): Promise<GuardReconciler | undefined> {
  const guard = guardOf(host);
  if (!guard) return undefined;
  return background.start(
    new GuardReconciler({
      guard,
      claims: new PortClaims(host.id),
      transport: credentials.agent,
      nodeName: credentials.nodeName,
      network,
      podCidrs: cidrsOf(cluster, "podCidr"),
      isRouted: podNet.underlayRequirements?.isRouted ?? true,
      publishesGateway: publishesGateway(cluster),
      hasProxy,
    }),
  );
}

export async function setUpNetworking(
  context: NodeContext,
  request: NetworkRequest,
): Promise<Networking> {
  const { host, settings, group } = context;
  const { nodeName, agent } = context.credentials;
  const { cluster } = settings;
  if (!host.podCidrs && agent.host)
    new PortClaims(host.id).listen("remote", remoteListeners(cluster.podCidr, agent.host));
  const joined = await joinNetwork(context, request);
  const { podCidrs, network, datapath, kernel } = joined;
  const isBuiltIn = cluster.network?.name !== "none";
  const hasBridge = isBuiltIn && !network.daemon;
  // The embedded runtime opens host ports itself.
  const ports = settings.runtime === "containerd" ? [hostPortPlugin] : [];
  const updateCniConfig = (uplink?: Uplink): void =>
    writeCniConfig(cniConfDirOf(host), [...network.plugins(uplink), ...ports]);
  if (hasBridge) updateCniConfig();
  const routedLinks = request.addonNetwork?.podLinks ?? network.podLinks;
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
  return {
    ...joined,
    isBuiltIn,
    addressV6: await ensureAddressV6(context, joined, request),
    flows,
    guard: await startGuardReconciler(context, joined, request),
    updateCniConfig,
    createPolicyAgent: () =>
      datapath.createPolicyAgent({
        transport: agent,
        nodeName,
        tableName: policyTable(host.id),
        podNetworks: routedLinks ? [] : podCidrs,
        bridge: podLinks,
        dispatchesByInterface: cluster.network?.name === "calico",
        ipv4Only,
        allowsUnenforcedIPv6: host.allowUnenforcedPolicies === true,
        setSysctl: kernel.setSysctl,
        apiServer: agent.host,
      }),
    admitWith: (policies) => async (pod, addresses) => {
      flows.admit(pod, addresses);
      return policies.admit(pod, addresses);
    },
  };
}
