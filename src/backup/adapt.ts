// Adapts the cluster.json of a backup to the machine on which it is restored.

import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { isAbsolute } from "node:path";
import { UsageError } from "../api/options/usage-error.ts";
import { familyOf, formatNetwork, overlaps, parseNetwork } from "../api/rules/ip.ts";
import { LOCAL_PROVISIONER } from "../api/rules/local-volumes.ts";
import { knownClusters } from "../cluster/catalog/catalog.ts";
import { scheduledS3Error } from "../cluster/health/backups.ts";
import { isOwnAddress } from "../cluster/machine/address.ts";
import { checkNetworks, chooseNetworks } from "../cluster/machine/choose-networks.ts";
import { cidrsUsedByClusters, cidrsUsedOnMachine } from "../cluster/machine/claims.ts";
import { hostCidrOf } from "../cluster/machine/hosts/addresses.ts";
import { type ClusterAllocation, localClusterAllocations } from "../cluster/machine/neighbours.ts";
import { boundAddress } from "../cluster/model/bind-address.ts";
import { checkClusterCidrs } from "../cluster/model/cidr.ts";
import { type ClusterFile, isRoutedOnMachine } from "../cluster/model/cluster-file.ts";
import { newIdentity } from "../cluster/model/data-dir.ts";
import { distributionOf } from "../cluster/model/distribution.ts";
import { checkIPv6, isIPv6Only, parseCidrPair } from "../cluster/model/dual-stack.ts";
import { podCidrOf } from "../cluster/model/node-layout.ts";
import { pickSpec } from "../cluster/model/spec-values.ts";
import { checkSupported } from "../cluster/model/upgrade.ts";
import { isRootless } from "../cluster/model/user.ts";
import { FORMAT, newerFormatMessage } from "../migrations/format.ts";

export type ClusterCidrs = Pick<ClusterFile, "podCidr" | "serviceCidr" | "ipv6">;

const cidrKeys = ["podCidr", "serviceCidr"] as const;

/**
 * Returns a new record with the original's settings and none of its run state. The node keeps its
 * name, because pods and volumes refer to it.
 */
export function clusterFileForCopy(
  original: ClusterFile,
  name: string | undefined,
  note: (line: string) => void,
): ClusterFile {
  if (original.format > FORMAT)
    throw new UsageError(newerFormatMessage("the backup", original.format));
  checkSupported(original, "the backup");
  const { etcd, ...spec } = pickSpec(original);
  // The copy's files belong to the user who restores them.
  const rootless = isRootless() ? {} : undefined;
  let copy: ClusterFile = {
    ...newIdentity(),
    // The copy's first start migrates its files and objects.
    format: original.format,
    ...spec,
    name,
    createdAt: original.createdAt,
    restoredFrom: original.id,
    ignoredEdits: original.ignoredEdits,
    hostCidr: original.hostCidr,
    rootless,
  };
  if (etcd) {
    note(
      `The objects are now in the built-in etcd; the one at ${etcd.servers.join(",")} is not used.`,
    );
    // Keep the prefix, because an encrypted value is authenticated with its etcd key.
    if (etcd.prefix !== "/registry") copy.storePrefix = etcd.prefix;
  }
  if (copy.nodeIp !== undefined && !isOwnAddress(copy.nodeIp)) {
    note(
      `This machine does not have the address ${copy.nodeIp}, so the node uses that of the default route.`,
    );
    copy = { ...copy, nodeIp: undefined };
  }
  if (copy.manifests !== undefined && !(isAbsolute(copy.manifests) && existsSync(copy.manifests))) {
    note(
      `The directory ${copy.manifests} of --manifests is not here, so it is no longer applied; its objects were restored.`,
    );
    copy = { ...copy, manifests: undefined };
  }
  const s3Error = scheduledS3Error(copy);
  if (s3Error) note(`Scheduled backups will fail until you fix this: ${s3Error}.`);
  const bound = boundAddress(copy);
  if (bound !== undefined && !isOwnAddress(bound)) {
    note(
      `This machine does not have the address ${bound}, so the API server listens locally; start it with --bind-address to change that.`,
    );
    copy = { ...copy, bindAddress: "local" };
  }
  return copy;
}

/** Moves an IPv6 CIDR into a random unique local /48 (RFC 4193), keeping its prefix length. */
function randomUlaCidr(cidr: string): string {
  const network = parseNetwork(cidr);
  const global = BigInt(`0xfd${randomBytes(5).toString("hex")}`);
  return formatNetwork({ ...network, base: (global << 80n) | (network.base & ((1n << 80n) - 1n)) });
}

/** Returns the cluster's CIDRs, replacing those that are now in use on this machine. */
function nonConflictingCidrs(
  cluster: ClusterFile,
  fromFlags: Partial<Record<(typeof cidrKeys)[number], string>>,
  reserved: readonly ClusterAllocation[],
): ClusterCidrs {
  const usedCidrs = [...cidrsUsedOnMachine(undefined), ...cidrsUsedByClusters(reserved)];
  const nodePodCidrs = Array.from({ length: cluster.nodes ?? 1 }, (_, i) =>
    podCidrOf(cluster.podCidr, i),
  );
  const preferred = {
    podCidr: fromFlags.podCidr ?? cluster.podCidr,
    serviceCidr: fromFlags.serviceCidr ?? cluster.serviceCidr,
  };
  let primary = preferred;
  try {
    checkNetworks(preferred, fromFlags.podCidr ? [] : nodePodCidrs, usedCidrs);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    const isKept = (kind: (typeof cidrKeys)[number]) =>
      fromFlags[kind] ||
      !usedCidrs.some(({ cidr }) => overlaps(cidr, parseNetwork(preferred[kind])));
    const keptKinds = cidrKeys.filter(isKept);
    // A CIDR that the user chose may overlap another cluster's, because the user may stop the other
    // cluster before starting the copy.
    const others = usedCidrs.filter(
      ({ cidr }) => !keptKinds.some((kind) => overlaps(cidr, parseNetwork(preferred[kind]))),
    );
    const { podCidr, serviceCidr } = chooseNetworks(
      Object.fromEntries(keptKinds.map((kind) => [kind, preferred[kind]])),
      others,
      familyOf(preferred.podCidr),
    );
    primary = { podCidr, serviceCidr };
  }
  if (!cluster.ipv6) return primary;
  const used = [...localClusterAllocations(), ...reserved].flatMap((other) =>
    cidrKeys.flatMap((kind) => (other.ipv6 ?? other)[kind] ?? []),
  );
  const replaceIfUsed = (cidr = "") =>
    used.some((other) => overlaps(parseNetwork(other), parseNetwork(cidr)))
      ? randomUlaCidr(cidr)
      : cidr;
  return {
    ...primary,
    ipv6: {
      podCidr: replaceIfUsed(cluster.ipv6.podCidr),
      serviceCidr: replaceIfUsed(cluster.ipv6.serviceCidr),
    },
  };
}

/**
 * @param flags the values of --pod-cidr and --service-cidr
 * @param reserved clusters whose networks are avoided even if they are stopped
 * @throws UsageError if the CIDRs are invalid or do not match the backup's IP families
 */
export function cidrsForCopy(
  cluster: ClusterFile,
  flags: { podCidr?: string | undefined; serviceCidr?: string | undefined },
  reserved: readonly ClusterAllocation[] = [],
): ClusterCidrs {
  const [pods, services] = cidrKeys.map((kind) =>
    flags[kind] ? parseCidrPair(flags[kind]) : undefined,
  );
  const families = [pods, services].map((pair) => pair && familyOf(pair.primary));
  if (isIPv6Only(cluster) && families.includes("IPv4"))
    throw new UsageError("the backup is of an IPv6-only cluster: give only IPv6 CIDRs");
  if (!isIPv6Only(cluster) && families.includes("IPv6"))
    throw new UsageError("the backup is of a cluster with IPv4: give an IPv4 CIDR first");
  if ((pods?.ipv6 || services?.ipv6) && !cluster.ipv6)
    throw new UsageError("the backup is of a cluster without IPv6: give only IPv4 CIDRs");
  const fromFlags = { podCidr: pods?.primary, serviceCidr: services?.primary };
  const preferred = {
    podCidr: fromFlags.podCidr ?? cluster.podCidr,
    serviceCidr: fromFlags.serviceCidr ?? cluster.serviceCidr,
    ipv6: cluster.ipv6,
  };
  const networks = isRoutedOnMachine(cluster)
    ? nonConflictingCidrs(cluster, fromFlags, reserved)
    : preferred;
  checkClusterCidrs(networks.podCidr, networks.serviceCidr);
  if (!networks.ipv6) return networks;
  const ipv6 = {
    podCidr: pods?.ipv6 ?? networks.ipv6.podCidr,
    serviceCidr: services?.ipv6 ?? networks.ipv6.serviceCidr,
  };
  checkIPv6(ipv6, []);
  return { ...networks, ipv6 };
}

/**
 * The network of the nodes' hosts, which policies name to admit node ports. It stays
 * unless the machine or another cluster has it, also one that is stopped.
 */
export function hostCidrForCopy(cluster: ClusterFile): string | undefined {
  if (cluster.hostCidr === undefined) return undefined;
  const ofClusters = knownClusters().flatMap(({ cluster: other }) =>
    other?.hostCidr
      ? { cidr: parseNetwork(other.hostCidr), link: "", description: "", cluster: other.id }
      : [],
  );
  const onMachine = cluster.isolateNodes ? [] : cidrsUsedOnMachine(undefined);
  return hostCidrOf(cluster, [...onMachine, ...ofClusters]);
}

/** The provisioners whose volumes each cluster has in its own data directory. */
export async function ownProvisioners(cluster: ClusterFile): Promise<string[]> {
  const added = cluster.isolateNodes ? (await distributionOf(cluster)).nodes.provisioners : [];
  return [LOCAL_PROVISIONER, ...added.map(({ name }) => name)];
}
