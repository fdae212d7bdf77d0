// Which pod network a cluster has. It stays with the one that it was made with:
// its pods have addresses and routes of it.

import { choice } from "../../api/options/option.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import { bridge as bridgeNetwork } from "../../network/bridge.ts";
import { tryDevice } from "../../network/host.ts";
import { none } from "../../network/none.ts";
import type { PodNetwork } from "../../network/pod-network.ts";
import { recreateRemedy } from "./remedy.ts";
import type { ClusterSpec, NetworkChoice } from "./spec.ts";

const backends = ["vxlan", "host-gw", "udp"] as const;

export type { NetworkChoice };

/** Of clusters whose file does not name one. */
const bridge: NetworkChoice = { name: "bridge" };

/** Of `up`; k3s has the second one, too. */
export const networkFlags = {
  network: choice(
    ["bridge", "flannel", "calico", "none"],
    "bridge",
    "pod network: static routes between the nodes' bridges, Flannel, Calico with BGP, or none to install a CNI plugin yourself",
  ),
  "flannel-backend": choice(backends, "vxlan", "backend that Flannel uses for traffic between nodes, with --network flannel"),
};

interface NetworkFlagValues {
  network: NetworkChoice["name"];
  "flannel-backend": (typeof backends)[number];
}

/** What the flags say on a folder that has this cluster, if any. Throws a UsageError for one that has no effect, or that the cluster can't follow. */
export function networkSettings(
  values: NetworkFlagValues,
  given: ReadonlySet<string>,
  stored: { network?: NetworkChoice } | undefined,
  dir: string,
): NetworkChoice {
  const has = stored && (stored.network ?? bridge);
  const name = given.has("network") || !has ? values.network : has.name;
  if (name !== "flannel" && given.has("flannel-backend"))
    throw new UsageError(
      has?.name === name
        ? `--flannel-backend: ${dir} holds a cluster made with --network ${name}, which has no flannel: ${recreateRemedy()}`
        : "--flannel-backend has no effect without --network flannel",
    );
  const kept = has?.name === "flannel" && !given.has("flannel-backend") ? has.backend : values["flannel-backend"];
  const wanted: NetworkChoice = name === "flannel" ? { name, backend: kept } : { name };
  if (has && flagsOf(has) !== flagsOf(wanted))
    throw new UsageError(`${flagsOf(wanted)}: ${dir} holds a cluster made with ${flagsOf(has)}, which can't change: ${recreateRemedy()}`);
  return wanted;
}

/** Throws a UsageError for encryption on a network that has none. */
export function checkWireGuard({ network = bridge, wireguard }: Pick<ClusterSpec, "network" | "wireguard">): void {
  if (wireguard && network.name !== "flannel" && network.name !== "calico")
    throw new UsageError(`--wireguard needs a cluster made with --network flannel or --network calico, not ${flagsOf(network)}`);
}

const flagsOf = (network: NetworkChoice) =>
  `--network ${network.name}${network.name === "flannel" ? ` --flannel-backend ${network.backend}` : ""}`;

/** The network of a cluster; flannel's code is loaded where it has that. */
export async function podNetwork({ network = bridge, wireguard }: Pick<ClusterSpec, "network" | "wireguard">): Promise<PodNetwork> {
  if (network.name === "bridge") return bridgeNetwork;
  if (network.name === "none") return none;
  if (network.name !== "flannel") return (await import("../../calico/pod-network.ts")).calicoNetwork;
  return (await import("../../flannel/pod-network.ts")).flannelNetwork(wireguard ? "wireguard" : network.backend);
}

/** Throws a UsageError where this machine's kernel can't do what the network needs, or the runtime connects pods another way. */
export async function checkNetwork(
  { network = bridge, wireguard }: Pick<ClusterSpec, "network" | "wireguard">,
  endpoint: string,
): Promise<void> {
  if (endpoint !== "" && network.name !== "bridge" && network.name !== "none")
    throw new UsageError(`${flagsOf(network)}: ${endpoint} connects pods as its own CNI configuration says: leave one of them out`);
  const failed = wireguard ? await tryDevice("wireguard") : undefined;
  if (failed !== undefined)
    throw new UsageError(
      `--wireguard: this machine's kernel has no WireGuard (${failed}): try 'modprobe wireguard', or use Linux 5.6 or later`,
    );
  const lacking = await (await podNetwork({ network, wireguard })).checkKernel();
  if (lacking) throw new UsageError(`${flagsOf(network)}: ${lacking}, or choose another`);
}
