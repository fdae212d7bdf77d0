// Decides whether `up` restarts the components of a running cluster.
import { commandLineOf, ifReadable } from "../../platform/process-table.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { distributionOf } from "../model/distribution.ts";
import { remedy } from "../model/remedy.ts";
import type { ResolvedSpec, SpecValues } from "../model/spec.ts";
import { clusterTitle } from "../model/title.ts";
import { isRoot } from "../model/user.ts";
import { processesOf } from "../processes/process-group.ts";
import { changedKeys, nameOfSetting, RefusedChange } from "../spec/changes.ts";
import { inputsToReread } from "../spec/copies.ts";
import type { LaunchOptions } from "./launch-options.ts";

/** The -v of a detached main process. */
export function runningVerbosity({ pid }: ClusterFile): number | undefined {
  const args = pid === undefined ? undefined : ifReadable(() => commandLineOf(pid));
  const flag = args?.findLast((arg) => arg.startsWith("--v="));
  return flag ? Number(flag.slice("--v=".length)) : undefined;
}

/** Throws for a change that a restart of the components would not make. */
function checkTakesEffect(
  dir: DataDir,
  stored: ClusterFile,
  desired: ResolvedSpec,
  { owner }: LaunchOptions,
): void {
  const stopFirst = (problem: string): RefusedChange =>
    new RefusedChange(`${problem}: run ${remedy("down")} first`, "stop");
  if (owner && owner.uid !== (stored.owner?.uid ?? 0))
    throw stopFirst(`--owner: ${clusterTitle(dir)} runs for another user`);
  // The whole cluster would move into namespaces, from which a failed start cannot go back.
  if (!isRoot() && stored.runtime === "none" && desired.runtime !== "none")
    throw stopFirst(`{nodes.count}: ${clusterTitle(dir)} runs without a node`);
}

/** Names the flags and files by which the request differs from what runs. */
export async function pendingChanges(
  dir: DataDir,
  stored: ClusterFile,
  desired: ResolvedSpec,
  request: SpecValues,
  options: LaunchOptions,
): Promise<string[]> {
  checkTakesEffect(dir, stored, desired, options);
  await (await distributionOf(stored)).settings.checkChange(dir, stored, desired);
  const { verbosity } = options;
  // Resolving also fills in the node's name, if the record lacks it.
  const keys = changedKeys({ nodeName: desired.nodeName, ...stored }, desired);
  return [
    ...keys.map(nameOfSetting),
    ...(await inputsToReread(request, dir, stored.ignoredEdits)),
    ...(verbosity !== undefined && verbosity !== (runningVerbosity(stored) ?? 0) ? ["-v"] : []),
  ];
}

/** Warns if a running gateway must listen elsewhere. */
export function gatewayRestartWarnings(
  dir: DataDir,
  stored: ClusterFile,
  desired: ResolvedSpec,
): string[] {
  const flags = changedKeys(stored, desired)
    .filter((key) => ["ingressAddress", "ingressHttpPort", "ingressHttpsPort"].includes(key))
    .map(nameOfSetting);
  return flags.length > 0 && processesOf(dir, "addon gateway").length > 0
    ? [
        `a change of ${flags.join(", ")} restarts the gateway, which closes the open connections of Ingresses and Gateways`,
      ]
    : [];
}

export function describeRestart(stored: ClusterFile, changes: readonly string[]): string {
  const what = `to apply ${changes.join(", ")}`;
  return stored.runtime === "none"
    ? `restarting the control plane ${what}`
    : `restarting the control plane, kubelets and add-ons ${what}; pods keep running`;
}
