// Brings a cluster into the requested state: gathers the facts, makes the plan, and carries it out.

import { versionOf } from "../../components/model/features.ts";
import { isRejected } from "../../components/model/paths.ts";
import { SpecError } from "../../components/model/spec-error.ts";
import { isProcessAlive } from "../../platform/process.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import { addKubeconfig } from "../credentials/kubeconfig/kubeconfig.ts";
import { lastKubeconfig } from "../facts/context.ts";
import { hasEnded, rejectFaultyEdits } from "../facts/edits.ts";
import { changesKubelet } from "../facts/kubelet-settings.ts";
import { versionProblems } from "../health/version.ts";
import { failsStart, waitUntilHealthy } from "../health/wait.ts";
import { type MainProcess, type PreloadedProcess, preloadDetached } from "../main-process.ts";
import type { ClusterFile, RunState } from "../model/cluster-file.ts";
import { ConcurrentStartError, type DataDir, isRunning } from "../model/data-dir.ts";
import type { Problem } from "../model/problems.ts";
import { noteServiceEdit, service } from "../model/service-start.ts";
import type { SpecValues } from "../model/spec.ts";
import { decodeValues } from "../model/spec-values.ts";
import { checkMayChange } from "../model/sudo.ts";
import { withoutOperation } from "../model/transitions.ts";
import type { Owner } from "../model/user.ts";
import type { Start } from "../plan/intent.ts";
import type { Action } from "../plan/plan.ts";
import { providerOf } from "../providers/choose.ts";
import type { StartPlan } from "../steps/start.ts";
import { accept, makePlan, type Warn } from "./accepted-plan.ts";
import { launch } from "./launch.ts";
import type { LaunchOptions } from "./launch-options.ts";
import { prepareNode } from "./prepare-node.ts";
import { reserve } from "./reserve.ts";
import { replaceMainProcess } from "./restart.ts";
import { isRunningAndResponsive, waitForStart } from "./running.ts";
import { editSavedLists } from "./saved-lists.ts";
import { settle } from "./settle.ts";

/**
 * Milliseconds that a process which holds the start lock gets to record its PID in cluster.json.
 */
const PID_RECORD_TIMEOUT = 5000;

/** What a command prints. */
export interface Reporter {
  warn: Warn;
  /** @param owner that of --owner */
  ready(dir: DataDir, kubeconfig: string, owner?: Owner): Promise<void>;
  problems(problems: readonly Problem[]): void;
  notReady(dir: DataDir, errors: readonly Problem[]): void;
}

interface Command {
  dir: DataDir;
  /** With absolute paths. */
  settings: SpecValues;
  options: LaunchOptions;
  report: Reporter;
  preloaded?: PreloadedProcess | undefined;
}

/**
 * Creates, starts, changes or upgrades the cluster in `dir`. Resolves with the exit code once it is ready,
 * or in the foreground once it has stopped.
 *
 * @param given the requested settings, whose file paths must be absolute
 * @param preloaded a process that the caller has spawned for this directory
 */
export async function up(
  dir: DataDir,
  given: SpecValues,
  { listEdits, ...options }: LaunchOptions,
  report: Reporter,
  preloaded?: PreloadedProcess,
): Promise<number> {
  checkMayChange(dir.read());
  const resumed = await resumedRequest(dir, given);
  const settings = { ...resumed, ...(await editSavedLists(dir, dir.read(), listEdits)) };
  try {
    return await planAndStart({ dir, settings, options, report, preloaded });
  } catch (error) {
    if (!(error instanceof ConcurrentStartError) || !options.detach) throw error;
    // A killed command or supervisor can leave a main process that has not recorded its PID yet.
    // Compare the request with that start.
    await pollUntil(() => isRunning(dir.read()), { interval: 20, timeout: PID_RECORD_TIMEOUT });
    return planAndStart({ dir, settings: await resumedRequest(dir, settings), options, report });
  }
}

/**
 * Settles unfinished work. The spec is saved only after a start, so a request without settings of
 * its own gets those of an interrupted creation.
 */
async function resumedRequest(dir: DataDir, request: SpecValues): Promise<SpecValues> {
  await waitForStart(dir);
  const operation = await settle(dir, { kind: "start", nodes: request.nodes });
  const hasSettings = Object.keys(request).some((key) => key !== "name");
  if (operation?.kind !== "create" || hasSettings) return request;
  return { ...decodeValues(operation.request), ...request };
}

async function planAndStart(given: Command): Promise<number> {
  const { dir, options, report } = given;
  const before = dir.read();
  // A process that is stopping must not be taken for one that serves.
  if (before && providerOf(before).access.reachesMainProcess(before))
    await isRunningAndResponsive(before);
  const isFallback = before !== undefined && service.start?.rejection !== undefined;
  // The failure may have been a busy port, from which the cluster must not move.
  const settings = isFallback ? { ...(before.port && { port: before.port }) } : given.settings;
  const command = { ...given, settings };
  using _ = { [Symbol.dispose]: () => command.preloaded?.[Symbol.dispose]() };
  function onResolved(start: Start): void {
    command.preloaded ??= preload(command, start);
  }
  const { detach, verbosity, kubeconfig, owner } = options;
  const request = { role: "cluster", settings, detach, verbosity, kubeconfig, owner } as const;
  const planned = await makePlan(dir, request, { onResolved });
  const { stored, edits, refusals } = planned.facts;
  if (edits.requested.length > 0) noteServiceEdit();
  try {
    return await carryOut(planned.plan.actions, accept(planned, report.warn), command);
  } catch (error) {
    if (!stored || isFallback || refusals.change || !dir.read()) throw error;
    if (error instanceof ConcurrentStartError) throw error;
    // A cluster whose pods still run must come back, also without edits that nobody has asked for.
    const optional = hasEnded(stored) ? edits.others : [];
    const chosen = dir.withEdits({ ignoredEdits: edits.ignored });
    await rejectFaultyEdits(chosen, stored, [...edits.requested, ...optional]);
    if (!options.detach || !optional.some((path) => isRejected(path, dir))) throw error;
    report.warn(error instanceof SpecError ? error.template : (error as Error).message);
  }
  return planAndStart({ dir, settings, options, report });
}

const verbosityOf = ({ request, process, runningVerbosity }: Start): number =>
  request.verbosity ?? (process === "replace" ? runningVerbosity : undefined) ?? 0;

/**
 * Overlaps module loading with the node's probes. That gains nothing without a node, or if the
 * control plane is loaded in processes of its own.
 */
function preload({ dir, options }: Command, start: Start): PreloadedProcess | undefined {
  const { spec, provider, process, entersNamespaces } = start;
  const detaches = process === "replace" || (process === "start" && options.detach);
  const loadsPlane = spec.controlPlanes === 1 && !spec.etcd && !provider.hasControlPlaneProcess;
  const gainsTime = detaches && loadsPlane && spec.runtime !== "none" && !entersNamespaces;
  return gainsTime ? preloadDetached(dir, verbosityOf(start)) : undefined;
}

/** Resolves with the exit code. */
async function carryOut(
  actions: readonly Action[],
  start: Start,
  command: Command,
): Promise<number> {
  const { dir, settings, options } = command;
  const orders = { spec: start.spec, savesWayBack: false };
  for (const action of actions) {
    switch (action.kind) {
      case "enter-namespaces":
        return (await import("./enter-namespaces.ts")).upInNamespaces(
          dir,
          start,
          settings,
          options,
        );
      case "reserve":
        orders.spec = reserve(dir, start, settings);
        break;
      case "prepare-node":
        await prepareNode(dir, start);
        break;
      case "save-way-back":
        // The main process does it, because it holds the lock of the start.
        orders.savesWayBack = true;
        break;
      case "keep":
        return useRunning(command);
      case "start":
      case "replace":
        return runMainProcess(start, orders, command);
      default:
        throw new Error(`up has no action ${action.kind}`);
    }
  }
  throw new Error("the plan does not say what becomes of the main process");
}

/** Once a user has started an interrupted clone, a later `clone` must not pass it off as new. */
function adoptClone(dir: DataDir): void {
  const { operation } = dir.read()!;
  if (operation?.kind === "clone" && !isProcessAlive(operation.process))
    dir.update((record) => withoutOperation(record, "clone"));
}

/** Returns the exit code. A cluster that is not ready keeps running, so that it can be repaired. */
async function reportHealth(
  kubeconfig: string,
  { dir, options, report }: Command,
): Promise<number> {
  const [verdict] = await Promise.all([
    waitUntilHealthy(dir.read()!),
    report.ready(dir, kubeconfig, options.owner),
  ]);
  report.problems(verdict.warnings);
  if (verdict.errors.length > 0) report.notReady(dir, verdict.errors);
  return failsStart(verdict) ? 1 : 0;
}

async function useRunning(command: Command): Promise<number> {
  const { dir } = command;
  const { kubeconfig } = command.options;
  const cluster = dir.read() as ClusterFile & RunState;
  adoptClone(dir);
  if (kubeconfig) await addKubeconfig(dir, cluster, kubeconfig);
  process.stdout.write(`already running at ${cluster.server} (process ${cluster.pid})\n`);
  return reportHealth(kubeconfig ?? cluster.kubeconfig, command);
}

async function runMainProcess(
  start: Start,
  orders: Pick<StartPlan, "spec" | "savesWayBack">,
  command: Command,
): Promise<number> {
  const { dir, options, report } = command;
  const { stored, upgrade, edits } = start;
  const replaces = start.process === "replace";
  adoptClone(dir);
  if (upgrade)
    process.stdout.write(`upgrading from Kubernetes ${versionOf(stored)} to ${upgrade}\n`);
  const chosen = dir.withEdits({ ignoredEdits: edits.ignored });
  const plan = {
    ...orders,
    // A change of the owner may have replaced the one in `stored`.
    kubeconfig: options.kubeconfig ?? lastKubeconfig(dir, dir.read()),
    verbosity: verbosityOf(start),
    ignoredEdits: edits.ignored,
    mustStartPods:
      stored?.server !== undefined && (await changesKubelet(chosen, stored, start.spec)),
  };
  let healthCode = 0;
  async function onReady(): Promise<void> {
    // In the foreground, waiting would keep the main process from handling signals.
    if (options.detach || replaces) healthCode = await reportHealth(plan.kubeconfig, command);
    else {
      report.problems(versionProblems(dir.read()!, []));
      await report.ready(dir, plan.kubeconfig, options.owner);
    }
  }
  const main: MainProcess = { dir, command: "up", plan, onReady };
  // Control plane replicas have processes of their own.
  const preloaded = start.spec.controlPlanes > 1 ? undefined : command.preloaded;
  const code = replaces
    ? await replaceMainProcess(main, start, report, preloaded)
    : await launch(main, stored, options.detach, preloaded);
  return code || healthCode;
}
