// `up --dry-run`: the checks of a start, and the changes that it would make. It writes nothing.

import { stoppedIn, withCommands } from "../../../cluster/lifecycle/change-commands.ts";
import type { Decision } from "../../../cluster/lifecycle/decision.ts";
import { resolveLocalSpec } from "../../../cluster/lifecycle/launch.ts";
import type { LaunchOptions } from "../../../cluster/lifecycle/launch-options.ts";
import { checkOpenable } from "../../../cluster/lifecycle/openable.ts";
import { previewUp } from "../../../cluster/lifecycle/preview.ts";
import { gatewayRestartWarnings } from "../../../cluster/lifecycle/reconfigure.ts";
import { editSavedLists } from "../../../cluster/lifecycle/saved-lists.ts";
import { stepFor } from "../../../cluster/model/change.ts";
import { type DataDir, isRunning } from "../../../cluster/model/data-dir.ts";
import type { SpecValues } from "../../../cluster/model/spec.ts";
import { checkMayChange } from "../../../cluster/model/sudo.ts";
import { clusterTitle } from "../../../cluster/model/title.ts";
import { isSupervised } from "../../../cluster/processes/supervisor.ts";
import { RefusedChange } from "../../../cluster/spec/changes.ts";
import { editedInputs } from "../../../cluster/spec/copies.ts";
import { settingChanges } from "../../../cluster/spec/describe.ts";
import { resolveSpec } from "../../../cluster/spec/resolve.ts";
import { withFormerDefaults } from "../../../migrations/cluster/mod.ts";
import { UsageError } from "../../model/flags.ts";
import { reporter } from "./report.ts";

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

/** Prints the warnings and notes of a decision, and then throws its refusals. */
export function printDecision(decision: Decision, lines: readonly string[]): void {
  decision.warnings.forEach(reporter.warn);
  decision.throwRefusals();
  process.stdout.write(`${[...lines, ...decision.notes].join("\n")}\n`);
}

/** @throws UsageError for everything that `up` would refuse, now or after a `down` */
export async function dryRun(
  dir: DataDir,
  given: SpecValues,
  options: LaunchOptions,
): Promise<void> {
  const stored = dir.read();
  checkMayChange(stored);
  await checkOpenable(dir);
  if (stored?.working || stepFor(dir, { kind: "start", nodes: given.nodes }).action !== "proceed")
    throw new UsageError(
      `cannot tell what would change: an earlier command on ${clusterTitle(dir)} has not finished, and 'up' would finish it first`,
    );
  const lists = await editSavedLists(dir, stored, options.listEdits);
  const decision = await previewUp(dir, { ...given, ...lists }, options);
  const { spec, start } = decision;
  if (stored) decision.warnings.push(...gatewayRestartWarnings(dir, stored, start.spec));
  const before = stored ? withFormerDefaults(stored) : resolveSpec(undefined, {}, stoppedIn(dir));
  const changes = [
    ...settingChanges({ nodeName: spec.nodeName, ...before }, spec).map(({ text }) => text),
    ...(stored ? await editedInputs(stored, start.dir) : []).map((path) => `${path}: edited`),
  ];
  printDecision(decision, [
    ...headings(dir, changes.length > 0),
    ...changes.map((text) => `  ${text}`),
  ]);
  await checkCanApply(dir, start.request, options);
}
