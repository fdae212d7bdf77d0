// kube-proxy's flags that kubun does not implement.
import type { ConfigKind } from "../model/component-config.ts";
import { each, refuses, refusesOn, toggles, tunes, type UnusedFlags } from "../model/unused-flags.ts";
import { client, common } from "./common.ts";

const NFTABLES = "only the nftables mode is supported";
const CONNTRACK = "the kernel's conntrack settings are left unchanged";

export const unusedProxyFlags: UnusedFlags = {
  ...common,
  ...client,
  "write-config-to": refuses("kube-proxy does not write its configuration"),
  "bind-address": tunes("the node's address is taken from its Node object", "0.0.0.0", "::"),
  "bind-address-hard-fail": toggles("a port that is in use stops kube-proxy only in its own process", "false"),
  "config-sync-period": tunes("changes arrive through watches", "15m0s"),
  ...each("conntrack-max-per-core conntrack-min conntrack-tcp-timeout-close-wait conntrack-tcp-timeout-established", tunes(CONNTRACK)),
  ...each("conntrack-udp-timeout conntrack-udp-timeout-stream", tunes(CONNTRACK)),
  "conntrack-tcp-be-liberal": toggles(CONNTRACK, "false"),
  "detect-local-mode": refuses("pod traffic is detected by --cluster-cidr", "ClusterCIDR"),
  ...each("pod-bridge-interface pod-interface-name-prefix", tunes("pod traffic is detected by --cluster-cidr")),
  "healthz-port": refuses("give --healthz-bind-address", "10256"),
  "metrics-port": refuses("give --metrics-bind-address", "10249"),
  "init-only": refusesOn("it needs root for as long as it runs"),
  "iptables-masquerade-bit": tunes("packets to be masqueraded are marked with bit 14", "14"),
  "iptables-min-sync-period": tunes("use --nftables-min-sync-period"),
  "iptables-sync-period": tunes("use --nftables-sync-period"),
  ...each(
    "ipvs-exclude-cidrs ipvs-min-sync-period ipvs-scheduler ipvs-sync-period ipvs-tcp-timeout ipvs-tcpfin-timeout ipvs-udp-timeout",
    tunes(NFTABLES),
  ),
  "ipvs-strict-arp": toggles(NFTABLES, "false"),
  "masquerade-all": toggles("masquerading is decided by --cluster-cidr", "false"),
  "oom-score-adj": tunes("kube-proxy keeps the OOM score that it inherits; use the service manager"),
};

export const proxyConfig: ConfigKind = {
  kind: "KubeProxyConfiguration",
  apiVersion: "kubeproxy.config.k8s.io/v1alpha1",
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
    "logging.flushFrequency": "log-flush-frequency",
    "logging.verbosity": "v",
  },
};
