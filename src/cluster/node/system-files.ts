// An isolated node has no node image. Its root file system is a copy-on-write view of the host's
// system directories, plus kubun's files.

import { existsSync, lstatSync, readlinkSync, renameSync, statSync, symlinkSync } from "node:fs";
import { dirname, isAbsolute, join } from "node:path";
import { isWithin } from "../../platform/is-within.ts";
import { mountOverlay, mountsUnder } from "../../platform/linux/mount.ts";
import { logger } from "../../platform/log.ts";
import { run } from "../../platform/process.ts";
import { findBun, isStandalone, launcher, sourceFile } from "../../platform/program.ts";
import { realPath } from "../../platform/real-path.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { isDeno } from "../../platform/runtime/name.ts";
import { which } from "../../platform/runtime/which.ts";
import { isRootless } from "../model/user.ts";
import { type MountTree, makeDirectory } from "./mount-tree.ts";

const systemDirs: readonly string[] = [
  ...["/usr", "/etc", "/bin", "/sbin", "/lib", "/lib32", "/lib64"],
  // NixOS keeps its programs here, and SUSE its CAs.
  ...["/nix", "/run/current-system", "/var/lib/ca-certificates"],
];

/**
 * Subdirectories of /usr in which DaemonSets install files. They are created in the overlay's upper
 * layer in advance, because a rootless overlay cannot copy up directories that root owns.
 */
const writableInUsr: readonly string[] = [
  "bin",
  "sbin",
  "lib",
  "libexec",
  "share",
  "src",
  "local/bin",
];

const KUBERNETES_DIR = "/etc/kubernetes";
const CNI_BIN_DIR = "/opt/cni/bin";

/** The files that differ between nodes. */
export const identityFiles = [
  "/etc/hostname",
  "/etc/hosts",
  "/etc/machine-id",
  "/etc/resolv.conf",
] as const;

const isDirectory = (path: string): boolean =>
  lstatSync(path, { throwIfNoEntry: false })?.isDirectory() ?? false;

function mountCopyOnWrite(tree: MountTree, path: string, layersDir: string): void {
  const layer = join(layersDir, encodeURIComponent(path.slice(1)));
  const [upper, work] = [join(layer, "upper"), join(layer, "work")];
  if (path === "/usr" && !existsSync(work))
    for (const name of writableInUsr)
      if (isDirectory(join(path, name)) && isDirectory(dirname(join(path, name))))
        makeDirectory(join(upper, name));
  try {
    mountOverlay(tree.ensureDirectory(path), [path], makeDirectory(upper), makeDirectory(work));
  } catch (err) {
    // The kernel refuses some file systems, and without root any directory that has mounts below
    // it.
    logger("kubun").warn("Failed to mount an overlay; the directory is read-only on the node", {
      path,
      err,
    });
    tree.bind({ source: path, path, readOnly: true });
  }
}

/**
 * Copies the readable files of /etc into the node, once. With an overlay, a rootless node could not
 * modify these root-owned files.
 */
async function copyEtc(tree: MountTree): Promise<void> {
  const [copy, partial] = [tree.prepareEntry("/etc"), tree.prepareEntry("/etc.partial")];
  if (lstatSync(copy, { throwIfNoEntry: false })) return;
  await removeTree(partial);
  const { stderr } = await run([
    "sh",
    "-c",
    'umask 022; LC_ALL=C exec cp -RP /etc/. "$0"',
    partial,
  ]);
  const failure = stderr
    .split("\n")
    .find((line) => line !== "" && !/Permission denied|not permitted|No such file/.test(line));
  if (failure) throw new Error(failure);
  renameSync(partial, copy);
}

/**
 * @param layersDir the directory for the overlays' upper layers
 * @param dataDir mounts under this directory are skipped: they belong to containers, and it may be
 *   inside a system directory
 */
export async function mountSystem(
  tree: MountTree,
  layersDir: string,
  dataDir: string,
): Promise<void> {
  for (const dir of systemDirs.filter((path) => existsSync(path))) {
    if (dir === "/etc" && isRootless()) await copyEtc(tree);
    else if (isDirectory(dir)) {
      // overlayfs does not cross mount points, so each submount gets its own overlay or bind mount.
      for (const path of new Set([dir, ...mountsUnder(dir).sort()])) {
        if (
          !existsSync(path) ||
          isWithin(path, dataDir) ||
          identityFiles.some((file) => file === path)
        )
          continue;
        if (statSync(path).isDirectory()) mountCopyOnWrite(tree, path, layersDir);
        else tree.bind({ source: path, path, readOnly: true });
      }
    } else if (!lstatSync(tree.prepareEntry(dir), { throwIfNoEntry: false }))
      symlinkSync(readlinkSync(dir), tree.prepareEntry(dir));
  }
  // The machine may be a node of another cluster, whose static pods and keys are not this node's.
  if (existsSync(KUBERNETES_DIR))
    tree.bind({
      source: makeDirectory(join(layersDir, "kubernetes")),
      path: KUBERNETES_DIR,
      submounts: "omit",
    });
  tree.ensureDirectory(join(KUBERNETES_DIR, "manifests"));
  // The node has a /opt/cni/bin of its own, so the machine's plugins go to another
  // directory that the runtime searches.
  const pluginDir = ["/usr/libexec/cni", "/usr/lib/cni"].find((path) => !existsSync(path));
  if (!pluginDir || !existsSync(CNI_BIN_DIR)) return;
  try {
    tree.bind({ source: CNI_BIN_DIR, path: pluginDir, readOnly: true });
  } catch (err) {
    // /usr is read-only on the node if it got no overlay.
    if ((err as NodeJS.ErrnoException).code !== "EROFS") throw err;
    logger("kubun").warn("Failed to give the node the machine's CNI plugins", { err });
  }
}

/** kubun's files, outermost first. */
export function programPaths(): string[] {
  if (isStandalone) return [process.execPath];
  // An installed package has its dependencies beside it.
  const ownRoot = isDeno ? sourceFile("..") : join(launcher(), "../..");
  const packageRoot = ownRoot.replace(/(?<=\/node_modules)\/.*/, "");
  const dependencies = [join(packageRoot, "node_modules"), process.execPath, findBun()?.path ?? ""]
    .filter((path) => existsSync(path))
    .map(realPath);
  return [packageRoot, ...new Set(dependencies.filter((path) => !isWithin(path, packageRoot)))];
}

/**
 * Returns the programs (from PATH) and CA files (from SSL_CERT_FILE and similar) that a node needs
 * and that are outside `systemDirs`.
 */
export function environmentPaths(): string[] {
  const { SSL_CERT_FILE, SSL_CERT_DIR = "", NODE_EXTRA_CA_CERTS } = process.env;
  const programs = [
    "runc",
    "crun",
    "conmon",
    "containerd",
    "containerd-shim-runc-v2",
    "ctr",
    "nft",
    "ip",
    "conntrack",
  ].map((name) => which(name));
  return [...programs, SSL_CERT_FILE, NODE_EXTRA_CA_CERTS, ...SSL_CERT_DIR.split(":")]
    .filter((path): path is string => path !== undefined && isAbsolute(path) && existsSync(path))
    .filter(
      (path) =>
        ![path, realPath(path)].every((variant) =>
          systemDirs.some((dir) => isWithin(variant, dir)),
        ),
    );
}
