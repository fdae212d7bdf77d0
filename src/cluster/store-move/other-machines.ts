// Before a move, the other control plane machines must have stopped writing to the old store. They
// join again afterwards, as after a recovery.

import { UsageError } from "../../api/options/usage-error.ts";
import { readText } from "../../platform/files.ts";
import { withTimeout } from "../../platform/time/wait.ts";
import { storedPeers } from "../control-plane/machines/admin.ts";
import { fetchGeneration } from "../control-plane/machines/fence.ts";
import { controlPlaneAddress } from "../control-plane/machines/own-address.ts";
import { StoreMember } from "../control-plane/machines/store-member.ts";
import { retryWithLogging } from "../control-plane/store-growth.ts";
import { Renewal } from "../credentials/renewal.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { storeQuotaBytes } from "../model/etcd-settings.ts";
import { nodeName } from "../model/node-layout.ts";

/** Milliseconds. */
const QUORUM_TIMEOUT = 60_000;

/** Nothing else keeps them from writing to an external etcd. */
export async function checkOthersAreStopped(dir: DataDir): Promise<void> {
  const ca = readText(dir.file("pki/ca.crt")) ?? "";
  const probes = Object.entries(storedPeers(dir)).map(([name, server]) =>
    fetchGeneration(server, ca).then(
      () => [name],
      () => [],
    ),
  );
  const running = (await Promise.all(probes)).flat();
  if (running.length > 0)
    throw new UsageError(
      `other control plane machines still write to the external etcd: first stop ${running.join(", ")}, with 'kubun down' there or by stopping the service`,
    );
}

/** Makes this machine the only member of the built-in etcd. It then has every acknowledged write. */
export async function removeOtherMembers(dir: DataDir, cluster: ClusterFile): Promise<void> {
  const renewal = new Renewal();
  const address = controlPlaneAddress(cluster);
  const local = new StoreMember({
    dir,
    name: nodeName(cluster, 0),
    address,
    renewal,
    quotaBackendBytes: storeQuotaBytes(cluster),
  });
  const noQuorum = () =>
    new UsageError(
      "etcd has no quorum, so nothing was moved: start the other control plane machines",
    );
  try {
    await withTimeout(local.start(), QUORUM_TIMEOUT, noQuorum);
    const { member } = local.store;
    // Those that are down go first, because the quorum needs the rest.
    const ids = (await member.members())
      .sort((a, b) => Number(!a.problem) - Number(!b.problem))
      .map(({ id }) => BigInt(`0x${id}`));
    for (const id of ids.filter((other) => other !== member.identity.memberId))
      await retryWithLogging(`to remove the member ${id.toString(16)}`, undefined, async () => {
        if (member.state.membership.get(id))
          await member.changeMembership({ kind: "remove", id, peerUrls: [] });
      });
  } finally {
    await local.stop();
    await renewal.stop();
  }
}
