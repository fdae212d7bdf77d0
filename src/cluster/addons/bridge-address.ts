// Finds the address at which pods reach the add-ons (DNS and gateway) on a joined control plane
// machine.
import { nthAddressInCidr } from "../../api/rules/ip.ts";
import { nodes, resource } from "../../client/resources.ts";
import { podNetwork } from "../model/network-choice.ts";
import { nodeName } from "../model/node-layout.ts";
import type { ControlPlaneContext } from "./addon.ts";

/**
 * The address of the pod bridge on this machine's node. Undefined if the pod network has no bridge.
 */
export async function bridgeAddress({
  api,
  cluster,
}: ControlPlaneContext): Promise<string | undefined> {
  if (cluster.network?.name === "none" || (await podNetwork(cluster)).hasOwnIpam) return undefined;
  const podCidr = (await resource(api, nodes).get(nodeName(cluster, 0))).spec?.podCIDR;
  return podCidr ? nthAddressInCidr(podCidr, 1) : undefined;
}
