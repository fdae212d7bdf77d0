// Which components of a local cluster run. Each records its process in a file.
import { mkdirSync, openSync, readlinkSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { UsageError } from "../../api/options/usage-error.ts";
import { writeAtomic } from "../../platform/files.ts";
import { identifyProcess, isProcessAlive, type ProcessId } from "../../platform/process.ts";
import { knownClusters } from "../catalog/catalog.ts";
import { conflictingListener, listeners, processOf } from "../machine/listeners.ts";
import type { DataDir } from "../model/data-dir.ts";
import { remedy } from "../model/remedy.ts";
import { ignoreSystemError, tryReadDir, tryReadJson } from "../model/state-dir.ts";
import { otherClusterTitle } from "../model/title.ts";
import { findProcesses } from "../processes/find.ts";
import { giveToOwner, lockDirectory } from "./directory.ts";
import { commandFor, fileNameOf, type PartName, parts, say } from "./parts.ts";

const PROCESS_DIR = ".kubun-processes";
/** Milliseconds. */
const INTERVAL = 100;

const recordOf = (dir: DataDir, part: PartName): string => dir.file(PROCESS_DIR, fileNameOf(part));

export function runningProcess(dir: DataDir, part: PartName): ProcessId | undefined {
  const found = tryReadJson<ProcessId>(recordOf(dir, part));
  return found && isProcessAlive(found) ? found : undefined;
}

/** Finds a part whose record was deleted, as by `git clean`. It still has the file open. */
export function processesWithoutRecord(dir: DataDir, part: PartName): ProcessId[] {
  const isRecord = (link: string): boolean => {
    try {
      return readlinkSync(link) === `${recordOf(dir, part)} (deleted)`;
    } catch (error) {
      ignoreSystemError(error);
      return false;
    }
  };
  return findProcesses((args) => (args.join(" ").includes(` ${part}`) ? {} : undefined))
    .map((found) => found.process)
    .filter(({ pid }) =>
      tryReadDir(`/proc/${pid}/fd`).some((fd) => isRecord(`/proc/${pid}/fd/${fd}`)),
    );
}

function checkPort(part: PartName, port: number): void {
  const listener = conflictingListener(port, listeners(), false);
  if (!listener) return;
  const running = knownClusters().filter(({ state }) => state === "running");
  const program = processOf(listener);
  // A cluster records only its API server's port, and a user cannot see root's sockets.
  const holder =
    running.find(({ cluster }) => cluster?.port === port) ??
    (program === undefined || program.startsWith("kubun") ? running[0] : undefined);
  const problem = `${parts[part].title} needs port ${port}, which is already in use`;
  throw new UsageError(
    holder && part !== "store"
      ? `${problem} by ${otherClusterTitle(holder.path)}: stop that with ${remedy("down", holder)}`
      : `${problem} by ${program ?? "another user's program"}: stop that first`,
  );
}

/** Records this process. Throws a UsageError if the part runs already, or a port is in use. */
export async function register(
  dir: DataDir,
  part: PartName,
  loopbackPorts: readonly number[],
): Promise<void> {
  using _ = await lockDirectory(dir.path);
  const other = runningProcess(dir, part);
  if (other)
    throw new UsageError(`${parts[part].title} of ${dir.path} runs already (process ${other.pid})`);
  for (const port of loopbackPorts) checkPort(part, port);
  mkdirSync(dir.file(PROCESS_DIR), { recursive: true, mode: 0o700 });
  writeAtomic(recordOf(dir, part), JSON.stringify(identifyProcess(process.pid)));
  giveToOwner(dir, [dir.file(PROCESS_DIR), recordOf(dir, part)]);
  // See `processesWithoutRecord`.
  openSync(recordOf(dir, part), "r");
}

/** Resolves once a part runs and `answers` succeeds, and says which command is missing. */
export async function waitForPart(
  dir: DataDir,
  part: PartName,
  answers: () => Promise<unknown>,
): Promise<void> {
  let said = "";
  for (let failures = 0; ; ) {
    const missing = (["store", part] as const).findLast((name) => !runningProcess(dir, name));
    let text = missing && `Waiting for ${parts[missing].title}: run ${commandFor(missing)}`;
    try {
      if (!missing) return void (await answers());
    } catch (error) {
      // A component that has just started needs a moment.
      if (++failures >= 50) text = `Waiting for ${parts[part].title}: ${(error as Error).message}`;
    }
    if (text && text !== said) say(text);
    said = text ?? said;
    await delay(INTERVAL);
  }
}
