// The names, CIDRs and directories of a cluster's nodes.
import { existsSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { formatNetwork, nthAddressInCidr, nthSubnet, parseNetwork } from "../../api/rules/ip.ts";
import { MAX_NODE_NAME, nodeNameOf, truncateWithHash } from "../../api/rules/node-name.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { type ClusterFile, joinedAddress } from "./cluster-file.ts";
import { nodeSubnetV6 } from "./dual-stack.ts";
import { isNodeDir } from "./layout.ts";

/** The data directory. */
interface Directory {
  readonly path: string;
  /** Returns a path inside the data directory. */
  file(...parts: string[]): string;
}

/**
 * A node's name. It survives a change of the hostname, because pods refer to their node by name.
 */
export function nodeName(
  { nodeName: first = nodeNameOf(), perNode }: Pick<ClusterFile, "nodeName" | "perNode">,
  index: number,
): string {
  const suffix = index === 0 ? "" : `-${index + 1}`;
  return perNode?.[index]?.name ?? truncateWithHash(first, MAX_NODE_NAME - suffix.length) + suffix;
}

export const nodeNames = (spec: Pick<ClusterFile, "nodeName" | "perNode" | "nodes">): string[] =>
  Array.from({ length: spec.nodes ?? 1 }, (_, index) => nodeName(spec, index));

/** The n-th /24 of the pod CIDR; with IPv6, the n-th /64. */
export function podCidrOf(clusterPodCidr: string, index: number): string {
  const all = parseNetwork(clusterPodCidr);
  const bits = all.family === "IPv4" ? 24 : 64;
  if (index >= 2 ** (bits - all.prefix))
    throw new SpecError(
      `{networking.podCIDR} ${clusterPodCidr} has no /${bits} left for node ${index + 1}`,
    );
  return formatNetwork(nthSubnet(all, bits, index));
}

/** The first node's pod CIDRs. The node IPAM controller assigns all others. */
export const firstPodCidrs = ({
  podCidr,
  ipv6,
}: Pick<ClusterFile, "podCidr" | "ipv6">): string[] => [
  podCidrOf(podCidr, 0),
  ...(ipv6?.podCidr ? [nodeSubnetV6(ipv6.podCidr, 0).podCidr] : []),
];

/** The first node's address, which is the machine's address on the pod bridge. */
export const firstNodeIp = (clusterPodCidr: string): string =>
  nthAddressInCidr(podCidrOf(clusterPodCidr, 0), 1);

/** The first node's InternalIP. */
export const firstNodeAddress = (cluster: ClusterFile): string =>
  joinedAddress(cluster) ?? cluster.nodeIp ?? cluster.firstNodeIp ?? firstNodeIp(cluster.podCidr);

/** The name of kube-proxy's nftables table. */
export const proxyTable = (clusterId: string) => `kubun-proxy-${clusterId}`;

/** The name of the nftables table that leads pods to the machine's own DNS server. */
export const hostDnsTable = (clusterId: string): string => `kubun-dns-${clusterId}`;

/** The comment that tags the cluster's rules in the machine's own firewall. */
export const machineFirewallTag = (clusterId: string) => `kubun-machines-${clusterId}`;

/** The name of the nftables table that enforces network policies. */
export const policyTable = (clusterId: string) => `kubun-felix-${clusterId}`;
export const flowTable = (clusterId: string) => `kubun-flows-${clusterId}`;

/** The name of the nftables table that keeps other machines out of the cluster. */
export const guardTable = (cluster: Pick<ClusterFile, "id" | "hasSeparateComponents">): string =>
  `kubun-${cluster.hasSeparateComponents ? "local" : "guard"}-${cluster.id}`;

export const cgroupRootOf = (clusterId: string) => `/kubun-${clusterId}`;

/**
 * In the data directory: where a file system for images and containers is mounted, if the cluster
 * needs one.
 */
export const RUNTIME_FS = "runtime-fs";

export interface NodeHome {
  index: number;
  /** The directory for persistent state. */
  dir: string;
  /** Directory of images and containers; the same as `dir` in most clusters. */
  runtimeDir: string;
  /** A directory with a short path, for sockets. */
  runDir: string;
  cgroupRoot: string;
}

export function nodeHome(
  dir: Directory,
  cluster: Pick<ClusterFile, "id" | "runDir">,
  index: number,
): NodeHome {
  const root = cgroupRootOf(cluster.id);
  const name = index === 0 ? "node" : `node${index + 1}`;
  const dirs = {
    dir: dir.file(name),
    runtimeDir: existsSync(dir.file(RUNTIME_FS)) ? dir.file(RUNTIME_FS, name) : dir.file(name),
  };
  if (index === 0) return { index, ...dirs, runDir: cluster.runDir, cgroupRoot: root };
  return {
    index,
    ...dirs,
    runDir: join(cluster.runDir, `n${index + 1}`),
    cgroupRoot: `${root}/${name}`,
  };
}

/** The parent directory of a node's provisioned volumes. */
export const volumesDirOf = (home: Pick<NodeHome, "dir">): string => join(home.dir, "volumes");

/**
 * Returns the PersistentVolume of a directory in `volumesDirOf`. kind's provisioner appends the
 * PVC's namespace and name.
 */
export const volumeNameOf = (directory: string): string => directory.split("_")[0]!;

export const cniConfDirOf = (home: NodeHome): string => join(home.dir, "cni/net.d");

/**
 * Lists the nodes by scanning the data directory, so that it also finds nodes that a crash left
 * behind.
 */
export function nodeHomes(dir: Directory, cluster: Pick<ClusterFile, "id" | "runDir">): NodeHome[] {
  if (!existsSync(dir.path)) return [];
  return readdirSync(dir.path)
    .flatMap((name) => (isNodeDir(name) ? [Number(name.slice(4) || 1) - 1] : []))
    .sort((a, b) => a - b)
    .map((index) => nodeHome(dir, cluster, index));
}

/** The manifests of the add-ons' static pods, which a machine's first node runs. */
export const addonPodsDir = (runDir: string): string => join(runDir, "addon-pods");
