// Which components of a local cluster run. Each records its process in a file.

import { mkdirSync, openSync, readlinkSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { UsageError } from "../../api/options/usage-error.ts";
import { migrateFiles } from "../../migrations/cluster/files.ts";
import { finishMigration } from "../../migrations/cluster/mod.ts";
import { FORMAT } from "../../migrations/format.ts";
import type { Component } from "../../platform/component.ts";
import { writeAtomic } from "../../platform/files.ts";
import {
  identifyProcess,
  isExiting,
  isProcessAlive,
  type ProcessId,
} from "../../platform/process.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { VERSION } from "../../platform/version.ts";
import { knownClusters } from "../catalog/catalog.ts";
import { markHostSettingsInUse } from "../machine/changes.ts";
import { conflictingListener, listeners, processOf } from "../machine/listeners.ts";
import type { DataDir } from "../model/data-dir.ts";
import { nodeName, proxyTable } from "../model/node-layout.ts";
import { remedy } from "../model/remedy.ts";
import { ignoreSystemError, tryReadDir, tryReadJson } from "../model/state-dir.ts";
import { otherClusterTitle } from "../model/title.ts";
import { isRoot } from "../model/user.ts";
import { findProcesses, terminateProcesses } from "../processes/find.ts";
import {
  collectStatuses,
  serveStatusSocket,
  statusSocketPath,
} from "../processes/status-socket.ts";
import { giveToOwner, type LocalCluster, type LocalPart, lockDirectory } from "./directory.ts";
import {
  commandFor,
  fileNameOf,
  type Instance,
  type PartName,
  partNames,
  parts,
  sayChanges,
} from "./parts.ts";
import { hasSocketRoot, makeSocketDir, socketDirOf, socketRootOf } from "./sockets.ts";

const PROCESS_DIR = ".kubun-processes";
/** Milliseconds. */
const INTERVAL = 100;
/** Milliseconds that a component has to exit. */
const GRACE = 15_000;

type ProcessRecord = ProcessId & { version?: string; format?: number; proxyMode?: string };

const recordOf = (dir: DataDir, instance: Instance): string =>
  dir.file(PROCESS_DIR, fileNameOf(instance));

export function runningProcess(dir: DataDir, instance: Instance): ProcessRecord | undefined {
  const found = tryReadJson<ProcessRecord>(recordOf(dir, instance));
  return found && isProcessAlive(found) ? found : undefined;
}

export function runningInstances(dir: DataDir): Instance[] {
  return tryReadDir(dir.file(PROCESS_DIR)).flatMap((file) => {
    const index = Number(/-(\d+)$/.exec(file)?.[1] ?? 1) - 1;
    return partNames
      .map((part) => ({ part, index }))
      .filter((instance) => fileNameOf(instance) === file && runningProcess(dir, instance));
  });
}

/** Finds a part whose record was deleted, as by `git clean`. It still has the file open. */
export function processesWithoutRecord(dir: DataDir, part: PartName): ProcessId[] {
  const isRecord = (link: string): boolean => {
    try {
      const file = readlinkSync(link);
      return file.startsWith(recordOf(dir, { part, index: 0 })) && file.endsWith(" (deleted)");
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

/** In userspace mode, a Service's traffic comes from the node, which every policy admits. */
function checkPoliciesHold({ dir, cluster, part, flags }: LocalPart): void {
  const running = runningInstances(dir);
  const hasCalico =
    cluster.network?.name === "calico" || running.some((each) => each.part === "calico node");
  const isConflict =
    part === "calico node"
      ? running.some((each) => runningProcess(dir, each)?.proxyMode === "userspace")
      : hasCalico && flags.get("proxy-mode") === "userspace";
  if (isConflict)
    throw new UsageError(
      "kube-proxy's userspace mode would bypass Calico's network policies: run kube-proxy without --proxy-mode, or use Flannel",
    );
}

/** The format rises once this version's API server runs, and no component that could not read it. */
async function migrate({ dir, cluster }: LocalPart): Promise<void> {
  if (cluster.format === FORMAT) return;
  await migrateFiles(cluster, dir);
  const running = runningInstances(dir);
  if (
    running.some(({ part }) => part === "apiserver") &&
    running.every((each) => runningProcess(dir, each)?.format === FORMAT)
  )
    dir.update((record) => finishMigration(record, dir.path));
}

/**
 * Records this process, and reports its components to `status` until the result is disposed of.
 * Throws a UsageError if the part runs already, or a port is in use.
 */
export async function register(
  local: LocalPart,
  loopbackPorts: readonly number[],
  components: readonly Component[],
): Promise<Disposable> {
  const { dir, part } = local;
  // A process that was just killed still holds its devices and ports.
  const previous = runningProcess(dir, local);
  if (previous)
    await pollUntil(() => !(isExiting(previous) && isProcessAlive(previous)), {
      interval: INTERVAL,
      timeout: GRACE,
    });
  using _ = await lockDirectory(dir.path);
  const other = runningProcess(dir, local);
  // A process registers again after it has entered its node's namespace.
  if (other && other.pid !== process.pid)
    throw new UsageError(`${parts[part].title} of ${dir.path} runs already (process ${other.pid})`);
  checkPoliciesHold(local);
  for (const port of loopbackPorts) checkPort(part, port);
  await migrate(local);
  using resources = new DisposableStack();
  resources.use(makeSocketDir(local, local));
  const socketDir = socketDirOf(local, local);
  resources.defer(serveStatusSocket(socketDir, () => collectStatuses(components, "")).stop);
  const record = recordOf(dir, local);
  mkdirSync(dir.file(PROCESS_DIR), { recursive: true, mode: 0o700 });
  writeAtomic(
    record,
    JSON.stringify({
      ...identifyProcess(process.pid),
      version: VERSION,
      format: FORMAT,
      proxyMode: local.flags.get("proxy-mode"),
    }),
  );
  giveToOwner(dir, [dir.file(PROCESS_DIR), record, statusSocketPath(socketDir)]);
  // See `processesWithoutRecord`.
  openSync(record, "r");
  return resources.move();
}

/** The part to start next, so that `wanted` can run. Any other member stands for the store. */
function missingPart(local: LocalPart, wanted: Instance): PartName | undefined {
  if (wanted.part !== "store" && !runningProcess(local.dir, wanted)) return wanted.part;
  const others = runningInstances(local.dir).filter(
    (each) => fileNameOf(each) !== fileNameOf(local),
  );
  return others.some(({ part }) => part === "store") ? undefined : "store";
}

/** Resolves once a part runs and `answers` succeeds, and says which command is missing. */
export async function waitForPart(
  local: LocalPart,
  wanted: Instance,
  answers: () => Promise<unknown>,
): Promise<void> {
  const report = sayChanges();
  for (let failures = 0; ;) {
    const missing = missingPart(local, wanted);
    const node =
      missing === "kubelet" && wanted.index > 0 ? nodeName(local.cluster, wanted.index) : undefined;
    try {
      if (!missing) return void (await answers());
      const note = missing === "store" ? otherStoreNote() : "";
      report(`Waiting for ${parts[missing].title}: run ${commandFor(missing, node)}${note}`);
    } catch (error) {
      // A component that has just started needs a moment.
      if (++failures >= 30)
        report(`Waiting for ${parts[wanted.part].title}: ${(error as Error).message}`);
    }
    await delay(INTERVAL);
  }
}

const ETCD_PORT = 2379;

/** Such a store is open to every user of the machine, so it does not get the cluster's Secrets. */
function otherStoreNote(): string {
  if (!conflictingListener(ETCD_PORT, listeners(), false)) return "";
  return `\nThe store on port ${ETCD_PORT} is not this local cluster's: that one runs in this directory, without --data-dir. Stop the other first, or use it with the API server's --etcd-servers=http://127.0.0.1:${ETCD_PORT}.`;
}

/** Stops the components that still run, clients before their servers. */
export async function stopParts(local: LocalCluster): Promise<void> {
  const { dir, cluster } = local;
  for (const part of partNames.toReversed()) {
    const recorded = runningInstances(dir)
      .filter((instance) => instance.part === part)
      .flatMap((instance) => runningProcess(dir, instance) ?? []);
    await terminateProcesses([...recorded, ...processesWithoutRecord(dir, part)], GRACE);
  }
  if (hasSocketRoot(local)) await removeTree(socketRootOf(local));
  if (isRoot()) markHostSettingsInUse(proxyTable(cluster.id), false);
}
