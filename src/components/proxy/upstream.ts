// kube-proxy's flags that kubun does not implement.

import type { ConfigKind } from "../model/component-config.ts";
import { loggingFields } from "../model/process-flags.ts";
import {
  forFlags,
  ignoredBoolean,
  ignoredFlag,
  rejectedFlag,
  rejectedIfTrue,
  type UnusedFlags,
} from "../model/unused-flags.ts";
import { unusedClientFlags, unusedCommonFlags } from "../model/upstream.ts";

const NO_IPVS = "the ipvs mode is not supported";
const CONNTRACK = "the kernel's conntrack settings are left unchanged";

export const unusedProxyFlags: UnusedFlags = {
  ...unusedCommonFlags,
  ...unusedClientFlags,
  "write-config-to": rejectedFlag("kube-proxy does not write its configuration"),
  "bind-address": ignoredFlag("the node's address is taken from its Node object", "0.0.0.0", "::"),
  "bind-address-hard-fail": ignoredBoolean(
    "a port that is in use stops kube-proxy only in its own process",
    "false",
  ),
  "config-sync-period": ignoredFlag("changes arrive through watches", "15m0s"),
  ...forFlags(
    "conntrack-max-per-core conntrack-min conntrack-tcp-timeout-close-wait conntrack-tcp-timeout-established",
    ignoredFlag(CONNTRACK),
  ),
  ...forFlags("conntrack-udp-timeout conntrack-udp-timeout-stream", ignoredFlag(CONNTRACK)),
  "conntrack-tcp-be-liberal": ignoredBoolean(CONNTRACK, "false"),
  "detect-local-mode": rejectedFlag("pod traffic is detected by --cluster-cidr", "ClusterCIDR"),
  ...forFlags(
    "pod-bridge-interface pod-interface-name-prefix",
    ignoredFlag("pod traffic is detected by --cluster-cidr"),
  ),
  "healthz-port": rejectedFlag("give --healthz-bind-address", "10256"),
  "metrics-port": rejectedFlag("give --metrics-bind-address", "10249"),
  "init-only": rejectedIfTrue("it needs root for as long as it runs"),
  "iptables-masquerade-bit": ignoredFlag("packets to be masqueraded are marked with bit 14", "14"),
  "iptables-min-sync-period": ignoredFlag("use --nftables-min-sync-period"),
  "iptables-sync-period": ignoredFlag("use --nftables-sync-period"),
  ...forFlags(
    "ipvs-exclude-cidrs ipvs-min-sync-period ipvs-scheduler ipvs-sync-period ipvs-tcp-timeout ipvs-tcpfin-timeout ipvs-udp-timeout",
    ignoredFlag(NO_IPVS),
  ),
  "ipvs-strict-arp": ignoredBoolean(NO_IPVS, "false"),
  "masquerade-all": ignoredBoolean("masquerading is decided by --cluster-cidr", "false"),
  "oom-score-adj": ignoredFlag("kube-proxy takes -999 where the kernel allows it", "-999"),
};

export const proxyConfig: ConfigKind = {
  kind: "KubeProxyConfiguration",
  apiVersion: "kubeproxy.config.k8s.io/v1alpha1",
  allowDuplicates: true,
  flags: {
    "clientConnection.kubeconfig": "kubeconfig",
    "clientConnection.burst": "kube-api-burst",
    "clientConnection.qps": "kube-api-qps",
    "clientConnection.contentType": "kube-api-content-type",
    "conntrack.maxPerCore": "conntrack-max-per-core",
    "conntrack.min": "conntrack-min",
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
