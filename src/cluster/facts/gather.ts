// Gathers the facts of a start: flags, environment, record, files, stored objects and probes. It
// changes nothing, and installs nothing.

import { existsSync } from "node:fs";
import { UsageError } from "../../api/options/usage-error.ts";
import { versionOf } from "../../components/model/features.ts";
import { commandLineOf, ifReadable } from "../../platform/process-table.ts";
import { isLinux } from "../../platform/system.ts";
import { readMembership } from "../control-plane/machines/membership.ts";
import { simulatedCommand, whySudoIsUseless } from "../doctor/no-containers.ts";
import { canUseNamespaces } from "../machine/namespaces/namespaces.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { ConcurrentStartError, type DataDir, isRunning } from "../model/data-dir.ts";
import { VERSION_VARIABLE } from "../model/default-version.ts";
import { isError } from "../model/finding.ts";
import { IMAGE_CACHE_VARIABLE } from "../model/image-cache-settings.ts";
import { hasOtherEtcd } from "../model/manifest-edits.ts";
import { storedPath } from "../model/stored-path.ts";
import { checkMayChange, sudoAdvice, sudoCommand } from "../model/sudo.ts";
import { clusterTitle } from "../model/title.ts";
import { isInClusterNamespaces, isRoot } from "../model/user.ts";
import { wayBackFile } from "../model/way-back.ts";
import type { Facts, Situation, StartRequest } from "../plan/facts.ts";
import { type Start, templateOf } from "../plan/intent.ts";
import { startOf } from "../plan/plan.ts";
import { allFindings, neededProbes } from "../plan/probes.ts";
import { isRestarting, isSupervised } from "../processes/supervisor.ts";
import { providerOf } from "../providers/choose.ts";
import { mapSpecPaths } from "../spec/files.ts";
import { resolveContextOf } from "./context.ts";
import { gatherEdits } from "./edits.ts";
import { probes } from "./probes.ts";

/** The -v of a detached main process. */
function runningVerbosity({ pid }: ClusterFile): number | undefined {
  const args = pid === undefined ? undefined : ifReadable(() => commandLineOf(pid));
  const flag = args?.findLast((arg) => arg.startsWith("--v="));
  return flag ? Number(flag.slice("--v=".length)) : undefined;
}

/** A process that has executed itself again finds its own PID in the record. */
const isServing = (cluster: ClusterFile): boolean =>
  isRunning(cluster) &&
  cluster.pid !== process.pid &&
  !isRestarting(cluster) &&
  providerOf(cluster).access.reachesMainProcess(cluster);

async function peersOf(
  dir: DataDir,
  stored: ClusterFile | undefined,
  { role, settings, handOver }: StartRequest,
  isUp: boolean,
): Promise<Situation["peers"]> {
  const { kubernetesVersion: asked = "latest" } = settings;
  const mayUpgrade = stored && (asked === "latest" ? !isUp : asked !== versionOf(stored));
  if (!mayUpgrade || role !== "cluster" || handOver === "later" || !readMembership(dir))
    return { versions: {}, unresponsive: [] };
  return (await import("../control-plane/machines/peer-versions.ts")).peerVersions(dir, stored);
}

async function situationOf(dir: DataDir, given: StartRequest): Promise<Situation> {
  const stored = dir.read();
  const isComponents = given.role === "components";
  if (!isComponents) checkMayChange(stored);
  const settings = await mapSpecPaths(given.settings, (path, use) =>
    use === "node" || given.joins ? path : storedPath(path, dir.path),
  );
  const request = { ...given, settings };
  const isUp = stored !== undefined && !isComponents && !request.handOver && isServing(stored);
  const runState = isUp ? (isSupervised(stored) ? "detached" : "running") : undefined;
  // A service does not get this shell's variables.
  const env = request.handOver || isComponents ? {} : process.env;
  const hasNamespaces = stored !== undefined && canUseNamespaces(stored);
  return {
    request,
    environment: {
      version: env[VERSION_VARIABLE],
      imageCacheSize: env[IMAGE_CACHE_VARIABLE],
      allowUnenforcedLimits: env.KUBUN_ALLOW_UNENFORCED_LIMITS,
    },
    isLinux,
    sudo: isRoot()
      ? undefined
      : { advice: sudoAdvice(), command: sudoCommand(), whyUseless: whySudoIsUseless() },
    simulatedCommand: simulatedCommand(),
    title: clusterTitle(dir),
    stored,
    context: resolveContextOf(dir, stored, request.handOver === "later" ? "stopped" : runState),
    hasProcess: isRunning(stored),
    runningVerbosity: isRunning(stored) ? runningVerbosity(stored) : undefined,
    namespaces: isInClusterNamespaces() ? "entered" : hasNamespaces ? "usable" : undefined,
    peers: await peersOf(dir, stored, request, isUp),
    edits: await gatherEdits(dir, request.role === "cluster" ? stored : undefined, request),
    hasOtherEtcd: hasOtherEtcd(dir.path),
    hasWayBack: existsSync(wayBackFile(dir)),
  };
}

export interface GatherOptions {
  /** See `neededProbes`. */
  looksAhead?: boolean;
  /** Called before the probes, so that the caller can use their time. */
  onResolved?(start: Start): void;
}

/**
 * @param request its file paths must be absolute
 * @throws UsageError if this user or this kubun cannot read the cluster
 */
export async function gatherFacts(
  dir: DataDir,
  request: StartRequest,
  { looksAhead = false, onResolved }: GatherOptions = {},
): Promise<Facts> {
  const facts: Facts = { ...(await situationOf(dir, request)), answers: {}, refusals: {} };
  const start = startOf(facts);
  if ("code" in start) return facts;
  onResolved?.(start);
  // The probes read the user's files as the start will.
  const chosen = dir.withEdits({ ignoredEdits: facts.edits.ignored });
  for (const name of neededProbes(start, looksAhead)) {
    try {
      Object.assign(facts.answers, { [name]: (await probes[name](start, chosen)) ?? {} });
    } catch (error) {
      if (error instanceof ConcurrentStartError) throw error;
      if (error instanceof UsageError) facts.refusals[name] = templateOf(error);
      // What has been refused, such as a file in place of a directory, can break later probes.
      else if (!allFindings(start).some(isError)) throw error;
    }
  }
  return facts;
}
