// The dry runs of `up`, `join` and `install`: they print the plan of the start, and write nothing.

import { renderTable } from "../../../cluster/doctor/rules.ts";
import { gatherFacts } from "../../../cluster/facts/gather.ts";
import { checkOpenable } from "../../../cluster/facts/openable.ts";
import type { LaunchOptions } from "../../../cluster/lifecycle/launch-options.ts";
import { editSavedLists } from "../../../cluster/lifecycle/saved-lists.ts";
import { stepFor } from "../../../cluster/model/change.ts";
import type { DataDir } from "../../../cluster/model/data-dir.ts";
import { type Finding, isError, visible } from "../../../cluster/model/finding.ts";
import type { SpecValues } from "../../../cluster/model/spec.ts";
import { checkMayChange } from "../../../cluster/model/sudo.ts";
import { clusterTitle } from "../../../cluster/model/title.ts";
import type { StartRequest } from "../../../cluster/plan/facts.ts";
import { START } from "../../../cluster/plan/findings.ts";
import { type Action, type Plan, planStart } from "../../../cluster/plan/plan.ts";
import { SpecError } from "../../../components/model/spec-error.ts";
import { UsageError } from "../../model/flags.ts";
import { reporter } from "./report.ts";
import { renderWithFlagNames } from "./request.ts";
import { specFileOf } from "./spec-document.ts";

/** The plan of a start, with every probe that could tell more about it. */
export const lookAhead = async (dir: DataDir, request: StartRequest): Promise<Plan> =>
  planStart(await gatherFacts(dir, request, { looksAhead: true }));

export const withFlagNames = (finding: Finding): Finding => ({
  ...finding,
  message: renderWithFlagNames(new SpecError(finding.message)),
});

function describe(action: Action): string {
  switch (action.kind) {
    case "install-packages":
      return `install ${action.packages.join(", ")}`;
    case "enter-namespaces":
      return "continue in the cluster's namespaces";
    case "reserve":
      return "reserve the networks and the port";
    case "enroll":
      return "get certificates with the token";
    case "switch-server":
      return `switch to ${action.server}`;
    case "prepare-node":
      return "prepare the machine for pods";
    case "save-way-back":
      return `save ${action.file}`;
    case "start":
      return "start";
    case "replace":
      return "restart, and leave the pods running";
    case "keep":
      return "leave it running";
  }
}

export interface DryRunOutput {
  dir: DataDir;
  format: "text" | "json";
  /** The first lines of the text. */
  headings: readonly string[];
}

/** @throws SpecError with all of the plan's errors */
export async function printPlan(
  plan: Plan,
  { dir, format, headings }: DryRunOutput,
): Promise<void> {
  const findings = visible(plan.findings).filter(({ severity }) => severity !== "ok");
  const errors = findings.filter(isError);
  if (format === "json") {
    const spec = plan.spec && (await specFileOf(plan.spec, dir.path));
    const shown = {
      ready: errors.length === 0,
      ...plan,
      spec,
      findings: findings.map(withFlagNames),
    };
    process.stdout.write(`${JSON.stringify(shown, null, 2)}\n`);
  } else {
    for (const each of findings.filter(({ severity }) => severity === "warning"))
      reporter.warn(each.subject === START ? each.message : renderTable([each]).trimEnd());
    const changes = plan.changes.map((text) => `  ${text}`);
    // The changes show what is reset.
    const notes = findings.filter(
      ({ severity, code }) => severity === "note" && code !== "SettingReset",
    );
    const steps = `The steps: ${plan.actions.map(describe).join("; ")}.`;
    const lines = [...headings, ...changes, ...notes.map(({ message }) => message), steps];
    if (errors.length === 0) process.stdout.write(`${lines.join("\n")}\n`);
  }
  if (errors.length > 0) throw new SpecError(errors.map(({ message }) => message).join("\n"));
}

/** @throws UsageError for everything that `up` would refuse, now or after a `down` */
export async function dryRun(
  dir: DataDir,
  given: SpecValues,
  { listEdits, ...options }: LaunchOptions,
  format: DryRunOutput["format"],
): Promise<void> {
  const stored = dir.read();
  checkMayChange(stored);
  await checkOpenable(dir);
  if (stored?.working || stepFor(dir, { kind: "start", nodes: given.nodes }).action !== "proceed")
    throw new UsageError(
      `cannot tell what would change: an earlier command on ${clusterTitle(dir)} has not finished, and 'up' would finish it first`,
    );
  const say = format === "json" ? reporter.warn : undefined;
  const settings = { ...given, ...(await editSavedLists(dir, stored, listEdits, say)) };
  const plan = await lookAhead(dir, { ...options, role: "cluster", settings });
  const hasChanges = plan.changes.length > 0;
  const headings = stored
    ? [
        `This kubun can open ${clusterTitle(dir)}.`,
        hasChanges ? "It would change:" : "No setting would change.",
      ]
    : [`This would create a cluster in ${dir.path}${hasChanges ? ", with:" : "."}`];
  await printPlan(plan, { dir, format, headings });
}
