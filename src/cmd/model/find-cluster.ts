// How every command finds its cluster.

import { existsSync } from "node:fs";
import { basename, dirname } from "node:path";
import { kubeconfigPaths, missingKubeconfig } from "../../client/kubeconfig.ts";
import {
  INSTALLED_CLUSTER,
  type KnownCluster,
  knownClusters,
  orphansAt,
} from "../../cluster/catalog/catalog.ts";
import {
  checkNotMissing,
  forgetReplaced,
  missingDirMessage,
} from "../../cluster/catalog/missing.ts";
import { checkNoOrphan, orphanMessage } from "../../cluster/catalog/orphan.ts";
import {
  findByContext,
  findByContextName,
  findByName,
  flagFor,
  inferCluster,
  inferClusterToStop,
  noClusterMessage,
} from "../../cluster/catalog/select.ts";
import { currentContext } from "../../cluster/credentials/kubeconfig/user-config.ts";
import { runningInstances } from "../../cluster/local/processes.ts";
import { checkNotHalfDeleted } from "../../cluster/model/change.ts";
import type { ClusterFile } from "../../cluster/model/cluster-file.ts";
import { parseClusterName } from "../../cluster/model/cluster-name.ts";
import { DataDir, isRunning } from "../../cluster/model/data-dir.ts";
import {
  hasLocalCluster,
  isLocalDirectory,
  LOCAL_DIR,
  localDirOfKubeconfig,
} from "../../cluster/model/local-cluster.ts";
import { isRealRoot } from "../../cluster/model/owner.ts";
import { setTargetCluster, startRemedy, storedCluster } from "../../cluster/model/remedy.ts";
import { type IndexEntry, namedClusterDir } from "../../cluster/model/state-dir.ts";
import { isUsersCluster } from "../../cluster/model/sudo.ts";
import { clusterTitle } from "../../cluster/model/title.ts";
import { isSamePath, realPath } from "../../platform/real-path.ts";
import { shellQuote } from "../../platform/shell-word.ts";
import type { CommandLock } from "./cluster-lock.ts";
import { type Flag, optionalText, UsageError } from "./flags.ts";
import type { LockMode } from "./lock-rule.ts";
import { dataDir } from "./shared-flags.ts";

export const clusterNameFlag = (help: string): Flag<string | undefined> => ({
  ...optionalText("NAME", help),
  parse: parseClusterName,
});

/**
 * An unnamed cluster's context name is derived from its directory, so it may have characters that a
 * cluster name may not.
 */
const CONTEXT_NAME = /^kubun-[\p{L}\p{N}._-]+$/u;

/** Lists cluster names for shell completion. A cluster without a name is listed by its ID. */
export const clusterNames = (): string[] =>
  knownClusters().flatMap(({ name, id }) => name ?? id ?? []);

/** The flags of commands that work on an existing cluster. */
export const clusterFlags = {
  name: {
    ...clusterNameFlag(
      "name, ID or context of the cluster (default: $KUBUN_CLUSTER, ./.kubun, ./.kubun-local, kubectl's current context, or the only one running)",
    ),
    parse: (text: string): string | undefined =>
      CONTEXT_NAME.test(text) ? text : parseClusterName(text),
  },
  "data-dir": optionalText("DIR", "data directory of the cluster, instead of --name"),
};

export interface ClusterSelector {
  name?: string | undefined;
  "data-dir"?: string | undefined;
  /** Without it, the cluster is only read, and no other command is waited for. */
  lock?: CommandLock | undefined;
}

export interface LocatedCluster {
  /** The data directory, which may not hold a cluster. */
  dir: DataDir;
  /** The name that the user gave. */
  name?: string;
  /** Set if the cluster still runs but its data directory is gone. */
  orphan?: ClusterFile;
  /** Set if the cluster is stopped, and its data directory is absent but may come back. */
  missing?: IndexEntry | undefined;
  /** If the cluster was inferred, the flag that would select it explicitly. */
  inferredSelector?: string;
}

/** The flags, or else KUBUN_CLUSTER, which is a name or, with a slash in it, a directory. */
function withEnvironment(selector: ClusterSelector): ClusterSelector {
  const { KUBUN_CLUSTER: text = "" } = process.env;
  if (selector.name !== undefined || selector["data-dir"] !== undefined || text === "")
    return selector;
  if (text.includes("/")) return { "data-dir": text };
  try {
    return { name: parseClusterName(text) };
  } catch (error) {
    throw new UsageError(
      `KUBUN_CLUSTER=${text}: a name ${(error as Error).message}; for a directory, write ./${text}`,
    );
  }
}

const locatedAt = ({ path, state, cluster, missing }: KnownCluster): LocatedCluster => ({
  dir: new DataDir(path),
  missing,
  ...(state === "orphaned" ? { orphan: cluster } : {}),
});

function atPath(path: string): LocatedCluster {
  const dir = new DataDir(path);
  if (existsSync(dir.file("cluster.json"))) return { dir };
  const lost =
    orphansAt(dir.path)[0] ?? knownClusters().find((c) => c.path === dir.path && c.missing);
  return lost ? locatedAt(lost) : { dir };
}

/** If both flags are given, the directory must not belong to a cluster with another name. */
function resolveChoice({ name, "data-dir": path }: ClusterSelector): LocatedCluster {
  if (name === undefined) return atPath(path ?? dataDir.fallback);
  const known = findByName(knownClusters(), name);
  if (path === undefined)
    return {
      ...(known ? locatedAt(known) : atPath(namedClusterDir(name))),
      name: known ? known.name : name,
    };
  const located = atPath(path);
  // A stopped cluster's directory may be moved, and is found again by its ID.
  if (known?.missing && located.dir.read()?.id === known.id)
    return { ...located, name: known.name };
  if (known?.missing && known.path !== located.dir.path)
    throw new UsageError(missingDirMessage(known.missing));
  if (known && known.path !== located.dir.path)
    throw new UsageError(
      `--name ${name} is the cluster in ${known.path}, not the one in --data-dir ${located.dir.path}`,
    );
  const other = located.dir.read()?.name;
  if (!known && other !== undefined && other !== name)
    throw new UsageError(
      `--data-dir ${located.dir.path} holds the cluster ${other}, not --name ${name}`,
    );
  return { ...located, name: known ? known.name : name };
}

/**
 * Records the selected cluster, so that commands suggested in messages include its --name or
 * --data-dir.
 */
function recordAsTarget(located: LocatedCluster, isImplicit: boolean): LocatedCluster {
  setTargetCluster({
    path: located.dir.path,
    name: located.orphan?.id ?? (storedCluster(located.dir) ? undefined : located.name),
    isImplicit,
  });
  return located;
}

/**
 * Returns the cluster selected by a flag or KUBUN_CLUSTER, or else ./.kubun. Unlike
 * `locateCluster`, it never infers a cluster.
 */
export function selectedCluster(selector: ClusterSelector): LocatedCluster {
  const effective = withEnvironment(selector);
  return recordAsTarget(resolveChoice(effective), effective !== selector);
}

/** Throws a UsageError for a cluster without a main process, unless the command needs none. */
function checkManaged(located: LocatedCluster, needsNoMainProcess: boolean): LocatedCluster {
  const { dir } = located;
  if (needsNoMainProcess || !storedCluster(dir)?.hasSeparateComponents) return located;
  throw new UsageError(
    `the components of ${dir.path} are started one by one, and this command needs a cluster of 'kubun up': name one with --name, or use kubectl with KUBECONFIG=${dir.file("admin.kubeconfig")}`,
  );
}

export interface LocateOptions {
  /** The command stops the cluster, so fewer clusters are inferred: see `inferClusterToStop`. */
  stops?: boolean;
  /**
   * The command deletes the cluster, so a context's name is refused: a script that passes
   * "kubun-dev" must not delete "dev".
   */
  deletes?: boolean;
  /** The command removes something, so it does not choose between two running clusters. */
  isDestructive?: boolean;
  /** The command changes the cluster, so none is inferred in place of a missing $KUBECONFIG. */
  writes?: boolean;
  /** The command also works on components that were started one by one. */
  allowsLocal?: boolean;
  /** In place of that in the command table, for the second cluster of a command. */
  lockMode?: LockMode;
}

/** Whether anything of the cluster runs. A local cluster's pods outlast its components. */
export function isActive(dir: DataDir): boolean {
  const cluster = storedCluster(dir);
  if (!cluster?.hasSeparateComponents) return isRunning(cluster);
  return runningInstances(dir).length > 0 || existsSync(cluster.runDir);
}

/** The cluster of `up` for a command that names none. */
async function inferManaged(inDirectory: LocatedCluster, stops: boolean): Promise<LocatedCluster> {
  if (inDirectory.orphan || inDirectory.missing || inDirectory.dir.read()) return inDirectory;
  const known = knownClusters();
  if (known.length === 0) return inDirectory;
  const infer = stops ? inferClusterToStop : inferCluster;
  const found = infer(known, await currentContext(), realPath(INSTALLED_CLUSTER));
  return found ? { ...locatedAt(found), inferredSelector: flagFor(found) } : inDirectory;
}

/** Chooses between that cluster and the local one of $KUBECONFIG or of the working directory. */
async function inferAny(
  inDirectory: LocatedCluster,
  { stops = false, isDestructive = stops }: LocateOptions,
): Promise<LocatedCluster> {
  const exported = localDirOfKubeconfig();
  const path = exported ?? LOCAL_DIR;
  if (!storedCluster({ path })) return inferManaged(inDirectory, stops);
  const local = { dir: new DataDir(path), inferredSelector: `--data-dir ${shellQuote(path)}` };
  const isLocalActive = hasLocalCluster(path) && isActive(local.dir);
  const other = await inferManaged(inDirectory, stops).catch((error: unknown) => {
    if (exported || (isLocalActive && !isDestructive)) return inDirectory;
    throw error;
  });
  const isOtherHere = other === inDirectory && storedCluster(other.dir) !== undefined;
  if (!other.orphan && !isActive(other.dir)) return isOtherHere && !isLocalActive ? other : local;
  if (exported && !isOtherHere) return local;
  if (!isLocalActive) return other;
  if (isDestructive)
    throw new UsageError(
      `2 clusters are running; choose one with ${local.inferredSelector} or ${other.inferredSelector ?? `--data-dir ${dataDir.fallback}`}`,
    );
  return isOtherHere || process.env.KUBECONFIG ? other : local;
}

/**
 * Call this before a command uses a cluster that is not kubectl's current one. When the
 * cluster of $KUBECONFIG is gone, another cluster of the machine must not take its place.
 */
export function checkInferredCluster({ dir, inferredSelector }: LocatedCluster): void {
  const problem = inferredSelector && missingKubeconfig();
  if (problem)
    throw new UsageError(`${problem}, or choose ${clusterTitle(dir)} with ${inferredSelector}`);
}

/** Whether the user points to it anyway: it is in the working directory, or held $KUBECONFIG. */
const isIndicated = ({ path }: DataDir): boolean =>
  [LOCAL_DIR, ...kubeconfigPaths().map(dirname)].some((other) => isSamePath(path, other));

/**
 * Finds the cluster by the flags, KUBUN_CLUSTER, the working directory, kubectl's current context,
 * the installed cluster, or the only one running.
 *
 * @throws UsageError if several clusters match
 */
export async function locateCluster(
  selector: ClusterSelector,
  options: LocateOptions = {},
): Promise<LocatedCluster> {
  const {
    stops = false,
    deletes = false,
    writes = stops && !deletes,
    allowsLocal = stops,
  } = options;
  const { name, "data-dir": path } = withEnvironment(selector);
  const chosen = selectedCluster(selector);
  if (name === undefined && path === undefined) {
    const found = checkManaged(await inferAny(chosen, options), allowsLocal);
    if (writes && !isIndicated(found.dir)) checkInferredCluster(found);
    return found === chosen ? chosen : recordAsTarget(found, true);
  }
  if (path !== undefined || chosen.orphan || chosen.missing || chosen.dir.read())
    return checkManaged(chosen, allowsLocal);
  const owner = findByContextName(knownClusters(), name!);
  if (!owner) return chosen;
  if (deletes)
    throw new UsageError(
      `${name} is a context, not a cluster's name, so nothing was deleted; to delete ${clusterTitle(owner)}, use ${flagFor(owner)}`,
    );
  return recordAsTarget(locatedAt(owner), name !== selector.name);
}

/** For a stopped cluster that the user has not named: says which running one they may have meant. */
export async function runningAlternative(
  selector: ClusterSelector,
  dir: DataDir,
): Promise<string | undefined> {
  const { name, "data-dir": path } = withEnvironment(selector);
  if (name !== undefined || path !== undefined || isActive(dir)) return undefined;
  const current = findByContext(knownClusters(), await currentContext());
  if (current?.state !== "running") return undefined;
  return `kubectl points to ${clusterTitle(current)}, which ${flagFor(current)} selects`;
}

/** Explains why the located directory has no usable cluster, and what to do. */
export function missingClusterMessage(
  { dir, name, orphan, missing }: LocatedCluster,
  deletes = false,
): string {
  if (missing) return missingDirMessage(missing);
  if (orphan) return orphanMessage(dir.path, orphan);
  const absent = name ? `no cluster named ${name}` : `no cluster in ${dir.path}`;
  if (isLocalDirectory() && dir.path !== realPath(LOCAL_DIR))
    return `${absent}: this directory has a local cluster, which --data-dir ${LOCAL_DIR} selects`;
  // The cluster may have been deleted, with the record of its name, while this command waited.
  const { path } = dir;
  const isNamed = isSamePath(path, namedClusterDir(basename(path)));
  const subject = { path, name: name ?? (isNamed ? basename(path) : undefined) };
  return noClusterMessage(absent, knownClusters(), deletes, subject);
}

/**
 * The cluster that a command works on, running or not, once it is that command's turn. Throws
 * UsageError if there is none.
 */
export async function findCluster(
  selector: ClusterSelector,
  options: LocateOptions = {},
): Promise<Pick<LocatedCluster, "dir" | "inferredSelector"> & { cluster: ClusterFile }> {
  const located = await locateCluster(selector, options);
  if (located.orphan) throw new UsageError(missingClusterMessage(located));
  const cluster = selector.lock
    ? await selector.lock.read(located.dir, { mode: options.lockMode })
    : located.dir.read();
  if (!cluster) throw new UsageError(missingClusterMessage(located));
  checkNotHalfDeleted(located.dir);
  const alternative = await runningAlternative(selector, located.dir);
  if (alternative) {
    const stopped = `${clusterTitle(located.dir)} is not running, and ${alternative}`;
    if (options.isDestructive)
      throw new UsageError(
        `${stopped}; for the stopped one, add --data-dir ${shellQuote(located.dir.path)}`,
      );
    process.stderr.write(`kubun: warning: ${stopped}\n`);
  }
  return { dir: located.dir, cluster, inferredSelector: located.inferredSelector };
}

function selectedToStart(selector: ClusterSelector): LocatedCluster {
  const requested = withEnvironment(selector);
  if (requested["data-dir"] !== undefined) {
    const missing = knownClusters().flatMap((known) => known.missing ?? []);
    forgetReplaced(missing, new DataDir(requested["data-dir"]).path, requested.name);
  }
  return checkManaged(selectedCluster(selector), false);
}

/** Where `up` creates or finds its cluster. Throws UsageError if it must not start there. */
export const clusterToStart = (selector: ClusterSelector): LocatedCluster =>
  checkMayStart(selectedToStart(selector));

/** Like `clusterToStart`, for a dry run. It forgets no cluster whose directory is gone. */
export const clusterToInspect = (selector: ClusterSelector): LocatedCluster =>
  checkMayStart(checkManaged(selectedCluster(selector), false));

/** Like `clusterToStart`, for a command that then has the directory to itself. */
export async function lockClusterToStart(selector: ClusterSelector): Promise<LocatedCluster> {
  const located = selectedToStart(selector);
  const { dir } = located;
  // No directory may be created in place of one that is only absent.
  if (!existsSync(dir.path)) checkMayStart(located);
  const hasWaited = await selector.lock!.take(dir, { creates: true });
  return hasWaited ? lockClusterToStart(selector) : checkMayStart(located);
}

function checkMayStart(located: LocatedCluster): LocatedCluster {
  const { dir, name } = located;
  checkNoOrphan(dir.path);
  checkNotMissing(dir.path);
  if (dir.read()?.worker)
    throw new UsageError(
      `${dir.path} holds a worker node of another cluster: ${startRemedy()} starts it`,
    );
  if (isRealRoot() && name && isUsersCluster(dir.read()))
    throw new UsageError(
      `the cluster ${name} was created without root: start it without sudo (${startRemedy()}), or choose another --name`,
    );
  // Nothing is left of the orphan, so hints must name the new cluster.
  return located.orphan ? recordAsTarget({ dir, name }, false) : located;
}

/**
 * `down` follows kubectl's context and takes a context's name, and `up` does neither. So this warns
 * if `up` is about to create a cluster where `down` would have found another.
 */
export async function newClusterNotice(
  selector: ClusterSelector,
  dir: DataDir,
): Promise<string | undefined> {
  const { name, "data-dir": path } = withEnvironment(selector);
  if (dir.read() || (name === undefined && path !== undefined)) return undefined;
  const others = knownClusters().filter((c) => c.path !== dir.path);
  if (name !== undefined) {
    const owner = findByContextName(others, name);
    return (
      owner &&
      `kubun: warning: creating a new cluster named ${name}; that is the context of ${clusterTitle(owner)}, which ${flagFor(owner)} selects`
    );
  }
  const current = others.length > 0 ? findByContext(others, await currentContext()) : undefined;
  if (!current) return undefined;
  const subject = { path: current.path, name: current.name };
  const state =
    current.state === "running" ? "which is running" : `which ${startRemedy(subject)} starts`;
  return `creating a new cluster in ${dir.path}; kubectl points to ${clusterTitle(subject)}, ${state}`;
}
