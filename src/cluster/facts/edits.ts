// Which edits of a cluster's files an `up` tries, and what becomes of them if it is refused.

import { existsSync } from "node:fs";
import { checkKeyChange } from "../change/transaction.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { type DataDir, isRunning } from "../model/data-dir.ts";
import { withFlagRules } from "../model/distribution.ts";
import { service } from "../model/service-start.ts";
import { userEncryptionConfig } from "../model/spec.ts";
import type { Edits, StartRequest } from "../plan/facts.ts";
import { statusSocketPath } from "../processes/status-socket.ts";
import { isRestarting } from "../processes/supervisor.ts";
import { checkArguments } from "../spec/check.ts";
import {
  editedInputs,
  editsToIgnore,
  inputsToReread,
  type Occasion,
  rejectEdits,
} from "../spec/copies.ts";
import { pathsOf } from "../spec/files.ts";
import { checkKubelets } from "./kubelet-settings.ts";

export const hasEnded = (cluster: ClusterFile): boolean =>
  cluster.pid !== undefined && !isRunning(cluster);

function occasionOf(stored: ClusterFile): Occasion {
  if (service.start?.rejection !== undefined) return "fallback";
  if (stored.restoredFrom && stored.server === undefined) return "restore";
  const hasCrashed = hasEnded(stored) && existsSync(statusSocketPath(stored.runDir));
  return hasCrashed || isRestarting(stored) ? "crash" : "request";
}

export async function gatherEdits(
  dir: DataDir,
  stored: ClusterFile | undefined,
  { settings, handOver }: StartRequest,
): Promise<Edits> {
  if (!stored) return { ignored: undefined, requested: [], others: [], toReread: [] };
  const occasion = occasionOf(stored);
  // A service tries all edits at each start, because an earlier failure may have had another cause.
  const triesAll = (service.start ?? handOver) && stored.server;
  const paths = [
    ...(await pathsOf(settings, "input")),
    ...(triesAll ? await pathsOf(stored, "input") : []),
  ];
  const named = occasion === "fallback" ? [] : paths;
  const ignored = await editsToIgnore(stored, dir, occasion, named);
  const chosen = dir.withEdits({ ignoredEdits: ignored });
  const { requested = [], others = [] } = Object.groupBy(
    await editedInputs(stored, chosen),
    (path) => (named.includes(path) ? "requested" : "others"),
  );
  const toReread = await inputsToReread(settings, chosen, stored.ignoredEdits);
  return { ignored, requested, others, toReread };
}

const fails = (check: Promise<unknown>): Promise<boolean> =>
  check.then(
    () => false,
    () => true,
  );

async function checkFiles(dir: DataDir, stored: ClusterFile): Promise<void> {
  await checkArguments(await withFlagRules(stored), dir);
  await checkKubelets(dir, stored);
}

/**
 * After a refusal, rejects the edits together if even the working settings cannot start with them.
 * A refusal for any other reason leaves them to the next start.
 */
export async function rejectFaultyEdits(
  dir: DataDir,
  stored: ClusterFile,
  edited: readonly string[],
): Promise<void> {
  const keys = userEncryptionConfig(stored);
  if (keys && (await fails(checkKeyChange(dir, stored, stored))))
    rejectEdits(dir, [...edited, keys]);
  else if (edited.length > 0 && (await fails(checkFiles(dir, stored)))) rejectEdits(dir, edited);
}
