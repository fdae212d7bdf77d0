// The data directory of a local cluster. Its components run as two users and start in any order,
// so whichever is first creates it, and all but the node's files belong to the ordinary user.

import { constants, existsSync, lchownSync, lstatSync, mkdirSync, statSync } from "node:fs";
import { dirname, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { UsageError } from "../../api/options/usage-error.ts";
import { nodeNameOf } from "../../api/rules/node-name.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { tryLockDirectory } from "../../platform/file-lock.ts";
import { checkAccess } from "../../platform/runtime/access.ts";
import { clustersToAvoid } from "../catalog/catalog.ts";
import { checkNoOrphan } from "../catalog/orphan.ts";
import { chooseNetworks } from "../machine/choose-networks.ts";
import { cidrsUsedByClusters, cidrsUsedOnMachine } from "../machine/claims.ts";
import { checkNotHalfDeleted } from "../model/change.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { DataDir, newIdentity, rootRunDirOf } from "../model/data-dir.ts";
import { API_URL, LOCAL_DIR, storeDirOf } from "../model/local-cluster.ts";
import { commandLine, setTargetCluster } from "../model/remedy.ts";
import { specFromValues } from "../model/spec-values.ts";
import { isRoot, sudoUser } from "../model/user.ts";
import type { Instance, UserFlags } from "./parts.ts";

export interface LocalCluster {
  readonly dir: DataDir;
  readonly cluster: ClusterFile;
}

/** The component that this process runs. */
export interface LocalPart extends LocalCluster, Instance {
  readonly flags: UserFlags;
}

/** Picks up what other components have recorded meanwhile. */
export const reread = (local: LocalPart): LocalPart => ({ ...local, cluster: local.dir.read()! });

/** Changes fields of the cluster's record, and returns it. */
export async function changeCluster(
  dir: DataDir,
  change: (cluster: ClusterFile) => Partial<ClusterFile>,
): Promise<ClusterFile> {
  using _ = await lockDirectory(dir.path);
  return dir.update((before) => ({ ...before, ...change(before) }));
}

/** Waits for the other components that hold this directory's lock. */
export async function lockDirectory(path: string): Promise<Disposable> {
  for (;;) {
    const lock = tryLockDirectory(path);
    if (lock) return lock;
    await delay(10);
  }
}

/** Gives files that root has created to the owner of the data directory. */
export function giveToOwner(dir: DataDir, files: readonly string[]): void {
  if (!isRoot()) return;
  const { uid, gid } = statSync(dir.path);
  for (const file of files) lchownSync(file, uid, gid);
}

/** In a shared directory such as /tmp, another user could have prepared the keys. */
function checkOwner(path: string): void {
  const { uid } = lstatSync(path);
  const trusted = isRoot()
    ? [0, sudoUser()?.uid, statSync(dirname(path)).uid]
    : [process.getuid?.()];
  if (!trusted.includes(uid))
    throw new UsageError(
      `${path} belongs to another user: run this as that user, or in another directory`,
    );
}

function makeDirectory(path: string): void {
  try {
    // For its sockets.
    checkAccess("/tmp", constants.W_OK);
    mkdirSync(path, { recursive: true, mode: 0o700 });
  } catch (error) {
    throw new UsageError(
      `cannot create a local cluster: ${(error as Error).message}; run this in a directory of your own`,
    );
  }
  const user = sudoUser();
  if (user) lchownSync(path, user.uid, user.gid);
}

function create(dir: DataDir): void {
  if (existsSync(dir.file("node")))
    throw new UsageError(
      `${dir.path} was deleted while its pods ran: remove them with '${commandLine(["down", "--purge", "--data-dir", dir.path], true)}'`,
    );
  checkNoOrphan(dir.path);
  const used = [...cidrsUsedOnMachine(undefined), ...cidrsUsedByClusters(clustersToAvoid())];
  const { podCidr, serviceCidr } = chooseNetworks({}, used);
  const { id } = newIdentity();
  const record = {
    ...specFromValues({
      kubernetesVersion: DEFAULT_VERSION,
      podCidr,
      serviceCidr,
      nodeName: nodeNameOf(),
      // The usual prefix may hold another cluster.
      etcdPrefix: existsSync(storeDirOf(dir)) ? `/kubun-${id}` : undefined,
    }),
    id,
    runDir: rootRunDirOf(id),
    server: API_URL,
    kubeconfig: dir.file("admin.kubeconfig"),
    hasSeparateComponents: true,
  };
  dir.create(record);
}

/** Opens the cluster of the working directory, or creates it. */
export async function openLocalCluster(): Promise<LocalCluster> {
  const path = resolve(LOCAL_DIR);
  if (!existsSync(path)) makeDirectory(path);
  checkOwner(path);
  using _ = await lockDirectory(path);
  const dir = new DataDir(path);
  if (!dir.read()) create(dir);
  checkNotHalfDeleted(dir);
  const cluster = dir.read()!;
  if (!cluster.hasSeparateComponents)
    throw new UsageError(`${path} holds a cluster of 'kubun up': run this in another directory`);
  giveToOwner(dir, [dir.file("cluster.json")]);
  setTargetCluster(dir);
  return { dir, cluster };
}
