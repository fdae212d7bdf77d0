// Brings a cluster into the requested state: resolve, check, start.

import { UsageError } from "../../api/options/usage-error.ts";
import type { KubernetesVersion } from "../../api/version.ts";
import { versionOf } from "../../components/model/features.ts";
import { isRejected } from "../../components/model/paths.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { isProcessAlive } from "../../platform/process.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { hasBrokenComponent, preventsPods } from "../change/hand-over.ts";
import { readMembership } from "../control-plane/machines/membership.ts";
import { addKubeconfig } from "../credentials/kubeconfig/kubeconfig.ts";
import { versionProblems } from "../health/version.ts";
import { failsStart, judge, waitUntilHealthy } from "../health/wait.ts";
import { enableRuntimeFs } from "../machine/runtime-fs.ts";
import { type MainProcess, type PreloadedProcess, preloadDetached } from "../main-process.ts";
import type { Change } from "../model/change.ts";
import type { ClusterFile, RunState } from "../model/cluster-file.ts";
import { ConcurrentStartError, type DataDir, isRunning } from "../model/data-dir.ts";
import { imageCacheSizeFromEnvironment } from "../model/image-cache-settings.ts";
import type { Problem } from "../model/problems.ts";
import { service } from "../model/service-start.ts";
import type { ResolvedSpec, SpecValues } from "../model/spec.ts";
import { decodeValues } from "../model/spec-values.ts";
import { storedPath } from "../model/stored-path.ts";
import { checkMayChange } from "../model/sudo.ts";
import { clusterTitle } from "../model/title.ts";
import { withoutOperation } from "../model/transitions.ts";
import { type Owner, sudoUser } from "../model/user.ts";
import { isSupervised } from "../processes/supervisor.ts";
import { providerForStart, providerOf } from "../providers/choose.ts";
import { RefusedChange } from "../spec/changes.ts";
import { editedInputs } from "../spec/copies.ts";
import { resetLines } from "../spec/describe.ts";
import { mapSpecPaths, pathsOf } from "../spec/files.ts";
import { checkPortChange, reserveCidrsAndPort } from "./allocate.ts";
import { withCommands } from "./change-commands.ts";
import { hostNetworkWarnings } from "./checks.ts";
import { Decision } from "./decision.ts";
import { chooseEdits, rejectFaultyEdits } from "./edits.ts";
import { changesKubelet } from "./kubelet-settings.ts";
import { lastKubeconfig, launch, resolveLocalSpec } from "./launch.ts";
import { type LaunchOptions, upCommand } from "./launch-options.ts";
import { recordProxyMode } from "./proxy-mode.ts";
import {
  describeRestart,
  gatewayRestartWarnings,
  pendingChanges,
  runningVerbosity,
} from "./reconfigure.ts";
import { finishDespiteInterrupt, restartWithChange } from "./restart.ts";
import { editSavedLists } from "./saved-lists.ts";
import { settle } from "./settle.ts";
import { isRunningAndResponsive, readAfterStart, upgradeTargetVersion } from "./version.ts";

/**
 * Milliseconds that a process which holds the start lock gets to record its PID in cluster.json.
 */
const PID_RECORD_TIMEOUT = 5000;

/** What a command prints. */
export interface Reporter {
  /** @param template a message with field paths in braces, as in a SpecError */
  warn(template: string): void;
  /** @param owner that of --owner */
  ready(dir: DataDir, kubeconfig: string, owner?: Owner): Promise<void>;
  problems(problems: readonly Problem[]): void;
  notReady(dir: DataDir, errors: readonly Problem[]): void;
}

/** Returns the exit code. A cluster that is not ready keeps running, so that it can be repaired. */
async function reportHealth(
  dir: DataDir,
  kubeconfig: string,
  { options, report }: Command,
): Promise<number> {
  const [verdict] = await Promise.all([
    waitUntilHealthy(dir.read()!),
    report.ready(dir, kubeconfig, options.owner),
  ]);
  report.problems(verdict.warnings);
  if (verdict.errors.length > 0) report.notReady(dir, verdict.errors);
  return failsStart(verdict) ? 1 : 0;
}

/** Converts the request's file paths to the form that cluster.json stores (see `storedPath`). */
export const withStoredPaths = (request: SpecValues, dir: DataDir): Promise<SpecValues> =>
  mapSpecPaths(request, (path, use) => (use === "node" ? path : storedPath(path, dir.path)));

async function useRunning(command: Command): Promise<number> {
  const { dir } = command;
  const { kubeconfig } = command.options;
  const cluster = dir.read() as ClusterFile & RunState;
  adoptClone(dir);
  if (kubeconfig) await addKubeconfig(dir, cluster, kubeconfig);
  process.stdout.write(`already running at ${cluster.server} (process ${cluster.pid})\n`);
  return reportHealth(dir, kubeconfig ?? cluster.kubeconfig, command);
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
  { listEdits, ...options }: LaunchOptions,
  report: Reporter,
  spawned?: PreloadedProcess,
): Promise<number> {
  checkMayChange(dir.read());
  const resumed = await resumedRequest(dir, given);
  const request = { ...resumed, ...(await editSavedLists(dir, dir.read(), listEdits)) };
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
  if (!stored) return tryUp({ dir, request, options, report }, spawned);
  const named = await pathsOf(await withStoredPaths(request, dir), "input");
  const edits = await chooseEdits(dir, stored, named);
  if (service.start?.rejection !== undefined) {
    // The failure may have been a busy port, from which the cluster must not move.
    const port = stored.port ? { port: stored.port } : {};
    return tryUp({ dir: edits.dir, request: port, options, report });
  }
  try {
    return await tryUp({ dir: edits.dir, request, options, report }, spawned);
  } catch (error) {
    if (error instanceof ConcurrentStartError || error instanceof RefusedChange || !dir.read())
      throw error;
    await rejectFaultyEdits(stored, edits);
    const canDoWithout = edits.optional.some((path) => isRejected(path, dir));
    if (!canDoWithout || !options.detach) throw error;
    report.warn(error instanceof SpecError ? error.template : (error as Error).message);
  }
  return upWithFiles(dir, request, options, report);
}

interface Command {
  /** Has the edits that the start will leave out. */
  dir: DataDir;
  request: SpecValues;
  options: LaunchOptions;
  report: Reporter;
}

/** A command, and what it means for the cluster that it has found. */
interface Resolved extends Command {
  stored: ClusterFile | undefined;
  /** The request as it is stored, with what the environment and an upgrade add. */
  changes: SpecValues;
  desired: ResolvedSpec;
  upgrade: KubernetesVersion | undefined;
  /** The record, if the main process runs and responds, and is not upgraded. */
  running: ClusterFile | undefined;
  /** Whether that runs in the foreground or as a service, where no command restarts it. */
  isInForeground: boolean;
  /** The record, if the start replaces its main process. */
  replaced: ClusterFile | undefined;
}

async function resolveCommand(command: Command): Promise<Resolved> {
  const { dir, request } = command;
  const stored = await readAfterStart(dir);
  if (stored && readMembership(dir))
    await (await import("../control-plane/machines/fence.ts")).checkNotSuperseded(dir, stored);
  const isReached = stored !== undefined && providerOf(stored).access.reachesMainProcess(stored);
  const upgrade = stored && (await upgradeTargetVersion(dir, stored, request.kubernetesVersion));
  const isUp = isReached && !upgrade && (await isRunningAndResponsive(stored));
  const changes = {
    // A variable is no reason to restart a cluster that runs.
    ...(isUp ? {} : imageCacheSizeFromEnvironment()),
    ...(await withStoredPaths(request, dir)),
    ...(upgrade && { kubernetesVersion: upgrade }),
  };
  const runState = isUp ? (isSupervised(stored) ? "detached" : "running") : undefined;
  return {
    ...command,
    stored,
    changes,
    desired: resolveLocalSpec(dir, stored, changes, runState),
    upgrade,
    running: isUp ? stored : undefined,
    isInForeground: runState === "running",
    replaced: (isUp || upgrade) && isRunning(stored) ? stored : undefined,
  };
}

/** The flags and files for which a running cluster restarts. */
async function changesToApply(up: Resolved): Promise<string[]> {
  const { dir, running, desired, changes, options } = up;
  const pending = running ? await pendingChanges(dir, running, desired, changes, options) : [];
  if (!up.isInForeground || pending.length === 0) return pending;
  throw new UsageError(
    `cannot apply ${pending.join(", ")}: ${clusterTitle(dir)} runs in the foreground or as a service; restart it there`,
  );
}

const reserve = (
  { dir, request, options }: Command,
  stored: ClusterFile | undefined,
  spec: ResolvedSpec,
): ResolvedSpec => reserveCidrsAndPort(dir, stored, spec, request, options.owner ?? sudoUser());

/** Resolves with the exit code if the command has run again in the cluster's namespaces. */
function delegate(up: Resolved): Promise<number | undefined> {
  const { dir, stored, desired: spec, request, options } = up;
  return providerForStart(stored, spec).access.delegateUp({
    dir,
    spec,
    request,
    detach: options.detach,
    kubeconfig: options.kubeconfig,
    checkPortChange: (record) => checkPortChange(dir, record, spec, request),
    reserve: (desired) => reserve(up, dir.read(), desired),
    commandFor: (settings) => upCommand(dir.path, settings, options),
  });
}

const verbosityOf = ({ options, replaced }: Resolved): number =>
  options.verbosity ?? (replaced && runningVerbosity(replaced)) ?? 0;

/**
 * Overlaps module loading with the node's preflight checks. That gains nothing without a node, or if
 * the control plane is loaded in processes of its own.
 */
function preload(up: Resolved, spawned?: PreloadedProcess): PreloadedProcess | undefined {
  const { dir, stored, desired, options, replaced } = up;
  if (desired.controlPlanes > 1) return undefined;
  const { hasControlPlaneProcess } = providerForStart(stored, desired);
  const gainsTime = desired.runtime !== "none" && !desired.etcd && !hasControlPlaneProcess;
  if (spawned || !gainsTime || !(options.detach || replaced)) return spawned;
  return preloadDetached(dir, verbosityOf(up));
}

/** What the start has to reach, or be undone. It depends on what worked before. */
type Baseline = Pick<Change, "wasWorking"> & { mustStartPods: boolean };

async function baselineOf({ dir, stored, desired, running }: Resolved): Promise<Baseline> {
  if (!running) {
    const hasRun = stored?.server !== undefined;
    return {
      wasWorking: false,
      mustStartPods: hasRun && (await changesKubelet(dir, stored, desired)),
    };
  }
  const health = await judge(running);
  return {
    wasWorking: !hasBrokenComponent(health),
    mustStartPods: !health.errors.some(preventsPods),
  };
}

function mainProcessOf(up: Resolved, spec: ResolvedSpec, { mustStartPods }: Baseline) {
  const { stored, desired, options, report, replaced } = up;
  // From here on, the record says which edits are left out.
  const dir = up.dir.withEdits();
  const hasMoved = stored?.server && spec.port !== 0 && spec.port !== desired.port;
  const plan = {
    spec,
    // A change of the owner may have replaced the one in `stored`.
    kubeconfig: options.kubeconfig ?? lastKubeconfig(dir, dir.read()),
    verbosity: verbosityOf(up),
    takenPort: hasMoved ? desired.port : undefined,
    ignoredEdits: up.dir.ignoredEdits,
    mustStartPods,
  };
  const main = { dir, command: "up" as const, plan, onReady, healthCode: 0 };
  async function onReady(): Promise<void> {
    // In the foreground, waiting would keep the main process from handling signals.
    if (options.detach || replaced) main.healthCode = await reportHealth(dir, plan.kubeconfig, up);
    else {
      report.problems(versionProblems(dir.read()!, []));
      await report.ready(dir, plan.kubeconfig, options.owner);
    }
  }
  return main;
}

/** @param pending the flags and files that cause the restart */
async function replaceMainProcess(
  up: Resolved,
  main: MainProcess,
  { wasWorking }: Baseline,
  pending: readonly string[],
  preloaded: PreloadedProcess | undefined,
): Promise<number> {
  const { dir, desired, report } = up;
  const earlier = up.replaced!;
  const { unreachedMachineNotes } = await import("./other-machines.ts");
  const unreached = await unreachedMachineNotes(dir, earlier, desired);
  const edited = await editedInputs(main.plan.spec, dir);
  const change = { earlier, earlierVerbosity: runningVerbosity(earlier) ?? 0, edited, wasWorking };
  using _ = finishDespiteInterrupt();
  gatewayRestartWarnings(dir, earlier, desired).forEach(report.warn);
  if (up.running) process.stdout.write(`${describeRestart(earlier, pending)}\n`);
  const onUnhealthy = (errors: readonly Problem[]): void => report.notReady(dir, errors);
  const code = await restartWithChange(main, change, onUnhealthy, preloaded);
  if (code === 0) unreached.forEach(report.warn);
  return code;
}

/** Decides first, and then acts. */
async function tryUp(command: Command, spawned?: PreloadedProcess): Promise<number> {
  const up = await resolveCommand(command);
  const { dir, stored, desired: spec, changes: request, replaced } = up;
  const { owner, kubeconfig } = up.options;
  const decision = new Decision({
    way: "up",
    dir,
    stored,
    spec,
    request,
    replaced,
    owner,
    kubeconfig,
  });
  await decision.run("request");
  const pending = await changesToApply(up);
  if (up.running && pending.length === 0) return useRunning(up);
  (await decision.run("machine")).printRows();
  return (await delegate(up)) ?? start(up, pending, decision, spawned);
}

async function start(
  up: Resolved,
  pending: readonly string[],
  decision: Decision,
  spawned: PreloadedProcess | undefined,
): Promise<number> {
  const { dir, options, report, stored, desired } = up;
  if (stored) decision.warnings.push(...hostNetworkWarnings(stored, desired));
  using preloaded = preload(up, spawned);
  const { facts, notes } = await decision
    .run("nodes")
    .finally(() => decision.warnings.forEach(report.warn));
  decision.printRows();
  const baseline = await baselineOf(up);

  const spec = reserve(up, stored, desired);
  if (stored?.server) notes.push(...resetLines(stored, desired));
  for (const note of notes) process.stdout.write(`${note}\n`);
  adoptClone(dir);
  if (facts?.overlay) enableRuntimeFs(dir);
  if (facts) await recordProxyMode(dir, spec, facts);
  if (up.upgrade)
    process.stdout.write(`upgrading from Kubernetes ${versionOf(stored)} to ${up.upgrade}\n`);
  const main = mainProcessOf(up, spec, baseline);
  const code = up.replaced
    ? await replaceMainProcess(up, main, baseline, pending, preloaded)
    : await launch(main, stored, options.detach, preloaded);
  return code || main.healthCode;
}
