// Chooses the files of an isolated node that a copy needs: those that workloads mount as a hostPath.
// They are in the data directory, so they are deleted with the cluster.
import { lstatSync } from "node:fs";
import { join } from "node:path";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { mountsOfNode } from "../cluster/model/node-mounts.ts";
import { tryReadDir } from "../cluster/model/state-dir.ts";
import { isWithin } from "../platform/is-within.ts";
import { LOCAL_PATH_ROOT } from "../provisioner/volume-types.ts";
import { resolveInside } from "../runtime/images/layer.ts";

/** By path in the node, whether a pod may write there. */
export type HostPaths = ReadonlyMap<string, boolean>;

/** These hold logs, or the state of the kernel and of the node's components, which a start renews. */
const ownedByNode: readonly string[] = [
  ...["/dev", "/proc", "/run", "/sys", "/var/run", "/var/log", "/kind"],
  ...["/etc/cni/net.d", "/etc/kubernetes", "/opt/cni/bin", "/usr/libexec/kubernetes"],
  ...["/var/lib/containerd", "/var/lib/etcd", "/var/lib/kubelet", LOCAL_PATH_ROOT],
];

/** In the node's root, these are only mount points and links. */
const systemDirs: readonly string[] = ["/bin", "/lib", "/lib32", "/lib64", "/sbin", "/usr"];

/** Paths are relative to the node's directory. */
export interface NodeFiles {
  /** By path in the node, where its data is. */
  places: Map<string, string>;
  /** Whether a path has such data. */
  isData(path: string): boolean;
  /** Whether it has such data, or leads to it. */
  includes(path: string): boolean;
}

/** The directory that has the node's changes at a path, if that is below one of the machine's. */
function overlayPlace(nodeDir: string, path: string): string | undefined {
  const layer = tryReadDir(join(nodeDir, "overlays"))
    .map((name) => ({ name, mountPoint: `/${decodeURIComponent(name)}` }))
    .sort((a, b) => a.mountPoint.length - b.mountPoint.length)
    .findLast(({ mountPoint }) => isWithin(path, mountPoint));
  return layer && join("overlays", layer.name, "upper", path.slice(layer.mountPoint.length));
}

function exists(path: string): boolean {
  try {
    return lstatSync(path) !== undefined;
  } catch {
    // A workload may name any path, also one that is too long or leads through a file.
    return false;
  }
}

/** @param nodeDir has the node's root directory and overlays */
export function selectNodeFiles(
  nodeDir: string,
  cluster: ClusterFile,
  index: number,
  hostPaths: HostPaths,
): NodeFiles {
  const root = join(nodeDir, "root");
  const notSaved = [...ownedByNode, ...mountsOfNode(cluster, index).map((each) => each.nodePath)];
  const places = new Map<string, string>();
  const whole: string[] = [];
  const links: string[] = [];
  for (const [path, isWritable] of hostPaths) {
    const real = (exists(root) && resolveInside(root, path).slice(root.length)) || "/";
    if (notSaved.some((dir) => isWithin(path, dir) || isWithin(real, dir))) continue;
    const inOverlay = overlayPlace(nodeDir, real);
    // An agent that reads the whole node, or the machine's programs and CAs, has no data there.
    if (!isWritable && (inOverlay || real === "/" || isWithin(real, "/etc"))) continue;
    const place = inOverlay ?? join("root", real).replace(/\/$/, "");
    if (!exists(join(nodeDir, place))) continue;
    places.set(path, place);
    // A rootless node copies the machine's /etc only if it has none.
    whole.push(isWithin(place, "root/etc") ? "root/etc" : place);
    if (!inOverlay) links.push(join("root", path));
  }
  const skipped = [
    ...[...notSaved, ...systemDirs].map((path) => join("root", path)),
    ...notSaved.flatMap((path) => overlayPlace(nodeDir, path) ?? []),
    ...(cluster.rootless ? [] : ["root/etc"]),
  ];
  const [data, omitted, ways] = [whole, skipped, [...whole, ...links]].map((paths) =>
    paths.map((path) => Buffer.from(path).toString("latin1")),
  );
  const isData = (path: string): boolean =>
    data!.some((dir) => isWithin(path, dir)) && !omitted!.some((dir) => isWithin(path, dir));
  return {
    places,
    isData,
    includes: (path) => isData(path) || ways!.some((way) => isWithin(way, path)),
  };
}
