// The add-ons of a node of `kubun up` or `kubun join`, which run for as long as the node does.
import { openKubelet } from "../../components/kubelet/open.ts";
import { openProxy } from "../../components/proxy/open.ts";
import { PortClaims } from "../../network/guard/port-claims.ts";
import { type Listener, onAddress } from "../../network/model/ports.ts";
import type { Component } from "../../platform/component.ts";
import { logger } from "../../platform/log.ts";
import type { NodeSettings } from "../model/node-settings.ts";
import { hasNodeArguments, isAddonEnabled } from "../model/spec.ts";
import type { configureNode } from "../spec/node-arguments.ts";
import type { AddonComponents, NodeAddons, NodeParts } from "./addons.ts";
import type { NodeDescription } from "./context.ts";

type Overrides = Awaited<ReturnType<typeof configureNode>> | undefined;

/** Combines the cluster's and this machine's --kubelet-arg and --proxy-arg. */
async function overridesOf(settings: NodeSettings): Promise<Overrides> {
  const layers = [settings.cluster, settings];
  if (!layers.some(hasNodeArguments)) return undefined;
  const { configureNode } = await import("../spec/node-arguments.ts");
  return configureNode(layers, settings.cluster, (warning) => logger("kubelet").warn(warning));
}

function createProxy(
  { host, networking: { guard }, proxyOptions, onNodePortAddresses }: NodeParts,
  overrides: Overrides,
): Promise<Component> {
  const configured = overrides?.proxy?.(proxyOptions);
  onNodePortAddresses(configured?.nodeportAddresses);
  const { health = [], status = [] } = configured?.status ?? {};
  const chosen = [...health, ...status].filter(({ flag }) => flag !== undefined);
  const listeners = chosen.map(
    ({ host, port }): Listener => ({
      owner: "kube-proxy",
      protocol: "tcp",
      port,
      ...onAddress(host),
      access: "published",
    }),
  );
  new PortClaims(host.id).listen("proxy", listeners);
  const onInformers = guard?.watchServices.bind(guard);
  return openProxy({ ...proxyOptions, onInformers }, overrides?.proxy);
}

async function createComponents(node: NodeParts, overrides: Overrides): Promise<AddonComponents> {
  const { credentials, host, networking, kubeletOptions } = node;
  const { cluster } = node.settings;
  const felix = networking.isBuiltIn ? networking.createPolicyAgent() : undefined;
  const proxy = isAddonEnabled(cluster, "kube-proxy")
    ? await createProxy(node, overrides)
    : undefined;
  const systemPods =
    cluster.systemPods && isAddonEnabled(cluster, "system-pods")
      ? (await import("../addons/system-pods.ts")).nodeSystemPods(
          credentials,
          host,
          cluster,
          () => [...node.group.members, ...node.background.members],
        )
      : undefined;
  const serving = kubeletOptions.serving!;
  return {
    policies: felix,
    createKubelet: () =>
      openKubelet({
        ...kubeletOptions,
        onSandboxNetworkReady: felix && networking.admitWith(felix),
        componentLogs: systemPods?.logs,
        ...overrides?.kubelet.options,
        nodeLabels: kubeletOptions.nodeLabels,
        serving: {
          ...serving,
          port: overrides?.kubelet.port ?? serving.port,
          tls: { ...credentials.serving.current, clientCa: credentials.ca },
        },
      }),
    beforeKubelet: [],
    withKubelet: [proxy, felix].filter((component) => component !== undefined),
    afterKubelet: systemPods ? [systemPods.publisher] : [],
    ofPods: () => [],
  };
}

export async function defaultAddons({ settings }: NodeDescription): Promise<NodeAddons> {
  const overrides = await overridesOf(settings);
  return {
    proxyMode: overrides?.proxyMode,
    hasProxy: isAddonEnabled(settings.cluster, "kube-proxy"),
    labels: overrides?.kubelet.options.nodeLabels,
    create: (node) => createComponents(node, overrides),
  };
}
