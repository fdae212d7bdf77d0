// Lists a cluster's hosts and injects network faults for `kubun hosts`. Faults are stored in the
// run directory and applied to the kernel.
import { existsSync, rmSync } from "node:fs";
import { UsageError } from "../../../api/options/usage-error.ts";
import { IpRoute } from "../../../network/iproute.ts";
import { Nft } from "../../../network/nft.ts";
import { NftTable, type NftTableId } from "../../../network/table.ts";
import { lockTemporaryFile } from "../../../platform/file-lock.ts";
import { readJson, writeAtomic } from "../../../platform/files.ts";
import type { ClusterFile } from "../../model/cluster-file.ts";
import { nodeName } from "../../model/node-layout.ts";
import { hostNetwork } from "./addresses.ts";
import {
  type Faults,
  faultChains,
  faultsFile,
  hasNoFaults,
  noFaults,
  qdiscCommands,
  type Shaping,
  withoutHost,
} from "./faults.ts";
import {
  bridgeHostOf,
  bridgePortName,
  enterBridgeHostCommand,
  enterHostCommand,
  FIRST_CONTROL_PLANE_INDEX,
  namespaceHostIndexes,
  uplinkOf,
} from "./namespaces.ts";

export interface ClusterHost {
  /** 0 is the first node. */
  index: number;
  /** The name of its node or control plane. */
  name: string;
  /** Undefined if it is the only host. */
  address: string | undefined;
}

const tableOf = ({ id }: ClusterFile): NftTableId => ({
  family: "bridge",
  name: `kubun-hosts-${id}`,
});

export const readFaults = (cluster: ClusterFile): Faults =>
  readJson<Faults>(faultsFile(cluster)) ?? noFaults;

/** A cluster and its hosts. Needs root. */
export function openHosts({ cluster }: { cluster: ClusterFile }): {
  cluster: ClusterFile;
  hosts: ClusterHost[];
} {
  const namespaceIndexes = namespaceHostIndexes(cluster.id);
  const net =
    cluster.hostCidr && (namespaceIndexes.length > 0 || cluster.firstNodeIp)
      ? hostNetwork(cluster.hostCidr)
      : undefined;
  const name = (index: number) =>
    index < FIRST_CONTROL_PLANE_INDEX
      ? nodeName(cluster, index)
      : `control-plane-${index - FIRST_CONTROL_PLANE_INDEX + 1}`;
  const address = (index: number) => (index === 0 ? net?.gateway : net?.address(index));
  return {
    cluster,
    hosts: [0, ...namespaceIndexes].map((index) => ({
      index,
      name: name(index),
      address: address(index),
    })),
  };
}

/** Finds a host by name. Throws a UsageError that lists the hosts. */
export function findHost(name: string, hosts: readonly ClusterHost[]): ClusterHost {
  const found = hosts.find((h) => h.name === name);
  if (found) return found;
  throw new UsageError(
    `no host ${JSON.stringify(name)}: there are ${hosts.map((h) => h.name).join(", ")}`,
  );
}

/** Checks in a temporary network namespace that the kernel supports this shaping. */
async function checkShaping(shaping: Shaping): Promise<void> {
  const [result] = await new IpRoute(["unshare", "--net", "--"]).apply(
    "tc",
    qdiscCommands("lo", shaping),
  );
  if (result?.failed === undefined) return;
  const [flag, kind] = shaping.delay ? ["--delay", "netem"] : ["--rate", "tbf"];
  throw new UsageError(
    `${flag}: the kernel can't do this (${result.failed}): it needs the module sch_${kind}, try 'modprobe sch_${kind}'`,
  );
}

/** Applies a change of faults. Throws without changing anything if the kernel lacks support. */
export async function changeFaults(
  cluster: ClusterFile,
  change: (before: Faults) => Faults,
): Promise<void> {
  using _ = lockTemporaryFile(`${faultsFile(cluster)}.lock`);
  const before = readFaults(cluster);
  const after = change(before);
  const changed = namespaceHostIndexes(cluster.id)
    .concat(0)
    .filter((host) => JSON.stringify(before.shaped[host]) !== JSON.stringify(after.shaped[host]));
  for (const host of changed) await checkShaping(after.shaped[host] ?? {});
  const write = (faults: Faults) => writeAtomic(faultsFile(cluster), JSON.stringify(faults));
  // The file is written first, so that `down` knows about the table. An empty shaping differs from
  // every other, so the next change sets those hosts again if this one is interrupted.
  const unknown = Object.fromEntries(changed.map((host) => [host, {}]));
  write({ ...after, shaped: { ...after.shaped, ...unknown } });
  const table = new NftTable(
    tableOf(cluster),
    faultChains(after, (host) => bridgePortName(cluster.id, host), bridgeHostOf(cluster)),
  );
  const nft = new Nft(enterBridgeHostCommand(cluster));
  try {
    await nft.apply(table.script()!.text);
  } catch (cause) {
    // With a file, `down` would need the same support to clear the faults.
    if (hasNoFaults(before)) rmSync(faultsFile(cluster));
    else write(before);
    throw new Error(`the kernel can't filter between hosts: ${(cause as Error).message}`, {
      cause,
    });
  }
  for (const host of changed) {
    const ip = new IpRoute(host === 0 ? [] : enterHostCommand(cluster.id, host));
    const link = uplinkOf(cluster, host);
    await ip.apply("tc", [`qdisc del dev ${link} root`]);
    await ip.applyOrThrow("tc", qdiscCommands(link, after.shaped[host] ?? {}));
  }
  if (!hasNoFaults(after)) return write(after);
  await nft.delete(tableOf(cluster));
  rmSync(faultsFile(cluster));
}

/** Removes all injected faults. */
export async function clearFaults(cluster: ClusterFile): Promise<void> {
  if (existsSync(faultsFile(cluster))) await changeFaults(cluster, () => noFaults);
}

/** Removes a host's faults, so that the next host with this index does not inherit them. */
export async function clearHostFaults(cluster: ClusterFile, host: number): Promise<void> {
  if (existsSync(faultsFile(cluster)))
    await changeFaults(cluster, (faults) => withoutHost(faults, host));
}
