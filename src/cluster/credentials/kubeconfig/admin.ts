// A cluster's admin credentials, for whoever may have them: root, or the cluster's owner.

import { UsageError } from "../../../api/options/usage-error.ts";
import { parseKubeconfig } from "../../../client/kubeconfig.ts";
import { readTextFile } from "../../../platform/text-file.ts";
import { type ClusterFile, type RunState, roleOf } from "../../model/cluster-file.ts";
import type { DataDir } from "../../model/data-dir.ts";
import { startRemedy } from "../../model/remedy.ts";
import { clusterTitle } from "../../model/title.ts";
import { type ClusterAccess, KubeconfigDocument } from "./entries.ts";
import { addKubeconfig, adminAccess, contextName, kubeconfigText } from "./kubeconfig.ts";
import { currentContext, kubeconfigToExtend } from "./user-config.ts";

/**
 * The first kubeconfig that `up` wrote which this user can read, and the cluster's context in it.
 */
export async function readableKubeconfig(
  dir: DataDir,
  cluster: ClusterFile,
): Promise<{ file: string; context: string }> {
  if (cluster.worker)
    throw new UsageError(
      "this machine is a worker node, and has no admin credentials: run 'kubun kubeconfig' on a control plane's machine",
    );
  if (!cluster.server || !cluster.kubeconfig)
    throw new UsageError(`${clusterTitle(dir)} has no kubeconfig yet: ${startRemedy()} writes it`);
  const failures: string[] = [];
  for (const file of new Set([cluster.kubeconfig, ...(cluster.kubeconfigs ?? [])])) {
    try {
      const context = (await KubeconfigDocument.read(file, readTextFile(file))).contextOf(
        contextName(dir.path, cluster),
      );
      if (context) return { file, context };
      failures.push(`${file} has no context for it`);
    } catch (error) {
      failures.push((error as Error).message);
    }
  }
  throw new UsageError(
    `cannot read a kubeconfig of ${clusterTitle(dir)} (${failures[0]}): ${startRemedy()} writes it again`,
  );
}

/**
 * Reads the credentials from the cluster's keys or, if the owner cannot read those, from a
 * kubeconfig.
 */
export async function readAdminAccess(dir: DataDir, cluster: ClusterFile): Promise<ClusterAccess> {
  const { server } = cluster;
  try {
    if (server && !cluster.worker) return adminAccess(dir, { ...cluster, server });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "EACCES") throw error;
  }
  const { file, context } = await readableKubeconfig(dir, cluster);
  const {
    ca = "",
    cert = "",
    key = "",
  } = await parseKubeconfig(readTextFile(file), file, { context });
  return {
    name: contextName(dir.path, cluster),
    server: server!,
    caPem: ca,
    certPem: cert,
    keyPem: key,
  };
}

/** Returns a kubeconfig with only this cluster, even if `up` wrote it to a file that has others. */
export const adminKubeconfig = async (dir: DataDir, cluster: ClusterFile): Promise<string> =>
  kubeconfigText(await readAdminAccess(dir, cluster));

/**
 * Adds a named cluster to the user's own kubeconfig and makes it the current context. Returns the
 * file.
 *
 * @throws Error if that would replace the credentials of another machine's cluster, or the file
 *   can't be changed
 */
export async function addToUserKubeconfig(
  dir: DataDir,
  cluster: ClusterFile & RunState,
): Promise<string> {
  const file = kubeconfigToExtend();
  if (!file) throw new Error("KUBECONFIG names no regular file");
  await addKubeconfig(dir, cluster, file, (entries, { name }) => {
    const server = entries.serverOf(name);
    if (
      typeof server === "string" &&
      server !== cluster.server &&
      !/^https:\/\/127\.0\.0\.1:/.test(server) &&
      !cluster.kubeconfigs?.includes(file)
    )
      throw new Error(`${file} already has a cluster ${name}, at ${server}`);
  });
  return file;
}

/**
 * Whether kubectl's current context leads to this cluster. Another cluster may have had the same
 * URL.
 */
export async function isCurrentCluster(dir: DataDir, cluster: ClusterFile): Promise<boolean> {
  const context = await currentContext();
  if (!context || context.server !== cluster.server) return false;
  if (!context.ca || roleOf(cluster) === "worker") return true;
  return Buffer.from(context.ca, "base64")
    .toString()
    .includes((await readAdminAccess(dir, cluster)).caPem.trim());
}
