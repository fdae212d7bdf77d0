// The flags that several of kind's commands have.

import { kubeconfigToExtend } from "../../../cluster/credentials/kubeconfig/user-config.ts";
import { setTargetCluster } from "../../../cluster/model/remedy.ts";
import {
  DEFAULT_NAME,
  findKindCluster,
  type KindCluster,
} from "../../../kind/clusters/clusters.ts";
import {
  bool,
  type Command,
  type FlagTable,
  integer,
  optionalText,
  UsageError,
} from "../../model/flags.ts";
import { warnIfStopped } from "./log.ts";

export const globalFlags = {
  quiet: { ...bool(false, "print nothing on standard error"), short: "q" },
  verbosity: {
    ...integer("N", 0, "log verbosity, also of a new cluster's components"),
    short: "v",
  },
};

export const nameFlag = {
  ...optionalText("NAME", `name of the cluster (default: $KIND_CLUSTER_NAME or ${DEFAULT_NAME})`),
  short: "n",
};
export const kubeconfigFlag = optionalText(
  "FILE",
  "kubeconfig to change instead of $KUBECONFIG or ~/.kube/config",
);

export type Subcommand<F extends FlagTable = FlagTable> = Omit<Command<F>, "name" | "summary">;

/** Adds the global flags, and erases the flags' types. */
export const subcommand = <F extends FlagTable>(
  c: Omit<Subcommand<F & typeof globalFlags>, "flags"> & { flags: F },
): Subcommand => ({ ...c, flags: { ...c.flags, ...globalFlags } }) as unknown as Subcommand;

export const clusterName = (flag: string | undefined, configured?: string): string =>
  (flag ?? process.env.KIND_CLUSTER_NAME) || configured || DEFAULT_NAME;

/** Undefined if $KUBECONFIG names only a device such as /dev/null. */
export const kubeconfigFile = (flag: string | undefined): string | undefined =>
  kubeconfigToExtend(flag || undefined);

export function existingCluster(flag: string | undefined): KindCluster {
  const found = findKindCluster(clusterName(flag));
  if (!found)
    throw new UsageError(
      `no nodes found for cluster "${clusterName(flag)}"; 'kind get clusters' lists the names for --name`,
    );
  setTargetCluster(found.dir);
  warnIfStopped(found);
  return found;
}
