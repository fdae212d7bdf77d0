// The root directory of an isolated node. It is mounted only in the cluster's namespaces, so that
// deleting the data directory never descends into a bind mount of the user's files. The node's
// mount namespace is a slave of these mounts: it receives later ones, and its own stay in the node.

import { createHash } from "node:crypto";
import { existsSync, lstatSync, mkdirSync, statSync, symlinkSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { SpecError } from "../../components/model/spec-error.ts";
import type { NodePaths, PathMapping } from "../../kubelet/model/node-paths.ts";
import { readText } from "../../platform/files.ts";
import { isWithin } from "../../platform/is-within.ts";
import {
  detachAllUnder,
  detachMount,
  MountFlag,
  makeReadOnly,
  mount,
} from "../../platform/linux/mount.ts";
import { createNamespaces, inNamespace, setHostname } from "../../platform/linux/netns.ts";
import { makePrivateDirectory } from "../../platform/linux/private-directory.ts";
import { realPath } from "../../platform/real-path.ts";
import { netnsDir as containerdNetnsDir } from "../../runtime/containerd/config.ts";
import { openCacheDir } from "../../runtime/images/cache-dir.ts";
import { Registration } from "../../runtime/images/cache-holders.ts";
import { poolDirIn } from "../../runtime/images/sharing.ts";
import { netnsDir as embeddedNetnsDir } from "../../runtime/model/layout.ts";
import { imageStoreOf, layerSharing } from "../images/layer-sharing.ts";
import { hostNamespaceFile } from "../machine/hosts/namespaces.ts";
import { machinePath } from "../machine/namespaces/machine-paths.ts";
import { resolvConfOf } from "../machine/namespaces/uplink.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { distributionOf } from "../model/distribution.ts";
import { firstNodeAddress, type NodeHome, nodeName, volumesDirOf } from "../model/node-layout.ts";
import { mountsOfNode } from "../model/node-mounts.ts";
import { type Bind, MountTree, makeDirectory } from "./mount-tree.ts";
import { kubeletPaths } from "./paths.ts";
import { moveRestoredFiles } from "./restored-files.ts";
import { containerdPaths, embeddedPaths } from "./runtime.ts";
import { environmentPaths, type identityFiles, mountSystem, programPaths } from "./system-files.ts";

const baseOf = (index: number): string => `/run/kubun-nodes/${index}`;

const treeOf = (index: number): MountTree => new MountTree(join(baseOf(index), "root"));

/** Where the main process sees the root directory of a node that runs. */
export const nodeRootOf = (index: number): string => treeOf(index).root;

/** What the node's init needs to enter it. */
export interface NodeRoot {
  tree: MountTree;
  /** The files of the node's namespaces. */
  namespaces: Record<"net" | "ipc" | "uts", string>;
  /**
   * The kubelet's and the runtime's directories in the data directory, which have to appear at
   * their usual paths too.
   */
  aliases: readonly PathMapping[];
}

function mountBasics(tree: MountTree, netns: string): void {
  for (const path of [
    "/home",
    "/media",
    "/mnt",
    "/opt",
    "/proc",
    "/root",
    "/srv",
    "/var/lib",
    "/var/log",
  ])
    tree.ensureDirectory(path);
  for (const path of ["/tmp", "/var/tmp"]) tree.ensureDirectory(path, 0o1777);
  if (!lstatSync(tree.prepareEntry("/var/run"), { throwIfNoEntry: false }))
    symlinkSync("../run", tree.prepareEntry("/var/run"));
  tree.mountTmpfs("/run", 0o755);
  // sysfs shows the links of the network namespace that mounts it.
  inNamespace("net", netns, () =>
    mount(
      "sysfs",
      tree.ensureDirectory("/sys"),
      "sysfs",
      MountFlag.NOSUID | MountFlag.NODEV | MountFlag.NOEXEC,
    ),
  );
  makeReadOnly(tree.resolve("/sys"));
  tree.bind({ source: "/dev", path: "/dev" });
  tree.mountTmpfs("/dev/shm", 0o1777);
}

function withSearch(resolvConf: string, domains: readonly string[] | undefined): string {
  if (domains === undefined) return resolvConf;
  return (
    resolvConf.replace(/^(search|domain)\s.*\n/gm, "") +
    (domains.length > 0 ? `search ${domains.join(" ")}\n` : "")
  );
}

/** The kubelet keeps directories such as /var/lib/kubelet in the data directory. */
function pathsOf({ runtime }: ClusterFile, home: NodeHome): NodePaths {
  return kubeletPaths(
    home,
    runtime === "containerd"
      ? containerdNetnsDir(containerdPaths(home))
      : embeddedNetnsDir(embeddedPaths(home)),
  ).paths;
}

function writeNodeFiles(tree: MountTree, { nodeFiles = [] }: ClusterFile, paths: NodePaths): void {
  for (const { nodePath, content = "" } of nodeFiles) {
    const mapping = paths.mappingOf(nodePath);
    if (mapping)
      new MountTree(mapping.perNodePath).replaceFile(
        relative(mapping.wellKnownPath, nodePath),
        content,
      );
    else tree.replaceFile(nodePath, content);
  }
}

function identityOf(
  cluster: ClusterFile,
  name: string,
  address: string,
): Record<(typeof identityFiles)[number], string> {
  const hosts = new Set([
    `${firstNodeAddress(cluster)}\t${nodeName(cluster, 0)}`,
    `${address}\t${name}`,
  ]);
  return {
    "/etc/hostname": `${name}\n`,
    "/etc/hosts": [...hosts, readText("/etc/hosts") ?? "127.0.0.1\tlocalhost\n"].join("\n"),
    "/etc/machine-id": `${createHash("sha256").update(`${cluster.id} ${name}`).digest("hex").slice(0, 32)}\n`,
    "/etc/resolv.conf": withSearch(
      resolvConfOf(readText("/etc/resolv.conf") ?? ""),
      cluster.dnsSearch,
    ),
  };
}

/** Creates the directories from which the node's containers mount layers that others use too. */
function sharedLayerDirs(cluster: ClusterFile, home: NodeHome): string[] {
  if (cluster.runtime !== "embedded") return [];
  const pool = poolDirIn(imageStoreOf(dirname(home.runtimeDir)));
  mkdirSync(pool, { recursive: true, mode: 0o700 });
  const { dir, maxSize, tokenFile } = layerSharing(home, cluster.imageCacheSize).cache!;
  if (maxSize === 0 && !existsSync(dir)) return [realPath(pool)];
  try {
    const cache = openCacheDir(dir);
    // A cache without holders is deleted with the last cluster, and the mount would go stale.
    using _registration = new Registration(cache, tokenFile);
    // Its mount point would be created among the user's files.
    const isHidden = mountsOfNode(cluster, home.index).some(({ nodePath }) =>
      isWithin(cache, nodePath),
    );
    return [realPath(pool), ...(isHidden ? [] : [cache])];
  } catch {
    // The runtime reports why it does not use the cache.
    return [realPath(pool)];
  }
}

/**
 * Mounts the cluster's own files at the paths that they have on the machine, and the user's mounts.
 */
async function mountMachineFiles(
  tree: MountTree,
  dir: DataDir,
  cluster: ClusterFile,
  home: NodeHome,
  paths: NodePaths,
): Promise<void> {
  const userMounts = mountsOfNode(cluster, home.index);
  for (const { hostPath, isImplied } of userMounts)
    if (isImplied) makeDirectory(machinePath(hostPath));
  const userBinds = userMounts.map(
    ({ hostPath, nodePath, readOnly }): Bind => ({
      source: machinePath(hostPath),
      path: paths.toPerNodePath(nodePath),
      readOnly,
    }),
  );
  const ownDirs = new Set([dir.path, cluster.runDir, home.dir, home.runtimeDir, home.runDir]);
  // In the data directory, backups and clones find the volumes of a distribution's provisioner too.
  const { provisioners } = (await distributionOf(cluster)).nodes;
  const volumeBinds = provisioners
    .filter(({ path }) => !userMounts.some(({ nodePath }) => isWithin(path, nodePath)))
    .map(({ path }): Bind => ({ source: makeDirectory(volumesDirOf(home), 0o700), path }));
  const binds: Bind[] = [
    ...[...programPaths(), ...environmentPaths()].map((path) => ({
      source: path,
      path,
      readOnly: true,
    })),
    ...volumeBinds,
    ...userBinds,
    ...Array.from(ownDirs, (path): Bind => ({ source: path, path, submounts: "omit" })),
    ...sharedLayerDirs(cluster, home).map(
      (path): Bind => ({ source: path, path, readOnly: true, submounts: "omit" }),
    ),
  ];
  for (const bind of binds.sort(
    (a, b) => tree.resolve(a.path).length - tree.resolve(b.path).length,
  )) {
    try {
      tree.bind(bind);
    } catch (error) {
      if (!userBinds.includes(bind)) throw error;
      throw new SpecError(
        `{nodes.mounts}: failed to mount ${bind.source} at ${bind.path}: ${(error as Error).message}`,
      );
    }
  }
}

/** Returns false if the path is missing in a directory that the user has mounted read-only. */
function ensureMountPoint(tree: MountTree, path: string): boolean {
  try {
    tree.ensureDirectory(path);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EROFS") return false;
    throw error;
  }
}

/** Mounts the root directory of a node that does not run. Its network namespace must exist. */
export async function mountNodeRoot(
  dir: DataDir,
  cluster: ClusterFile,
  home: NodeHome,
  address: string,
): Promise<NodeRoot> {
  const [base, tree, name] = [
    baseOf(home.index),
    treeOf(home.index),
    nodeName(cluster, home.index),
  ];
  const namespaces = {
    net: hostNamespaceFile(cluster.id, home.index),
    ipc: join(base, "ipc"),
    uts: join(base, "uts"),
  };
  for (const path of [home.dir, home.runtimeDir]) makePrivateDirectory(path);
  await moveRestoredFiles(home);
  mkdirSync(home.runDir, { recursive: true, mode: 0o711 });
  const paths = pathsOf(cluster, home);
  mount("tmpfs", makeDirectory(base), "tmpfs", 0, "mode=700");
  // Unbindable, so that a recursive bind mount of the machine's / does not include the nodes' root
  // directories.
  mount(null, base, null, MountFlag.UNBINDABLE);

  tree.bind({
    source: makeDirectory(realPath(join(home.runtimeDir, "root"))),
    path: "/",
    submounts: "omit",
  });
  mountBasics(tree, namespaces.net);
  await mountSystem(tree, join(home.runtimeDir, "overlays"), dir.path);
  for (const [path, text] of Object.entries(identityOf(cluster, name, address)))
    tree.replaceFile(path, text);
  // Write the node files before the user's directories are mounted, so that no file on the host is
  // overwritten.
  writeNodeFiles(tree, cluster, paths);
  await mountMachineFiles(tree, dir, cluster, home, paths);
  mount(null, tree.root, null, MountFlag.REC | MountFlag.SHARED);
  createNamespaces({ ipc: namespaces.ipc, uts: namespaces.uts }, () => setHostname(name));
  // /var/run is a link to /run.
  const aliases = paths
    .mappingsBelow("/")
    .filter(
      ({ wellKnownPath: path }) => !isWithin(path, "/var/run") && ensureMountPoint(tree, path),
    );
  return { tree, namespaces, aliases };
}

/** Writes a file on a node that runs. It leaves the paths that the user has mounted alone. */
export function writeNodeFile(
  cluster: ClusterFile,
  index: number,
  path: string,
  text: string,
  mode: number,
): void {
  const tree = treeOf(index);
  const isMounted = mountsOfNode(cluster, index).some(({ nodePath }) =>
    isWithin(tree.resolve(path), tree.resolve(nodePath)),
  );
  if (!isMounted) tree.replaceFile(path, text, mode);
}

/**
 * Bind-mounts kubun's files into the node again if they were replaced or moved since its root was
 * mounted.
 */
export function remountKubunFiles(index: number): void {
  const tree = treeOf(index);
  for (const path of programPaths().filter((path) => existsSync(path))) {
    const [current, mounted] = [
      statSync(path),
      statSync(tree.resolve(path), { throwIfNoEntry: false }),
    ];
    if (mounted?.dev === current.dev && mounted.ino === current.ino) continue;
    detachMount(tree.resolve(path));
    tree.bind({ source: path, path, readOnly: true });
  }
}

export const unmountNodeRoot = (index: number): void => void detachAllUnder(baseOf(index));
