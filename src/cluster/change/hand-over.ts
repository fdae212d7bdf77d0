// The part of a change that the new main process does, so that it does not depend on the command.

import { mkdirSync } from "node:fs";
import { writeAtomic } from "../../platform/files.ts";
import { findingProblems } from "../health/report.ts";
import { type Verdict, waitUntilHealthy } from "../health/wait.ts";
import { type Change, changingProcessFile, handOverDir } from "../model/change.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { type DataDir, ownProcess } from "../model/data-dir.ts";
import type { Problem } from "../model/problems.ts";
import { fetchHealth } from "../processes/status-socket.ts";
import { terminateMainProcess } from "../processes/supervisor.ts";
import { rejectEdits } from "../spec/copies.ts";

/** Stops the earlier main process. Other commands wait from now on. The caller holds the start lock. */
export async function takeOver(dir: DataDir, { earlier, edited }: Change): Promise<void> {
  // If this process is killed before the trial, the next start must not apply them without the flags.
  rejectEdits(dir, edited);
  mkdirSync(handOverDir(earlier), { recursive: true, mode: 0o700 });
  writeAtomic(changingProcessFile(earlier), JSON.stringify(ownProcess()), 0o600);
  await terminateMainProcess(dir, earlier);
}

/** Other errors can be a user's plan, such as a DNS server or a manifest's CRD that is installed next. */
export const hasBrokenComponent = ({ isIncomplete, errors }: Verdict): boolean =>
  isIncomplete ||
  errors.some(({ code, subject }) => code === "ComponentUnhealthy" && subject !== "manifests");

/** Milliseconds after which an unhealthy component counts against a new setting. */
const RECOVERY_TIMEOUT = 15_000;

/** The errors for which a change is undone. */
export async function failuresAfterChange(cluster: ClusterFile): Promise<Problem[]> {
  const verdict = await waitUntilHealthy(cluster, RECOVERY_TIMEOUT);
  return hasBrokenComponent(verdict) ? verdict.errors : [];
}

export const preventsPods = ({ code }: Problem): boolean => code === "NodeCannotStartPods";

/** Why the nodes of this machine can start no pod. */
export async function podStartFailures(cluster: ClusterFile): Promise<Problem[]> {
  const { components } = await fetchHealth(cluster);
  return findingProblems(components).filter(preventsPods);
}
