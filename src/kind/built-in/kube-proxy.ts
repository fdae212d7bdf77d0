// Runs kubun's proxy in place of the container of kubeadm's kube-proxy DaemonSet.
import type { ProxyMode } from "../../api/rules/proxy-mode.ts";
import { UnenforcedPolicies } from "../../calico/felix/unenforced.ts";
import type { HttpTransport } from "../../client/http.ts";
import type { ApiTransport } from "../../client/transport.ts";
import { expandConfig } from "../../components/model/arguments.ts";
import type { FeatureSpec } from "../../components/model/features.ts";
import { mapPaths } from "../../components/model/paths.ts";
import { configureProxy, proxyFlags } from "../../components/proxy/flags.ts";
import { openProxy } from "../../components/proxy/open.ts";
import { setLoggerVerbosity } from "../../platform/log.ts";
import type { ProxyOptions } from "../../proxy/mod.ts";
import { Arguments, parseCommandLine } from "../kubeadm/command-line.ts";
import { type BuiltInContainer, type ContainerComponent, fileIn } from "./container.ts";

export interface KubeProxyOptions {
  /** The API, as the pod's ServiceAccount. */
  transport: HttpTransport;
  /** What the node's network needs. */
  base: ProxyOptions;
  cluster: FeatureSpec;
  /** The cluster's pod CIDRs. */
  clusterCidr: string;
  /** The wildcard address of the node's IP families. */
  anyAddress: string;
  /** The API, with the permissions of the node's agent. */
  nodeTransport: ApiTransport;
  onModeChosen(mode: ProxyMode): void;
}

export async function kubeProxyComponent(
  container: BuiltInContainer,
  {
    transport,
    base,
    cluster,
    clusterCidr,
    anyAddress,
    nodeTransport,
    onModeChosen,
  }: KubeProxyOptions,
): Promise<ContainerComponent> {
  const { log } = container;
  const warn = (warning: string): void => log.warn(warning);
  const flags = parseCommandLine(container.words);
  const located = mapPaths(proxyFlags, flags, (path) => fileIn(container, path));
  const args = new Arguments(await expandConfig(proxyFlags, located, undefined, warn));
  setLoggerVerbosity("kube-proxy", args.takeInteger("v"));
  args.take("kubeconfig");
  // kind sets this for the iptables mode.
  args.drop((argument) => argument === "iptables-min-sync-period=1s");
  const nodeName = args.take("hostname-override") ?? base.nodeName;
  const cidrs = args.take("cluster-cidr") ?? clusterCidr;
  // The mode is logged at the start.
  const configure = await configureProxy(args.rest, cluster, warn, () => {});
  const configuredMode = args.take("proxy-mode") ?? "iptables";
  const status = {
    health: [{ host: anyAddress, port: 10256 }],
    status: base.status?.status ?? [],
  };
  const podCidrs = cidrs === clusterCidr ? base.podCidrs : cidrs.split(",");
  const options = { transport, nodeName, podCidrs, status, log };
  // For iptables, ipvs and nftables, the node's own mode applies.
  const mode = configuredMode === "userspace" ? configuredMode : base.mode;
  const proxy = await openProxy({ ...base, ...options, mode }, configure);
  // After an edit of the ConfigMap, Felix still runs, but cannot see the clients of Services.
  const warnings =
    proxy.mode === base.mode ? undefined : new UnenforcedPolicies(nodeTransport, base.nodeName);
  return {
    name: proxy.name,
    notReady: () => proxy.notReady(),
    async start() {
      log.info(`Using ${proxy.mode} Proxier`, { configuredMode });
      onModeChosen(proxy.mode);
      await Promise.all([proxy.start(), warnings?.start()]);
    },
    // As upstream, its rules stay.
    async stop() {
      await Promise.all([proxy.stop(), warnings?.stop()]).finally(() => transport.close());
    },
  };
}
