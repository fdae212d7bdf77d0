// The components of a node that a kind cluster runs as pods.

import type { HttpTransport } from "../../client/http.ts";
import { nodeUplink } from "../../cluster/machine/uplink.ts";
import { cidrsOf, hasIPv6 } from "../../cluster/model/dual-stack.ts";
import { policyTable } from "../../cluster/model/node-layout.ts";
import type { AddonComponents, NodeAddons, NodeParts } from "../../cluster/node/addons.ts";
import type { NodeDescription } from "../../cluster/node/context.ts";
import { hostDnsAddress } from "../../cluster/node/host-dns-relay.ts";
import { programPaths } from "../../cluster/node/system-files.ts";
import { ComponentGroup } from "../../platform/component-group.ts";
import { copyLog } from "../../platform/log.ts";
import { hostPortPlugin } from "../../runtime/cni/hostport-plugin.ts";
import { SYSTEM_IMAGE } from "../../runtime/sandbox/system-image.ts";
import {
  type BuiltInContainer,
  type ContainerComponent,
  rootOf,
  writeToLog,
} from "../built-in/container.ts";
import { BuiltInContainers } from "../built-in/containers.ts";
import { ignoredFieldWarnings, withIgnoredFields } from "../built-in/ignored-fields.ts";
import { withoutPlaceholders } from "../built-in/placeholder.ts";
import { KINDNET_LINKS } from "../kindnet/core.ts";
import { TOKEN_DIR } from "../kubeadm/addons.ts";
import { isInNodeImage, offersKindnet } from "../kubeadm/node.ts";
import { KindnetPolicies } from "./kindnet-policies.ts";
import { KubeletFiles } from "./kubelet-files.ts";

interface KindAddonOptions extends NodeParts {
  /** Set if kindnet makes the pod network too. Otherwise it only enforces policies. */
  kindnetMtu: number | undefined;
  policies: KindnetPolicies;
}

async function kindnetComponent(
  container: BuiltInContainer,
  options: KindAddonOptions,
): Promise<ContainerComponent> {
  const { credentials, kindnetMtu: mtu, policies } = options;
  const { cluster } = options.settings;
  const { podCidrs, datapath } = options.networking;
  const clusterPodCidrs = container.env.POD_SUBNET?.split(",") ?? cidrsOf(cluster, "podCidr");
  const network =
    mtu !== undefined &&
    new (await import("../kindnet/kindnet.ts")).Kindnet({
      transport: credentials.agent,
      nodeName: credentials.nodeName,
      podCidrs,
      clusterPodCidrs,
      mtu,
      hasNftables: datapath.hasNftables,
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
function builtInContainers(options: KindAddonOptions): BuiltInContainers {
  const { credentials, host, runtime } = options;
  const { cluster } = options.settings;
  const anyAddress = hasIPv6(cluster) ? "::" : "0.0.0.0";
  const asServiceAccount = (container: BuiltInContainer): HttpTransport =>
    credentials.connect({ tokenFile: `${rootOf(container)}${TOKEN_DIR}/token` });
  return new BuiltInContainers({
    runtimeEndpoint: runtime.endpoint,
    runDir: host.runDir,
    programPaths: host.hasOwnRoot ? programPaths() : [],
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
        (await import("../built-in/local-path.ts")).localPathComponent(
          container,
          asServiceAccount(container),
          credentials.nodeName,
        ),
    },
  });
}

async function createComponents(
  node: NodeParts,
  kindnetMtu: number | undefined,
): Promise<AddonComponents> {
  const { credentials, host, settings, networking } = node;
  // On kind's default network, policies are enforced on behalf of kindnet.
  const expectsKindnet = !settings.cluster.network;
  const felix =
    networking.isBuiltIn && !expectsKindnet ? networking.createPolicyAgent() : undefined;
  const kindnetPolicies = await node.background.start(
    new KindnetPolicies({
      transport: credentials.agent,
      nodeName: credentials.nodeName,
      tableName: policyTable(host.id),
      expectsKindnet,
      createAgent: networking.createPolicyAgent,
    }),
  );
  const policies = felix ?? kindnetPolicies;
  const containers = builtInContainers({ ...node, kindnetMtu, policies: kindnetPolicies });
  const mayEnforce = networking.isBuiltIn || kindnetMtu !== undefined;
  const files = new KubeletFiles({
    credentials,
    settings,
    hasOwnRoot: host.hasOwnRoot,
    base: {
      ...node.kubeletOptions,
      onSandboxNetworkReady: mayEnforce ? networking.admitWith(policies) : undefined,
      adaptPod: (pod) => containers.adaptPod(withIgnoredFields(pod)),
      podWarnings: (pod) => [
        ...(node.kubeletOptions.podWarnings?.(pod) ?? []),
        ...ignoredFieldWarnings(pod),
      ],
      adaptStatus: withoutPlaceholders,
      whenWorking: (id) => containers.whenWorking(id),
      onPodObserved: (pod) => containers.observe(pod),
    },
  });
  await files.write();
  return {
    policies,
    createKubelet: () => files.createKubelet(),
    hasUserFiles: files.existedBefore,
    beforeKubelet: [containers],
    withKubelet: felix ? [felix] : [],
    afterKubelet: [],
    ofPods: () => containers.components,
  };
}

/** The components' flags are in the cluster's files and objects. */
export async function kindAddons({ host, settings }: NodeDescription): Promise<NodeAddons> {
  const uplink = offersKindnet(settings.cluster) ? await nodeUplink(host.address) : undefined;
  const hasOwnRoot = host.hasOwnRoot || isInNodeImage(host.dataDir);
  return {
    hasOwnRoot,
    addonNetwork: uplink && { podLinks: KINDNET_LINKS, addressV6: uplink.addressV6 },
    create: (node) => createComponents({ ...node, host: { ...host, hasOwnRoot } }, uplink?.mtu),
  };
}
