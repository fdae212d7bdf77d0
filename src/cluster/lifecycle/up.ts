// Brings a cluster into the requested state: resolve, check, start.

import { versionOf } from "../../components/model/features.ts";
import {
  type IgnoredEdits,
  isRejected,
  readIgnoredEditsWith,
} from "../../components/model/paths.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { isProcessAlive } from "../../platform/process.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { hasBrokenComponent, preventsPods } from "../change/hand-over.ts";
import { readMembership } from "../control-plane/machines/membership.ts";
import { addKubeconfig, checkKubeconfig } from "../credentials/kubeconfig/kubeconfig.ts";
import { versionProblems } from "../health/version.ts";
import { judge, waitUntilHealthy } from "../health/wait.ts";
import { enableRuntimeFs } from "../machine/runtime-fs.ts";
import { type PreloadedProcess, preloadDetached } from "../main-process.ts";
import { checkNotHalfDeleted } from "../model/change.ts";
import type { ClusterFile, RunState } from "../model/cluster-file.ts";
import { ConcurrentStartError, type DataDir, isRunning } from "../model/data-dir.ts";
import { imageCacheSizeFromEnvironment } from "../model/image-cache-settings.ts";
import { podCidrOf } from "../model/node-layout.ts";
import type { Problem } from "../model/problems.ts";
import { service } from "../model/service-start.ts";
import type { ResolvedSpec, SpecValues } from "../model/spec.ts";
import { decodeValues } from "../model/spec-values.ts";
import { storedPath } from "../model/stored-path.ts";
import { checkMayChange } from "../model/sudo.ts";
import { clusterTitle } from "../model/title.ts";
import { withoutOperation } from "../model/transitions.ts";
import { checkUpgrade } from "../model/upgrade.ts";
import { sudoUser } from "../model/user.ts";
import { isSupervised } from "../processes/supervisor.ts";
import { providerForStart, providerOf } from "../providers/choose.ts";
import type { PendingUp } from "../providers/provider.ts";
import { RefusedChange, unreadChangeWarnings } from "../spec/changes.ts";
import { checkWritable } from "../spec/check.ts";
import { editedInputs, editsToIgnore } from "../spec/copies.ts";
import { mapSpecPaths, pathsOf } from "../spec/files.ts";
import { resolveSpec } from "../spec/resolve.ts";
import { allocateCidrsAndPort, checkPortChange, reserveCidrsAndPort } from "./allocate.ts";
import { stoppedIn, withCommands } from "./change-commands.ts";
import {
  checkData,
  checkNode,
  checkPlatform,
  checkRestartable,
  checkServiceSpec,
  checkSpec,
  checkSpecForAnyMachine,
} from "./checks.ts";
import { droppedItemWarnings } from "./dropped-items.ts";
import { chooseEdits, rejectFaultyEdits } from "./edits.ts";
import { changesKubelet } from "./kubelet-settings.ts";
import { lastKubeconfig, launch, resolveLocalSpec } from "./launch.ts";
import { type LaunchOptions, upCommand } from "./launch-options.ts";
import { recordProxyMode } from "./proxy-mode.ts";
import { describeRestart, pendingChanges, runningVerbosity } from "./reconfigure.ts";
import { finishDespiteInterrupt, restartWithChange } from "./restart.ts";
import { settle } from "./settle.ts";
import {
  fetchPeerVersions,
  isRunningAndResponsive,
  readAfterStart,
  upgradeTargetVersion,
} from "./version.ts";

/**
 * Milliseconds that a process which holds the start lock gets to record its PID in cluster.json.
 */
const PID_RECORD_TIMEOUT = 5000;

/** What a command prints. */
export interface Reporter {
  /** @param template a message with field paths in braces, as in a SpecError */
  warn(template: string): void;
  ready(dir: DataDir, kubeconfig: string): Promise<void>;
  problems(problems: readonly Problem[]): void;
  notReady(dir: DataDir, errors: readonly Problem[]): void;
}

/** Returns the exit code. A cluster that is not ready keeps running, so that it can be repaired. */
async function reportHealth(dir: DataDir, kubeconfig: string, report: Reporter): Promise<number> {
  const [{ errors, warnings, isIncomplete }] = await Promise.all([
    waitUntilHealthy(dir.read()!),
    report.ready(dir, kubeconfig),
  ]);
  report.problems(warnings);
  if (errors.length > 0) report.notReady(dir, errors);
  return isIncomplete ? 1 : 0;
}

/** Converts the request's file paths to the form that cluster.json stores (see `storedPath`). */
const withStoredPaths = (request: SpecValues, dir: DataDir): Promise<SpecValues> =>
  mapSpecPaths(request, (path, use) => (use === "node" ? path : storedPath(path, dir.path)));

async function useRunning(
  dir: DataDir,
  cluster: ClusterFile & RunState,
  { kubeconfig }: LaunchOptions,
  report: Reporter,
): Promise<number> {
  adoptClone(dir);
  if (kubeconfig) await addKubeconfig(dir, cluster, kubeconfig);
  process.stdout.write(`already running at ${cluster.server} (process ${cluster.pid})\n`);
  return reportHealth(dir, kubeconfig ?? cluster.kubeconfig, report);
}

/**
 * Settles unfinished work. The spec is saved only after a start, so a request without settings of
 * its own gets those of an interrupted creation.
 */
async function resumedRequest(dir: DataDir, request: SpecValues): Promise<SpecValues> {
  await readAfterStart(dir);
  const operation = await settle(dir, { kind: "start", nodes: request.nodes });
  const hasSettings = Object.keys(request).some((key) => key !== "name");
  if (operation?.kind !== "create" || hasSettings) return request;
  return { ...decodeValues(operation.request), ...request };
}

/** Once a user has started an interrupted clone, a later `clone` must not pass it off as new. */
function adoptClone(dir: DataDir): void {
  const { operation } = dir.read()!;
  if (operation?.kind === "clone" && !isProcessAlive(operation.process))
    dir.update((record) => withoutOperation(record, "clone"));
}

/**
 * Creates, starts, changes or upgrades the cluster in `dir`. Resolves with the exit code once it is ready,
 * or in the foreground once it has stopped.
 *
 * @param given the requested settings, whose file paths must be absolute
 * @param spawned a process that the caller has preloaded for this directory
 */
export async function up(
  dir: DataDir,
  given: SpecValues,
  options: LaunchOptions,
  report: Reporter,
  spawned?: PreloadedProcess,
): Promise<number> {
  checkMayChange(dir.read());
  const request = await resumedRequest(dir, given);
  try {
    return await upWithFiles(dir, request, options, report, spawned);
  } catch (error) {
    if (error instanceof RefusedChange)
      throw await withCommands(error, dir, await withStoredPaths(request, dir), options);
    if (!(error instanceof ConcurrentStartError) || !options.detach) throw error;
    // A killed command or supervisor can leave a main process that has not recorded its PID yet.
    // Compare the request with that start.
    await pollUntil(() => isRunning(dir.read()), { interval: 20, timeout: PID_RECORD_TIMEOUT });
    return upWithFiles(dir, await resumedRequest(dir, request), options, report);
  }
}

/** Like `tryUp`, which it tells what to do with the edits of the cluster's files. */
async function upWithFiles(
  dir: DataDir,
  request: SpecValues,
  options: LaunchOptions,
  report: Reporter,
  spawned?: PreloadedProcess,
): Promise<number> {
  const stored = dir.read();
  if (!stored) return tryUp(dir, request, options, report, spawned);
  const named = await pathsOf(await withStoredPaths(request, dir), "input");
  const edits = await chooseEdits(dir, stored, named);
  if (service.start?.rejection !== undefined) {
    // The failure may have been a busy port, from which the cluster must not move.
    const port = stored.port ? { port: stored.port } : {};
    return tryUp(dir, port, options, report, undefined, edits.ignored);
  }
  try {
    return await tryUp(dir, request, options, report, spawned, edits.ignored);
  } catch (error) {
    if (error instanceof ConcurrentStartError || error instanceof RefusedChange || !dir.read())
      throw error;
    await rejectFaultyEdits(dir, stored, edits);
    const canDoWithout = edits.optional.some((path) => isRejected(path, dir.path));
    if (!canDoWithout || !options.detach) throw error;
    report.warn(error instanceof SpecError ? error.template : (error as Error).message);
  }
  return upWithFiles(dir, request, options, report);
}

const pendingUp = (
  dir: DataDir,
  spec: ResolvedSpec,
  request: SpecValues,
  options: LaunchOptions,
): PendingUp => ({
  dir,
  spec,
  request,
  detach: options.detach,
  kubeconfig: options.kubeconfig,
  checkPortChange: (stored) => checkPortChange(dir, stored, spec, request),
  reserve: (desired) =>
    reserveCidrsAndPort(dir, dir.read(), desired, request, options.owner ?? sudoUser()),
  commandFor: (settings) => upCommand(dir.path, settings, options),
});

async function tryUp(
  dir: DataDir,
  request: SpecValues,
  options: LaunchOptions,
  report: Reporter,
  spawned?: PreloadedProcess,
  ignoredEdits?: IgnoredEdits,
): Promise<number> {
  // The checks read the files that the start will read. Only the main process records that choice.
  using preview = readIgnoredEditsWith(() => ignoredEdits);
  const stored = await readAfterStart(dir);
  if (stored && readMembership(dir))
    await (await import("../control-plane/machines/fence.ts")).checkNotSuperseded(dir, stored);
  const reachesMainProcess =
    stored !== undefined && providerOf(stored).access.reachesMainProcess(stored);
  const upgrade = stored && (await upgradeTargetVersion(dir, stored, request.kubernetesVersion));
  const isUp = reachesMainProcess && !upgrade && (await isRunningAndResponsive(stored));
  const changes = {
    // A variable is no reason to restart a cluster that runs.
    ...(isUp ? {} : imageCacheSizeFromEnvironment()),
    ...(await withStoredPaths(request, dir)),
    ...(upgrade && { kubernetesVersion: upgrade }),
  };
  const runState = isUp ? (isSupervised(stored) ? "detached" : "running") : undefined;
  const desired = resolveLocalSpec(dir, stored, changes, runState);

  checkPlatform(desired, options.owner);
  if (options.kubeconfig) await checkKubeconfig(options.kubeconfig);
  const pending = isUp ? await pendingChanges(dir, stored, desired, changes, options) : [];
  if (runState === "running" && pending.length > 0)
    report.warn(
      `not applying ${pending.join(", ")}: ${clusterTitle(dir)} runs in the foreground or as a service; restart it there`,
    );
  if (isUp && (runState === "running" || pending.length === 0))
    return useRunning(dir, dir.read() as ClusterFile & RunState, options, report);
  const warnings = await checkSpec(dir, stored, desired, changes);
  const provider = providerForStart(stored, desired);
  const exitCode = await provider.access.delegateUp(pendingUp(dir, desired, request, options));
  if (exitCode !== undefined) return exitCode;
  if (stored) warnings.push(...(await droppedItemWarnings(dir, stored, changes)));
  if (stored?.server) warnings.push(...unreadChangeWarnings(stored, desired));
  warnings.forEach(report.warn);
  const restarts = (isUp || upgrade !== undefined) && isRunning(stored);
  const verbosity = options.verbosity ?? (restarts ? runningVerbosity(stored) : undefined) ?? 0;
  const detaches = options.detach || restarts;
  // Preloading overlaps module loading with the node's preflight checks. It gains nothing without a
  // node, or if the control plane is loaded in processes of its own.
  const preloads =
    detaches && desired.runtime !== "none" && !desired.etcd && !provider.hasControlPlaneProcess;
  using preloaded =
    desired.controlPlanes > 1
      ? undefined
      : (spawned ?? (preloads ? preloadDetached(dir, verbosity) : undefined));
  if (restarts && options.kubeconfig) checkWritable(options.kubeconfig);
  if (restarts) await checkRestartable(dir, stored, desired);
  const facts = await checkNode(dir, desired);
  for (const note of await checkData(dir, stored, desired)) process.stdout.write(`${note}\n`);

  const unreached = restarts
    ? await (await import("./other-machines.ts")).unreachedMachineNotes(dir, stored, desired)
    : [];
  const before = isUp ? await judge(stored) : undefined;
  const wasWorking = before !== undefined && !hasBrokenComponent(before);
  const mustStartPods = before
    ? !before.errors.some(preventsPods)
    : stored?.server !== undefined && (await changesKubelet(dir, stored, desired));

  const spec = reserveCidrsAndPort(dir, stored, desired, request, options.owner ?? sudoUser());
  adoptClone(dir);
  if (facts?.overlay) enableRuntimeFs(dir);
  if (facts) await recordProxyMode(dir, spec, facts);
  if (upgrade)
    process.stdout.write(`upgrading from Kubernetes ${versionOf(stored)} to ${upgrade}\n`);
  using _ = restarts ? finishDespiteInterrupt() : undefined;
  if (isUp) process.stdout.write(`${describeRestart(stored, pending)}\n`);
  const takenPort =
    stored?.server && spec.port !== 0 && spec.port !== desired.port ? desired.port : undefined;
  const plan = {
    spec,
    kubeconfig: options.kubeconfig ?? lastKubeconfig(dir, stored),
    verbosity,
    takenPort,
    ignoredEdits,
    mustStartPods,
  };
  const edited = await editedInputs(spec, dir.path);
  preview[Symbol.dispose]();
  let healthCode = 0;
  const onReady = async (): Promise<void> => {
    // In the foreground, waiting would keep the main process from handling signals.
    if (detaches) healthCode = await reportHealth(dir, plan.kubeconfig, report);
    else {
      report.problems(versionProblems(dir.read()!, []));
      await report.ready(dir, plan.kubeconfig);
    }
  };
  const main = { dir, command: "up", plan, onReady } as const;
  if (!restarts) return (await launch(main, stored, detaches, preloaded)) || healthCode;
  const earlierVerbosity = runningVerbosity(stored) ?? 0;
  const change = { earlier: stored, earlierVerbosity, edited, wasWorking };
  const onUnhealthy = (errors: readonly Problem[]): void => report.notReady(dir, errors);
  const code = await restartWithChange(main, change, onUnhealthy, preloaded);
  if (code === 0) unreached.forEach(report.warn);
  return code || healthCode;
}

/**
 * Resolves and checks as `up` does, for a service that will replace the main process. Returns
 * warnings, and changes no cluster.
 */
export async function checkServiceStart(dir: DataDir, request: SpecValues): Promise<string[]> {
  const stored = dir.read();
  checkMayChange(stored);
  checkNotHalfDeleted(dir);
  if (stored && request.kubernetesVersion)
    checkUpgrade(
      versionOf(stored),
      request.kubernetesVersion,
      await fetchPeerVersions(dir, stored),
    );
  const changes = await withStoredPaths(request, dir);
  const spec = resolveLocalSpec(dir, stored, changes);
  // A service tries all edits, except at the first start of a restored cluster.
  const isRestored = stored?.restoredFrom !== undefined && stored.server === undefined;
  const named = await pathsOf(changes, "input");
  const ignored = isRestored ? await editsToIgnore(stored, dir.path, "restore", named) : undefined;
  using _ = readIgnoredEditsWith(() => ignored);
  checkServiceSpec(spec);
  const warnings = await checkSpec(dir, stored, spec, changes);
  if (isRunning(stored)) await checkRestartable(dir, stored, spec);
  await checkNode(dir, spec);
  await checkData(dir, stored, spec);
  allocateCidrsAndPort(dir, stored, spec, changes);
  if (stored) warnings.push(...(await droppedItemWarnings(dir, stored, changes, true)));
  return warnings;
}

/**
 * Like `checkServiceStart`, for a service that starts later or on another machine. It rejects only
 * what `up` would reject anywhere.
 */
export async function checkLaterServiceStart(dir: DataDir, request: SpecValues): Promise<string[]> {
  const stored = dir.read();
  if (stored && request.kubernetesVersion)
    checkUpgrade(versionOf(stored), request.kubernetesVersion, new Map());
  const spec = resolveSpec(stored, request, stoppedIn(dir));
  checkServiceSpec(spec);
  // Throws if the pod CIDR has no room for the last node.
  podCidrOf(spec.podCidr, spec.nodes - 1);
  const dropped = stored ? await droppedItemWarnings(dir, stored, request, true) : [];
  return [...(await checkSpecForAnyMachine(dir, stored, spec, request)), ...dropped];
}
