// `kind get kubeconfig` and `kind export kubeconfig`

import { adminKubeconfig, readAdminAccess } from "../../../cluster/credentials/kubeconfig/admin.ts";
import { writeKubeconfig } from "../../../cluster/credentials/kubeconfig/kubeconfig.ts";
import type { KindCluster } from "../../../kind/clusters/clusters.ts";
import { USE_NODE_IMAGE } from "../../../kind/config/field-error.ts";
import { bool, UsageError } from "../../model/flags.ts";
import { existingCluster, kubeconfigFile, kubeconfigFlag, nameFlag, subcommand } from "./flags.ts";
import { log } from "./log.ts";

const internalFlag = { ...bool(false, ""), hidden: true };

function checkExternal(isInternal: boolean): void {
  if (isInternal)
    throw new UsageError(
      `--internal needs a Docker network: use the kubeconfig with --network=host, or ${USE_NODE_IMAGE}`,
    );
}

export async function exportKubeconfig(
  { name, dir, cluster }: KindCluster,
  file: string | undefined,
): Promise<void> {
  if (!file) return;
  await writeKubeconfig(file, await readAdminAccess(dir, cluster), cluster.owner);
  log(`Set kubectl context to "kind-${name}"`);
}

export const print = subcommand({
  flags: { name: nameFlag, internal: internalFlag },
  async run({ name, internal }) {
    checkExternal(internal);
    const { dir, cluster } = existingCluster(name);
    process.stdout.write(await adminKubeconfig(dir, cluster));
  },
});

export const merge = subcommand({
  flags: { name: nameFlag, kubeconfig: kubeconfigFlag, internal: internalFlag },
  async run({ name, kubeconfig, internal }) {
    checkExternal(internal);
    await exportKubeconfig(existingCluster(name), kubeconfigFile(kubeconfig));
  },
});
