// Updates or restarts a control plane when its machine's IP address changes.
import { familyOf } from "../../api/rules/ip.ts";
import { watchAddresses } from "../../network/watcher.ts";
import { servingSpec } from "../credentials/api-server.ts";
import { publishApiNames } from "../credentials/tokens/published.ts";
import { nodeAddress } from "../machine/address.ts";
import { chooseAddress, hostOf, uplinkWithAddress } from "../machine/uplink.ts";
import { boundAddress } from "../model/bind-address.ts";
import { type ClusterFile, joinedAddress } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { requestRestart } from "../processes/restart.ts";
import { readMembership } from "./machines/membership.ts";
import { SERVERS_FILE, storedServers } from "./machines/server-list.ts";
import type { ControlPlane, ControlPlaneStartOptions } from "./start.ts";

/**
 * Returns this machine's address towards the other control plane machines, or `before` if there is
 * none.
 */
export async function memberAddress(
  dir: DataDir,
  cluster: ClusterFile,
  before: string,
): Promise<string> {
  const peer = storedServers(dir.file(SERVERS_FILE)).find((server) => hostOf(server) !== before);
  return cluster.nodeIp ?? (await chooseAddress(peer, familyOf(cluster.podCidr), before)) ?? before;
}

export interface WatchMachineAddressOptions {
  /** The machine's address when it started. */
  address: string;
  /** The addresses that the API server's certificate needs now. */
  ips(): readonly string[];
  /**
   * Resolves when the control plane has started. An etcd member waits for a quorum, which may
   * require its new address.
   */
  plane: Promise<ControlPlane>;
  syncListeners(): unknown;
}

/**
 * Watches the machine's address, and returns a function that stops watching. A change restarts the
 * process if etcd or load balancers use the address. Otherwise, as on a laptop that changes
 * networks, the API server only gets a new certificate.
 */
export function watchMachineAddress(
  { dir, cluster, renewal }: ControlPlaneStartOptions,
  { address, ips, plane, syncListeners }: WatchMachineAddressOptions,
): () => Promise<void> {
  const family = familyOf(cluster.podCidr);
  const isFixed = (boundAddress(cluster) ?? cluster.nodeIp) !== undefined;
  let certificateIps = ips().join();
  const restartIfMoved = async (): Promise<void> => {
    // The machine that created the cluster takes its address from `nodeAddress` at startup, not
    // from the route to its peers. Restart it only if the address is not fixed by a flag, no
    // interface has the address any more, and a new address is available.
    if (
      !joinedAddress(cluster) &&
      (isFixed || !nodeAddress(family) || (await uplinkWithAddress(address)))
    )
      return;
    const current = await memberAddress(dir, cluster, address);
    if (current !== address)
      requestRestart(`the machine's address has changed from ${address} to ${current}`);
  };
  return watchAddresses(async () => {
    if (readMembership(dir) || cluster.loadBalancerAddress === "node") return restartIfMoved();
    const [current, currentIps] = [nodeAddress(family), ips()];
    if (current === undefined || currentIps.join() === certificateIps) return;
    const { pki, machine, api } = await plane;
    if (!isFixed) address = current;
    machine?.setAddress(address);
    await syncListeners();
    await renewal.reissue(pki, servingSpec(cluster, currentIps));
    await publishApiNames(api, pki.readLeaf("apiserver").cert);
    certificateIps = currentIps.join();
  });
}
