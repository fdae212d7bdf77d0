// What a cluster's IP family rules out. A core.
import { UsageError } from "../../api/options/usage-error.ts";
import { familyOf } from "../../api/rules/ip.ts";
import type { ClusterFile } from "./cluster-file.ts";
import { isIPv6Only } from "./dual-stack.ts";
import { recreateRemedy } from "./remedy.ts";
import type { UpOptions } from "./up-options.ts";

type Options = Pick<UpOptions, "podCidr" | "controlPlanes" | "controlPlaneOnly" | "simulatedNodes" | "settings">;

/**
 * @param ipv6Only the value of --ipv6-only, if it was given
 * @throws UsageError
 */
export function checkFamily(
  options: Options,
  stored: Pick<ClusterFile, "podCidr"> | undefined,
  ipv6Only: boolean | undefined,
  isRoot: boolean,
): void {
  const cluster = stored ?? options;
  if (ipv6Only !== undefined && ipv6Only !== isIPv6Only(cluster))
    throw new UsageError(
      `--ipv6-only=${ipv6Only}: the cluster's pod CIDR is ${cluster.podCidr}${stored ? `, which can't change: ${recreateRemedy()}` : ""}`,
    );
  const [nodeIp, family] = [options.settings?.nodeIp, familyOf(cluster.podCidr)];
  if (nodeIp && familyOf(nodeIp) !== family)
    throw new UsageError(`--node-ip ${nodeIp}: the nodes of this cluster need an ${family} address`);
  if (!isIPv6Only(cluster)) return;
  const unsupported = [
    options.controlPlanes > 1 && "--control-planes",
    options.simulatedNodes > 0 && "--simulated-nodes",
    !isRoot && !options.controlPlaneOnly && "rootless nodes",
  ].find(Boolean);
  if (unsupported) throw new UsageError(`an IPv6-only cluster does not support ${unsupported}: use IPv4 or dual stack`);
}
