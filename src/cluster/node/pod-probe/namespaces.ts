// Network namespaces that are attached to a node's bridge as a pod's is, but have no process and no
// API object. They end with this process at the latest.
import { closeSync } from "node:fs";
import type * as core from "../../../api/gen/core/v1.ts";
import { type CniCall, NETWORK_NAME } from "../../../network/cni.ts";
import { IpRoute } from "../../../network/iproute.ts";
import { openNetworkNamespace } from "../../../platform/linux/netns.ts";
import { addressesAndLinks } from "../../../runtime/cni/attachments.ts";
import { inProcessBridgePlugin } from "../../../runtime/cni/bridge/plugin.ts";
import { loadConfig } from "../../../runtime/cni/config.ts";

export interface PodNamespace {
  netns: string;
  address: string;
  /** The second address of a dual-stack pod. */
  addressV6?: string | undefined;
}

/** Tells the policy agent a pod's addresses. It drops the packets of unknown ones. */
export type Admit = (pod: core.Pod, addresses: readonly string[]) => Promise<void> | undefined;

/** No namespace can have this name, so no NetworkPolicy selects the probe. */
const NAMESPACE = "kubun.probe";

/**
 * Returns undefined for any other network than kubun's bridge, because other plugins need a Pod or
 * write API objects.
 */
export async function attachNamespace(
  name: string,
  cniConfDir: string,
  admit: Admit,
  cleanup: AsyncDisposableStack,
): Promise<PodNamespace | undefined> {
  const network = loadConfig(cniConfDir);
  const config = { ...network.plugins[0]!, name: network.name };
  const plugin = network.name === NETWORK_NAME && inProcessBridgePlugin(config, "allocateLast");
  if (!plugin) return undefined;
  const netns = `/proc/self/fd/${cleanup.adopt(openNetworkNamespace(), closeSync)}`;
  const call: CniCall = {
    command: "ADD",
    containerId: `probe-${name}`,
    netns,
    ifName: "eth0",
    args: {},
    config,
  };
  const prevResult = await plugin(call);
  const { addresses, links } = addressesAndLinks(prevResult);
  const pod: core.Pod = { metadata: { namespace: NAMESPACE, name }, spec: { containers: [] } };
  cleanup.defer(async () => {
    await Promise.all([new IpRoute().apply("ip", [`link del ${links.at(-1)}`]), admit(pod, [])]);
    await plugin({ ...call, command: "DEL", netns: "", config: { ...config, prevResult } });
  });
  await admit(pod, addresses);
  return { netns, address: addresses[0]!, addressV6: addresses[1] };
}
