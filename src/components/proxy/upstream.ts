// kube-proxy's flags that kubun does not implement.

import type { ConfigKind } from "../model/component-config.ts";
import { loggingFields } from "../model/process-flags.ts";
import { forFlags, ignoredBoolean, ignoredFlag, type UnusedFlags } from "../model/unused-flags.ts";
import { unusedClientFlags, unusedCommonFlags } from "../model/upstream.ts";

const NO_IPVS = "the ipvs mode is served with nftables, and has no IPVS rules or interface";

export const unusedProxyFlags: UnusedFlags = {
  ...unusedCommonFlags,
  ...unusedClientFlags,
  ...forFlags("boot-id-file machine-id-file", ignoredFlag("upstream does not read it either")),
  "config-sync-period": ignoredFlag("changes arrive through watches", "15m0s", "15m"),
  ...forFlags(
    "ipvs-exclude-cidrs ipvs-tcp-timeout ipvs-tcpfin-timeout ipvs-udp-timeout",
    ignoredFlag(NO_IPVS),
  ),
  "ipvs-strict-arp": ignoredBoolean(NO_IPVS, "false"),
};

export const proxyConfig: ConfigKind = {
  kind: "KubeProxyConfiguration",
  apiVersion: "kubeproxy.config.k8s.io/v1alpha1",
  allowDuplicates: true,
  // As upstream, only the sections for the file's `mode` count. The ipvs mode also reads iptables.
  isInactive(path, { mode }) {
    const [section] = path.split(".");
    if (section === "iptables")
      return mode === "nftables" && path !== "iptables.localhostNodePorts";
    if (section === "ipvs") return Boolean(mode) && mode !== "ipvs";
    return section === "nftables" && mode !== "nftables";
  },
  writtenFields: `bindAddress bindAddressHardFail clusterCIDR detectLocalMode featureGates
    healthzBindAddress hostnameOverride metricsBindAddress mode nodePortAddresses oomScoreAdj
    clientConnection.kubeconfig clientConnection.qps clientConnection.burst logging.verbosity
    conntrack.maxPerCore conntrack.min conntrack.tcpBeLiberal conntrack.tcpCloseWaitTimeout
    conntrack.tcpEstablishedTimeout conntrack.udpStreamTimeout conntrack.udpTimeout
    detectLocal.bridgeInterface detectLocal.interfaceNamePrefix
    iptables.localhostNodePorts iptables.masqueradeAll iptables.masqueradeBit
    iptables.minSyncPeriod iptables.syncPeriod ipvs.minSyncPeriod ipvs.scheduler ipvs.syncPeriod
    nftables.masqueradeAll nftables.masqueradeBit nftables.minSyncPeriod nftables.syncPeriod`.split(
    /\s+/,
  ),
  flags: {
    "clientConnection.kubeconfig": "kubeconfig",
    "clientConnection.burst": "kube-api-burst",
    "clientConnection.qps": "kube-api-qps",
    "clientConnection.contentType": "kube-api-content-type",
    "conntrack.maxPerCore": "conntrack-max-per-core",
    "conntrack.min": "conntrack-min",
    "conntrack.tcpEstablishedTimeout": "conntrack-tcp-timeout-established",
    "conntrack.tcpCloseWaitTimeout": "conntrack-tcp-timeout-close-wait",
    "conntrack.udpStreamTimeout": "conntrack-udp-timeout-stream",
    "ipvs.tcpFinTimeout": "ipvs-tcpfin-timeout",
    "ipvs.excludeCIDRs": "ipvs-exclude-cidrs",
    "nftables.masqueradeBit": "iptables-masquerade-bit",
    "detectLocal.bridgeInterface": "pod-bridge-interface",
    "detectLocal.interfaceNamePrefix": "pod-interface-name-prefix",
    enableProfiling: "profiling",
    "iptables.localhostNodePorts": "iptables-localhost-nodeports",
    "iptables.masqueradeAll": "masquerade-all",
    "linux.masqueradeAll": "masquerade-all",
    "nftables.masqueradeAll": "masquerade-all",
    mode: "proxy-mode",
    nodePortAddresses: "nodeport-addresses",
    ...loggingFields,
  },
};
