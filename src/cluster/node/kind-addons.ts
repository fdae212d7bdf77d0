// The components of a node that a kind cluster runs as pods.
import type { ProxyMode } from "../../api/rules/proxy-mode.ts";
import type { HttpTransport } from "../../client/http.ts";
import { ComponentGroup } from "../../platform/component-group.ts";
import { copyLog } from "../../platform/log.ts";
import type { ProxyOptions } from "../../proxy/mod.ts";
import { hostPortPlugin } from "../../runtime/cni/hostport-plugin.ts";
import { SYSTEM_IMAGE } from "../../runtime/sandbox/system-image.ts";
import {
  type BuiltInContainer,
  type ContainerComponent,
  rootOf,
  writeToLog,
} from "../built-in/container.ts";
import { BuiltInContainers } from "../built-in/containers.ts";
import { TOKEN_DIR } from "../kubeadm/addons.ts";
import type { ClusterSettings } from "../model/cluster-settings.ts";
import { cidrsOf, hasIPv6 } from "../model/dual-stack.ts";
import type { NodeCredentials } from "./credentials.ts";
import type { Host } from "./host.ts";
import { hostDnsAddress } from "./host-dns-relay.ts";
import type { KindnetPolicies } from "./kindnet-policies.ts";
import type { NodeRuntime } from "./runtime.ts";

export interface KindAddonOptions {
  credentials: NodeCredentials;
  host: Host;
  cluster: ClusterSettings;
  runtime: NodeRuntime;
  proxyOptions: ProxyOptions;
  podCidrs: readonly string[];
  /** Set if kindnet makes the pod network too. Otherwise it only enforces policies. */
  kindnetMtu: number | undefined;
  hasNftables: boolean;
  /** Called with the mode of each kube-proxy that starts. */
  onProxyModeChanged(mode: ProxyMode): void;
  policies: KindnetPolicies;
}

async function kindnetComponent(
  container: BuiltInContainer,
  options: KindAddonOptions,
): Promise<ContainerComponent> {
  const { credentials, cluster, podCidrs, kindnetMtu: mtu, policies } = options;
  const clusterPodCidrs = container.env.POD_SUBNET?.split(",") ?? cidrsOf(cluster, "podCidr");
  const network =
    mtu !== undefined &&
    new (await import("../kindnet/kindnet.ts")).Kindnet({
      transport: credentials.agent,
      nodeName: credentials.nodeName,
      podCidrs,
      clusterPodCidrs,
      mtu,
      hasNftables: options.hasNftables,
      // The embedded runtime opens host ports itself.
      hostPortPlugins: options.runtime.kind === "containerd" ? [hostPortPlugin] : [],
    });
  const group = new ComponentGroup();
  const logCopies = new DisposableStack();
  return {
    get name() {
      return (network || policies.agent)?.name ?? "felix";
    },
    notReady: () => group.notReady() ?? policies.agent?.notReady(),
    async start() {
      container.log.info("Starting", { podSubnet: clusterPodCidrs.join() });
      for (const name of ["kindnet", "felix"])
        logCopies.use(copyLog(name, (line) => writeToLog(container, line)));
      await Promise.all([network && group.start(network), policies.acquire()]);
    },
    async stop() {
      await group.stop();
      logCopies.dispose();
    },
    // As in kind, the CNI configuration and the routes stay.
    cleanUp: async () => policies.release(),
  };
}

/** Not yet started. */
export function kindAddons(options: KindAddonOptions): BuiltInContainers {
  const { credentials, host, cluster, runtime } = options;
  const anyAddress = hasIPv6(cluster) ? "::" : "0.0.0.0";
  const asServiceAccount = (container: BuiltInContainer): HttpTransport =>
    credentials.connect({ tokenFile: `${rootOf(container)}${TOKEN_DIR}/token` });
  return new BuiltInContainers({
    runtimeEndpoint: runtime.endpoint,
    runDir: host.runDir,
    provideImage: async (cri) =>
      runtime.kind === "embedded"
        ? cri.image.pullImage({ image: { image: SYSTEM_IMAGE } })
        : (await import("../../runtime/containerd/builtin-images.ts")).provideBuiltinImage(
            runtime.endpoint,
            SYSTEM_IMAGE,
          ),
    factories: {
      "kube-proxy": async (container) =>
        (await import("../built-in/kube-proxy.ts")).kubeProxyComponent(container, {
          transport: asServiceAccount(container),
          base: options.proxyOptions,
          cluster,
          clusterCidr: cidrsOf(cluster, "podCidr").join(),
          anyAddress,
          onModeChosen: options.onProxyModeChanged,
          nodeTransport: credentials.agent,
        }),
      coredns: async (container) =>
        (await import("../built-in/coredns.ts")).corednsComponent(container, {
          transport: asServiceAccount(container),
          domain: cluster.clusterDomain,
          host: anyAddress,
          relayAddress: hostDnsAddress(host),
        }),
      kindnetd: (container) => kindnetComponent(container, options),
      "local-path-provisioner": async (container) =>
        (await import("../built-in/local-path.ts")).localPathComponent(container),
    },
  });
}
