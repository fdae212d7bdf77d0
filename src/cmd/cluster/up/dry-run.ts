// `up --dry-run`: the checks of a start, and the changes that it would make. It writes nothing.

import { resolve } from "node:path";
import { unreadableManifests } from "../../../cluster/addons/manifests.ts";
import { checkKubeconfig } from "../../../cluster/credentials/kubeconfig/kubeconfig.ts";
import { stoppedIn, withCommands } from "../../../cluster/lifecycle/change-commands.ts";
import { checkPlatform } from "../../../cluster/lifecycle/checks.ts";
import { chooseEdits } from "../../../cluster/lifecycle/edits.ts";
import { resolveLocalSpec } from "../../../cluster/lifecycle/launch.ts";
import type { LaunchOptions } from "../../../cluster/lifecycle/launch-options.ts";
import { checkOpenable } from "../../../cluster/lifecycle/openable.ts";
import { gatewayRestartWarnings } from "../../../cluster/lifecycle/reconfigure.ts";
import { editSavedLists } from "../../../cluster/lifecycle/saved-lists.ts";
import { checkStart } from "../../../cluster/lifecycle/service/checks.ts";
import { type Reporter, withStoredPaths } from "../../../cluster/lifecycle/up.ts";
import { stepFor } from "../../../cluster/model/change.ts";
import { type DataDir, isRunning } from "../../../cluster/model/data-dir.ts";
import { type ClusterSpec, isAddonEnabled, type SpecValues } from "../../../cluster/model/spec.ts";
import { checkMayChange } from "../../../cluster/model/sudo.ts";
import { clusterTitle } from "../../../cluster/model/title.ts";
import { isSupervised } from "../../../cluster/processes/supervisor.ts";
import { RefusedChange, unreadChangeWarnings } from "../../../cluster/spec/changes.ts";
import { editedInputs } from "../../../cluster/spec/copies.ts";
import { settingChanges } from "../../../cluster/spec/describe.ts";
import { pathsOf } from "../../../cluster/spec/files.ts";
import { resolveSpec } from "../../../cluster/spec/resolve.ts";
import { withFormerDefaults } from "../../../migrations/cluster/mod.ts";
import { UsageError } from "../../model/flags.ts";

function headings(dir: DataDir, hasChanges: boolean): string[] {
  if (!dir.read())
    return [`This would create a cluster in ${dir.path}${hasChanges ? ", with:" : "."}`];
  return [
    `This kubun can open ${clusterTitle(dir)}.`,
    hasChanges ? "It would change:" : "No setting would change.",
  ];
}

/** Throws the refusal of a change that a cluster cannot take while it runs. */
async function checkCanApply(
  dir: DataDir,
  request: SpecValues,
  options: LaunchOptions,
): Promise<void> {
  const stored = dir.read();
  const state = isRunning(stored) ? (isSupervised(stored) ? "detached" : "running") : undefined;
  try {
    resolveLocalSpec(dir, stored, request, state);
  } catch (error) {
    throw error instanceof RefusedChange ? await withCommands(error, dir, request, options) : error;
  }
}

/** `up` starts the cluster all the same, and then fails. */
async function checkManifests(dir: DataDir, spec: ClusterSpec): Promise<void> {
  if (!spec.manifests || !isAddonEnabled(spec, "manifests")) return;
  const problems = await unreadableManifests(resolve(dir.path, spec.manifests));
  if (problems.length > 0)
    throw new UsageError(`'up' would fail to apply the manifests:\n  ${problems.join("\n  ")}`);
}

/** @throws UsageError for what `up` would refuse. Whether pods can run is left to `doctor` */
export async function dryRun(
  dir: DataDir,
  given: SpecValues,
  options: LaunchOptions,
  report: Reporter,
): Promise<void> {
  const stored = dir.read();
  checkMayChange(stored);
  await checkOpenable(dir);
  if (stored?.working || stepFor(dir, { kind: "start", nodes: given.nodes }).action !== "proceed")
    throw new UsageError(
      `cannot tell what would change: an earlier command on ${clusterTitle(dir)} has not finished, and 'up' would finish it first`,
    );
  const lists = await editSavedLists(dir, stored, options.listEdits);
  const request = await withStoredPaths({ ...given, ...lists }, dir);
  const desired = resolveSpec(stored, request, stoppedIn(dir));
  const named = await pathsOf(request, "input");
  const chosen = stored ? (await chooseEdits(dir, stored, named)).dir : dir;
  checkPlatform(desired, options.owner);
  if (options.kubeconfig) await checkKubeconfig(options.kubeconfig);
  const { spec, warnings, notes } = await checkStart(chosen, desired, request);
  if (stored?.server) warnings.push(...unreadChangeWarnings(stored, desired));
  if (stored) warnings.push(...gatewayRestartWarnings(dir, stored, desired));
  warnings.forEach(report.warn);
  await checkManifests(dir, spec);

  const before = stored ? withFormerDefaults(stored) : resolveSpec(undefined, {}, stoppedIn(dir));
  const changes = [
    ...settingChanges({ nodeName: spec.nodeName, ...before }, spec).map(({ text }) => text),
    ...(stored ? await editedInputs(stored, chosen) : []).map((path) => `${path}: edited`),
  ];
  const lines = [
    ...headings(dir, changes.length > 0),
    ...changes.map((text) => `  ${text}`),
    ...notes,
  ];
  process.stdout.write(`${lines.join("\n")}\n`);
  await checkCanApply(dir, request, options);
}
