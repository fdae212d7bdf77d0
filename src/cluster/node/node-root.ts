// The root directory of an isolated node. It is mounted only in the cluster's namespaces, so that deleting the data
// directory never descends into a bind mount of the user's files. All its mounts are shared: each process that enters the
// node gets a mount namespace of its own, and sees the mounts that earlier processes made.
import { createHash } from "node:crypto";
import { existsSync, lstatSync, mkdirSync, statSync, symlinkSync } from "node:fs";
import { join, relative } from "node:path";
import type { NodePaths } from "../../kubelet/model/node-paths.ts";
import { readText } from "../../platform/files.ts";
import { detachAllUnder, detachMount, MountFlag, makeReadOnly, mount, mountsUnder } from "../../platform/linux/mount.ts";
import { createNamespaces, inNamespace, setHostname } from "../../platform/linux/netns.ts";
import { makePrivateDirectory } from "../../platform/linux/private-directory.ts";
import { realPath } from "../../platform/real-path.ts";
import { systemDirectories } from "../../platform/runtime/which.ts";
import { netnsDir } from "../../runtime/model/layout.ts";
import { hostNamespace } from "../hosts/namespaces.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { firstNodeAddress, type NodeHome, nodeHome, nodeName, rootDirOf } from "../model/node-layout.ts";
import { SpecError } from "../model/spec-error.ts";
import { machinePath } from "../rootless/machine-paths.ts";
import { type Bind, MountTree, makeDirectory } from "./mount-tree.ts";
import { kubeletPaths } from "./paths.ts";
import { embeddedPaths } from "./runtime.ts";
import { environmentPaths, type identityFiles, mountSystem, programPaths } from "./system-files.ts";

/** Holds `root`, and the pinned namespaces `ipc` and `uts`. */
const baseOf = (index: number): string => `/run/kubun-nodes/${index}`;

const netnsOf = ({ id }: ClusterFile, index: number): string =>
  index === 0 ? "/proc/self/ns/net" : `/run/netns/${hostNamespace(id, index)}`;

/** pivot_root(2) moves the old root to a mount that must not be shared. */
const OLD_ROOT = "/run/.old-root";

const enterScript = `cd "$0"
(PATH=$PATH:${systemDirectories.join(":")} exec pivot_root . .${OLD_ROOT})
cd /
mount -n --make-rprivate ${OLD_ROOT}
umount -n -l ${OLD_ROOT}
unset TMPDIR
exec "$@"`;

/** Wraps a command so that it runs on an isolated node. */
export function enterNodeCommand(cluster: ClusterFile, index: number): string[] {
  const base = baseOf(index);
  const namespaces = [`--net=${netnsOf(cluster, index)}`, `--ipc=${base}/ipc`, `--uts=${base}/uts`];
  return ["nsenter", ...namespaces, "--", "unshare", "--mount", "--propagation=unchanged", "sh", "-ec", enterScript, join(base, "root")];
}

function mountBasics(tree: MountTree, netns: string): void {
  for (const path of ["/home", "/media", "/mnt", "/opt", "/root", "/srv", "/var/lib", "/var/log"]) tree.ensureDirectory(path);
  for (const path of ["/tmp", "/var/tmp"]) tree.ensureDirectory(path, 0o1777);
  if (!lstatSync(tree.prepareEntry("/var/run"), { throwIfNoEntry: false })) symlinkSync("../run", tree.prepareEntry("/var/run"));
  tree.mountTmpfs("/run", 0o755);
  // sysfs shows the links of the network namespace that mounts it.
  inNamespace("net", netns, () =>
    mount("sysfs", tree.ensureDirectory("/sys"), "sysfs", MountFlag.NOSUID | MountFlag.NODEV | MountFlag.NOEXEC),
  );
  makeReadOnly(tree.resolve("/sys"));
  for (const path of ["/proc", "/dev", "/sys/fs/cgroup"]) tree.bind({ source: path, path });
  tree.mountTmpfs("/dev/shm", 0o1777);
}

function withSearch(resolvConf: string, domains: readonly string[] | undefined): string {
  if (domains === undefined) return resolvConf;
  return resolvConf.replace(/^(search|domain)\s.*\n/gm, "") + (domains.length > 0 ? `search ${domains.join(" ")}\n` : "");
}

/** The kubelet keeps directories such as /var/lib/kubelet in the data directory. */
const pathsOf = (home: NodeHome): NodePaths => kubeletPaths(home, netnsDir(embeddedPaths(home))).paths;

function writeNodeFiles(tree: MountTree, { nodeFiles = [] }: ClusterFile, paths: NodePaths): void {
  for (const { nodePath, content = "" } of nodeFiles) {
    const mapping = paths.mappingOf(nodePath);
    if (mapping) new MountTree(mapping.perNodePath).replaceFile(relative(mapping.wellKnownPath, nodePath), content);
    else tree.replaceFile(nodePath, content);
  }
}

function identityOf(cluster: ClusterFile, name: string, address: string): Record<(typeof identityFiles)[number], string> {
  const hosts = new Set([`${firstNodeAddress(cluster)}\t${nodeName(cluster, 0)}`, `${address}\t${name}`]);
  return {
    "/etc/hostname": `${name}\n`,
    "/etc/hosts": [...hosts, readText("/etc/hosts") ?? "127.0.0.1\tlocalhost\n"].join("\n"),
    "/etc/machine-id": `${createHash("sha256").update(`${cluster.id} ${name}`).digest("hex").slice(0, 32)}\n`,
    "/etc/resolv.conf": withSearch(readText("/etc/resolv.conf") ?? "", cluster.dnsSearch),
  };
}

/** Mounts the cluster's own files at the paths that they have on the machine, and the user's mounts. */
function mountMachineFiles(tree: MountTree, dir: DataDir, cluster: ClusterFile, home: NodeHome): void {
  const paths = pathsOf(home);
  const userBinds = (cluster.nodeMounts ?? [])
    .filter(({ node }) => node === undefined || node === nodeName(cluster, home.index))
    .flatMap(({ hostPath, nodePath, readOnly }) =>
      // A directory of the kubelet has two paths: pods get the one in the data directory, and programs on the node use the usual one.
      Array.from(new Set([paths.toPerNodePath(nodePath), nodePath]), (path): Bind => ({ source: machinePath(hostPath), path, readOnly })),
    );
  const nodeDirs = new Set([home.dir, home.runtimeDir, home.runDir]);
  const binds: Bind[] = [
    ...[...programPaths(), ...environmentPaths()].map((path) => ({ source: path, path, readOnly: true })),
    ...["/var/lib", "/var/log", "/etc"]
      .flatMap((parent) => paths.mappingsBelow(parent))
      .map(({ wellKnownPath, perNodePath }): Bind => ({ source: perNodePath, path: wellKnownPath, submounts: "omit" })),
    ...userBinds,
    ...[dir.path, cluster.runDir].filter((path) => !nodeDirs.has(path)).map((path): Bind => ({ source: path, path, submounts: "omit" })),
    // `down` stops the pods from outside of the node, and needs their mounts.
    ...[...nodeDirs].map((path): Bind => ({ source: path, path, submounts: "share" })),
  ];
  for (const bind of binds.sort((a, b) => tree.resolve(a.path).length - tree.resolve(b.path).length)) {
    try {
      tree.bind(bind);
    } catch (error) {
      if (!userBinds.includes(bind)) throw error;
      throw new SpecError(`{nodes.mounts}: failed to mount ${bind.source} at ${bind.path}: ${(error as Error).message}`);
    }
  }
}

/** Mounts the node's root directory, unless an earlier start has. Its network namespace must exist. */
export async function mountNodeRoot(dir: DataDir, cluster: ClusterFile, index: number, address: string): Promise<void> {
  const [base, home, name] = [baseOf(index), nodeHome(dir, cluster, index), nodeName(cluster, index)];
  // The UTS namespace is pinned last, so its mount means that the root is complete.
  if (mountsUnder(join(base, "uts")).length > 0) return;
  unmountNodeRoot(home);
  for (const path of [home.dir, home.runtimeDir]) makePrivateDirectory(path);
  mkdirSync(home.runDir, { recursive: true, mode: 0o711 });
  mount("tmpfs", makeDirectory(base), "tmpfs", 0, "mode=700");
  // Unbindable, so that a recursive bind mount of the machine's / does not include the nodes' root directories.
  mount(null, base, null, MountFlag.UNBINDABLE);

  const tree = new MountTree(join(base, "root"));
  tree.bind({ source: makeDirectory(realPath(rootDirOf(home))), path: "/", submounts: "omit" });
  mountBasics(tree, netnsOf(cluster, index));
  await mountSystem(tree, join(home.runtimeDir, "overlays"), dir.path);
  for (const [path, text] of Object.entries(identityOf(cluster, name, address))) tree.replaceFile(path, text);
  // Write the node files before the user's directories are mounted, so that no file on the host is overwritten.
  writeNodeFiles(tree, cluster, pathsOf(home));
  mountMachineFiles(tree, dir, cluster, home);
  tree.mountTmpfs(OLD_ROOT, 0o700);
  mount(null, tree.root, null, MountFlag.REC | MountFlag.SHARED);
  mount(null, tree.resolve(OLD_ROOT), null, MountFlag.UNBINDABLE);
  createNamespaces({ ipc: join(base, "ipc"), uts: join(base, "uts") }, () => setHostname(name));
}

/** Bind-mounts kubun's files into the node again if they were replaced or moved since its root was mounted. */
export function remountKubunFiles(index: number): void {
  const tree = new MountTree(join(baseOf(index), "root"));
  for (const path of programPaths().filter((path) => existsSync(path))) {
    const [current, mounted] = [statSync(path), statSync(tree.resolve(path), { throwIfNoEntry: false })];
    if (mounted?.dev === current.dev && mounted.ino === current.ino) continue;
    detachMount(tree.resolve(path));
    tree.bind({ source: path, path, readOnly: true });
  }
}

export function unmountNodeRoot(home: NodeHome): void {
  // A user's mount in one of the kubelet's directories has propagated to the data directory.
  for (const path of [baseOf(home.index), join(home.dir, "kubelet"), join(home.dir, "cni")]) detachAllUnder(path);
}
