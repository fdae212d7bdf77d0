// Selects a cluster's pod network. It is fixed at creation, because pod addresses and routes depend
// on it.

import { SpecError } from "../../components/model/spec-error.ts";
import { bridge as bridgeNetwork } from "../../network/bridge.ts";
import { probeLinkType } from "../../network/host.ts";
import { none } from "../../network/none.ts";
import type { PodNetwork } from "../../network/pod-network.ts";
import type { ClusterSpec, NetworkChoice } from "./spec.ts";

/** The default if cluster.json names none. */
const bridge: NetworkChoice = { name: "bridge" };

/** Loads flannel or Calico only if the cluster uses it. */
export async function podNetwork({
  network = bridge,
  wireguard,
}: Pick<ClusterSpec, "network" | "wireguard">): Promise<PodNetwork> {
  if (network.name === "bridge") return bridgeNetwork;
  if (network.name === "none") return none;
  if (network.name !== "flannel")
    return (await import("../../components/calico/pod-network.ts")).calicoNetwork;
  return (await import("../../components/flannel/pod-network.ts")).flannelNetwork(
    wireguard ? "wireguard" : network.backend,
  );
}

/** Throws a UsageError where this machine's kernel can't do what the network needs. */
export async function checkNetwork({
  network = bridge,
  wireguard,
}: Pick<ClusterSpec, "network" | "wireguard">): Promise<void> {
  const wireguardError = wireguard ? await probeLinkType("wireguard") : undefined;
  if (wireguardError !== undefined)
    throw new SpecError(
      `{networking.wireguard}: this machine's kernel has no WireGuard (${wireguardError}): try 'modprobe wireguard', or use Linux 5.6 or later`,
    );
  const kernelProblem = await (await podNetwork({ network, wireguard })).checkKernel();
  if (kernelProblem)
    throw new SpecError(
      `{networking.network} ${network.name}${network.name === "flannel" ? ` {networking.flannelBackend} ${network.backend}` : ""}: ${kernelProblem}, or choose another`,
    );
}
