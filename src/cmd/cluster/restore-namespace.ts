// `kubun restore --namespace`: puts one namespace of a backup into a running cluster.

import {
  type NamespaceOptions,
  type NamespaceResult,
  restoreNamespace,
} from "../../backup/namespace/restore.ts";
import { nameOf } from "../../backup/namespace/selection.ts";
import { RunningCluster } from "../../backup/running-cluster.ts";
import type { BackupPart } from "../../backup/state.ts";
import { isRunning } from "../../cluster/model/data-dir.ts";
import { isRoot } from "../../cluster/model/owner.ts";
import { startRemedy } from "../../cluster/model/remedy.ts";
import { checkMayChange, needsRoot } from "../../cluster/model/sudo.ts";
import { clusterTitle } from "../../cluster/model/title.ts";
import { plural } from "../../platform/plural.ts";
import { openAllNodes } from "../image/targets.ts";
import { type ClusterSelector, findCluster } from "../model/find-cluster.ts";
import { UsageError } from "../model/flags.ts";
import { runAsMappedRoot } from "../model/mapped-root.ts";

const note = (line: string): void => void process.stderr.write(`${line}\n`);

function describeUnasked({ unasked }: NamespaceResult): string[] {
  const byNamespace = Map.groupBy(unasked, ({ metadata }) => metadata.namespace);
  return Array.from(byNamespace, ([namespace, objects]) => {
    const names = [...(namespace ? ["--namespace", namespace] : []), ...objects.map(nameOf)];
    return `these are outside the namespace, so add their names to the command: ${names.join(" ")}`;
  });
}

/** @throws if the namespace is not whole */
function report(result: NamespaceResult, where: string, dryRun: boolean): void {
  const { objects, images, volumes, isListing } = result;
  const items = [
    ...objects,
    ...images.map((image) => `the image ${image}`),
    ...volumes.map((claim) => `the data of ${claim}`),
  ];
  const counts = `${plural(objects.length, "object")}, ${plural(images.length, "image")} and ${plural(volumes.length, "volume")}`;
  const title = isListing
    ? `${items.length > 0 ? "These are" : "Nothing is"} missing in`
    : `${dryRun ? "Would restore" : "Restored"} ${counts} to`;
  process.stdout.write(
    `${[`${title} ${where}, from the backup of ${result.takenAt}`, ...items].join("\n  ")}\n`,
  );
  if (result.existing > 0) note(`Left ${plural(result.existing, "existing object")} unchanged.`);
  const problems = [...result.problems, ...describeUnasked(result)];
  if (isListing && items.length > 0) {
    for (const line of problems) note(line);
    throw new UsageError(
      "nothing was restored, because the namespace exists: name the objects that you want, or pass --all",
    );
  }
  if (problems.length > 0)
    throw new Error(
      `these ${dryRun ? "would not be" : "were not"} restored; fix the causes and repeat the command:\n  ${problems.join("\n  ")}`,
    );
}

/**
 * Returns the exit code.
 * @param open its argument is aborted by a signal that arrives while the parts are read
 */
export async function restoreIntoCluster(
  open: (waits: AbortController) => Promise<AsyncIterable<BackupPart>>,
  selector: ClusterSelector,
  request: Omit<NamespaceOptions, "nodes" | "signal" | "note">,
): Promise<number> {
  const { name } = request;
  const { dir, cluster } = await findCluster(selector, { writes: true, lockMode: "shared" });
  if (cluster.worker)
    throw new UsageError("this machine is a worker node: restore on a control plane's machine");
  if (!isRunning(cluster))
    throw new UsageError(`${clusterTitle(dir)} is not running; start it with ${startRemedy(dir)}`);
  if (cluster.owner && !isRoot()) throw needsRoot("only root can write this cluster's volumes");
  checkMayChange(cluster);
  if (cluster.rootless && !isRoot()) return runAsMappedRoot(process.argv.slice(2), selector.lock!);
  using running = await RunningCluster.connect(dir, cluster);
  await using stores =
    cluster.runtime === "none" ? undefined : await openAllNodes({ "data-dir": dir.path });
  const nodes = [...(stores?.byName.values() ?? [])];
  const waits = new AbortController();
  const options = { ...request, nodes, signal: waits.signal, note };
  const result = await restoreNamespace(await open(waits), running, options);
  report(result, `the namespace ${name} of ${clusterTitle(dir)}`, request.dryRun);
  return 0;
}
