// `kind delete cluster` and `kind delete clusters`

import { readAdminAccess } from "../../../cluster/credentials/kubeconfig/admin.ts";
import { removeFromKubeconfig } from "../../../cluster/credentials/kubeconfig/kubeconfig.ts";
import { userKubeconfigs } from "../../../cluster/credentials/kubeconfig/user-config.ts";
import { findKindCluster, kindClusters, nodeNames } from "../../../kind/clusters/clusters.ts";
import { deleteCluster, waitForCreation } from "../../../kind/clusters/lifecycle.ts";
import { bool, UsageError } from "../../model/flags.ts";
import { clusterName, kubeconfigFlag, nameFlag, subcommand } from "./flags.ts";
import { log } from "./log.ts";

/** Formats a list as Go's %q does: ["a" "b"]. */
const quoted = (names: readonly string[]): string =>
  `[${names.map((name) => `"${name}"`).join(" ")}]`;

export async function deleteIfExists(name: string, kubeconfig: string | undefined): Promise<void> {
  await waitForCreation(name);
  const found = findKindCluster(name);
  if (!found) return;
  // A cluster that never started has no credentials, and is in no kubeconfig.
  const access = await readAdminAccess(found.dir, found.cluster).catch(() => undefined);
  try {
    await deleteCluster(found, log);
  } catch (cause) {
    throw new Error(`failed to delete cluster "${name}": ${(cause as Error).message}`, { cause });
  }
  log(`Deleted nodes: ${quoted(nodeNames(found))}`);
  // The cluster has no record of the files that `export kubeconfig` wrote.
  if (access)
    for (const file of userKubeconfigs(kubeconfig || undefined))
      await removeFromKubeconfig(file, access);
}

export const cluster = subcommand({
  flags: { name: nameFlag, kubeconfig: kubeconfigFlag },
  async run({ name, kubeconfig }) {
    log(`Deleting cluster "${clusterName(name)}" ...`);
    await deleteIfExists(clusterName(name), kubeconfig);
  },
});

export const clusters = subcommand({
  usage: "NAME...",
  maxArguments: Number.POSITIVE_INFINITY,
  flags: {
    all: { ...bool(false, "delete all clusters that 'kind get clusters' lists"), short: "A" },
    kubeconfig: kubeconfigFlag,
  },
  async run({ all, kubeconfig }, names) {
    if (!all && names.length === 0) throw new UsageError("no cluster names provided");
    if (all) await waitForCreation();
    const deleted: string[] = [];
    // kind reports a failure, goes on, and exits with 0.
    for (const name of all ? kindClusters().map((each) => each.name) : names)
      await deleteIfExists(name, kubeconfig).then(
        () => deleted.push(name),
        (error: Error) => log(error.message),
      );
    log(`Deleted clusters: ${quoted(deleted)}`);
  },
});
