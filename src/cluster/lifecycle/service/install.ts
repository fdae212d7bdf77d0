// Writes the program and the units, and restarts the services. If one fails to start, everything
// goes back to how it was.

import {
  existsSync,
  lstatSync,
  mkdirSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
} from "node:fs";
import { dirname } from "node:path";
import { UsageError } from "../../../api/options/usage-error.ts";
import { writeAtomic, writeDurable } from "../../../platform/files.ts";
import { identifyProcess } from "../../../platform/process.ts";
import { isExecutable, launcher } from "../../../platform/program.ts";
import { isSamePath } from "../../../platform/real-path.ts";
import { isDeno } from "../../../platform/runtime/name.ts";
import { readTextFile } from "../../../platform/text-file.ts";
import { pollUntil } from "../../../platform/time/wait.ts";
import { whyUnwritable } from "../../../platform/writable.ts";
import { QUORUM_STEP } from "../../control-plane/machines/membership.ts";
import { newGuard } from "../../machine/guard.ts";
import { roleOf } from "../../model/cluster-file.ts";
import { type DataDir, isRunning } from "../../model/data-dir.ts";
import { editFile } from "../../model/edit-file.ts";
import { INSTALLER_FILE } from "../../model/service-start.ts";
import { clusterTitle } from "../../model/title.ts";
import type { Progress } from "../../processes/progress.ts";
import { fetchStatus } from "../../processes/status-socket.ts";
import { cancelRestart, isSupervised } from "../../processes/supervisor.ts";
import { appendToError, startWithSavedSpec } from "../launch.ts";
import { isInstalledProgram, removeUnusedDenoPrograms } from "./deno-program.ts";
import type { InitSystem } from "./init.ts";
import {
  findInstalledServices,
  INSTALLED_EXECUTABLE,
  PATH_SYMLINK,
  removeSettings,
  type Service,
  settingsFileOf,
  underRoot,
  unitNameOf,
  workingDirOf,
} from "./service.ts";

export interface Unit extends Service {
  /** The new text of the service's settings file, if it changes. */
  settings?: string | undefined;
  /** The data directory of an `up` or `join` service that is started. */
  dir?: DataDir | undefined;
  shouldStart: boolean;
}

export interface Installation {
  /** The root directory to install into (--root), or "" for the running system. */
  root: string;
  init: InitSystem;
  units: readonly Unit[];
  /** Writes this version's executable. */
  copyProgram(to: string): Promise<unknown>;
}

/** Receives an undo function for each change. */
type Undo = (() => void)[];

function writeSettings(file: string, text: string, undo: Undo): void {
  const before = existsSync(file) ? readTextFile(file) : undefined;
  mkdirSync(dirname(file), { recursive: true });
  if (before === undefined) writeDurable(file, text, 0o600);
  else editFile(file, text);
  undo.push(() => (before === undefined ? removeSettings(file) : editFile(file, before)));
}

/** Installs this version's executable at the path that the services run. */
async function replaceProgram({ root, copyProgram }: Installation, undo: Undo): Promise<void> {
  const program = underRoot(root, INSTALLED_EXECUTABLE);
  if (root === "" ? isInstalledProgram() : process.execPath === program) return;
  mkdirSync(dirname(program), { recursive: true });
  const [next, previous] = [`${program}.next`, `${program}.previous`];
  try {
    await copyProgram(next);
    rmSync(previous, { force: true });
    const isUpgrade = existsSync(program);
    if (isUpgrade) renameSync(program, previous);
    renameSync(next, program);
    undo.push(() => (isUpgrade ? renameSync(previous, program) : rmSync(program)));
  } finally {
    rmSync(next, { force: true });
  }
}

/**
 * Links `kubun` on PATH to the installed program, and returns whether that succeeded. Another file
 * of that name is kept. If it leads to this program, as a link to its clone does, that is a success.
 */
export function linkProgram(root: string): boolean {
  const link = underRoot(root, PATH_SYMLINK);
  const existing = lstatSync(link, { throwIfNoEntry: false });
  if (existing?.isSymbolicLink() && readlinkSync(link) === INSTALLED_EXECUTABLE) return true;
  if (existing) return isSamePath(link, launcher());
  mkdirSync(dirname(link), { recursive: true });
  symlinkSync(INSTALLED_EXECUTABLE, link);
  return true;
}

/** Throws a UsageError if the user has a service with this name. */
export function checkUnit(root: string, init: InitSystem, service: Service): void {
  const file = init.unitFile(unitNameOf(service.name));
  if (
    existsSync(underRoot(root, file)) &&
    !findInstalledServices([service], root, init.unitFile).includes(service)
  )
    throw new UsageError(`${file} was not created by 'kubun install': move it away first`);
  for (const path of [INSTALLED_EXECUTABLE, file, settingsFileOf(service.name)]) {
    const reason = whyUnwritable(dirname(underRoot(root, path)), "directory");
    if (reason) throw new UsageError(`${path} cannot be written, because ${reason}: correct that`);
  }
}

function writeUnit(root: string, init: InitSystem, service: Service, undo: Undo): void {
  const unit = unitNameOf(service.name);
  const [file, link] = [init.unitFile(unit), init.enableLink(unit)];
  for (const path of [file, link]) mkdirSync(dirname(underRoot(root, path)), { recursive: true });
  if (!existsSync(underRoot(root, file)))
    for (const path of [file, link])
      undo.push(() => rmSync(underRoot(root, path), { force: true }));
  writeDurable(underRoot(root, file), init.renderUnit(service), init.unitFileMode);
  rmSync(underRoot(root, link), { force: true });
  symlinkSync(file, underRoot(root, link));
  const directory = underRoot(root, workingDirOf(service.name));
  mkdirSync(dirname(directory), { recursive: true });
  // An existing directory keeps the ACL for the cluster's owner.
  mkdirSync(directory, { recursive: true, mode: 0o700 });
}

/**
 * Restarts a unit, and polls until its cluster has started or is waiting for etcd quorum. OpenRC
 * has no readiness notification.
 */
async function restart(init: InitSystem, { name, dir }: Unit): Promise<void> {
  const unit = unitNameOf(name);
  // The service takes the lock itself.
  dir?.lock?.release();
  await init.restart(unit);
  if (!dir) return;
  const hasStarted = async (): Promise<boolean> => {
    if (!init.isRunning(unit)) throw new Error(init.describeFailure(unit));
    const cluster = dir.read();
    const status = isRunning(cluster)
      ? await fetchStatus(cluster.runDir).catch(() => undefined)
      : undefined;
    // Do not wait for `ready`: a node may be waiting for its control plane or a pod network, which
    // the service cannot change.
    return (
      status !== undefined &&
      (!status.starting ||
        status.components.some(
          (step) => step.name === QUORUM_STEP && !step.healthy && step.message !== "starting",
        ))
    );
  };
  await pollUntil(hasStarted, { interval: 100 });
}

/**
 * How a unit's program runs before the installation. Throws a UsageError if a service cannot take
 * it over.
 */
function stateOf(
  { root, init }: Installation,
  { name, dir }: Unit,
): "service" | "detached" | "stopped" {
  const isInstalled = existsSync(underRoot(root, init.unitFile(unitNameOf(name))));
  if (!dir) return isInstalled ? "service" : "stopped";
  const cluster = dir.read();
  if (cluster && isSupervised(cluster)) return "detached";
  if (!isRunning(cluster)) return "stopped";
  if (isInstalled) return "service";
  throw new UsageError(
    `${clusterTitle(dir)} runs in the foreground: run 'kill ${cluster.pid}' first, which leaves pods running`,
  );
}

/** A service that starts meanwhile fails on bad settings, and does not go back to earlier ones. */
function announceInstallation(): Disposable {
  writeAtomic(INSTALLER_FILE, JSON.stringify(identifyProcess(process.pid)));
  return { [Symbol.dispose]: () => rmSync(INSTALLER_FILE, { force: true }) };
}

type Started = Unit & { before: ReturnType<typeof stateOf> };

/** Undoes the installation, and returns a sentence that describes the resulting state. */
async function rollBack(
  { root, init }: Installation,
  started: readonly Started[],
  undo: Undo,
): Promise<string> {
  for (const { name } of started) {
    try {
      await init.stop(unitNameOf(name));
    } catch (error) {
      // An init system that could not start the unit may fail to stop it too. The files must be
      // restored anyway.
      process.stderr.write(`kubun: ${(error as Error).message}\n`);
    }
  }
  for (const step of undo.toReversed()) step();
  if (root === "") init.reload();
  const running = started.filter(({ before }) => before !== "stopped");
  for (const unit of running) {
    const cluster = unit.dir?.read();
    if (cluster) await newGuard(cluster).handOver();
    if (unit.before === "service") await restart(init, unit);
    else await startWithSavedSpec(roleOf(cluster) === "worker" ? "join" : "up", unit.dir!);
  }
  if (running.some(({ before }) => before === "service"))
    return "The previous installation was restored and is running.";
  const states = started.map(({ name, dir, before }) =>
    before === "detached"
      ? `; ${clusterTitle(dir!)} is running as before`
      : `; ${unitNameOf(name)} is not running`,
  );
  return `The installation was undone${states.join("")}.`;
}

/**
 * Installs and starts the units. A service takes over a detached cluster with its pods. An error
 * also says what is running afterwards.
 */
export async function install(installation: Installation, progress: Progress): Promise<void> {
  const { root, init, units } = installation;
  const toStart = units
    .filter(({ shouldStart }) => shouldStart)
    .map((unit) => ({ ...unit, before: stateOf(installation, unit) }));
  const [undo, started]: [Undo, Started[]] = [[], []];
  try {
    await progress.run(isExecutable || isDeno ? "program" : "program, compiled into one file", () =>
      replaceProgram(installation, undo),
    );
    for (const unit of units) {
      if (unit.settings !== undefined)
        writeSettings(underRoot(root, settingsFileOf(unit.name)), unit.settings, undo);
      writeUnit(root, init, unit, undo);
    }
    if (root === "") init.reload();
    for (const unit of toStart) {
      using _ = announceInstallation();
      started.push(unit);
      if (unit.before === "detached") await cancelRestart(unit.dir!, unit.dir!.read()!);
      await progress.run(unitNameOf(unit.name), () => restart(init, unit));
    }
  } catch (error) {
    const failed = (rollbackError: Error) =>
      `The previous installation did not start either: ${rollbackError.message}`;
    const state = await rollBack(installation, started, undo).catch(failed);
    removeUnusedDenoPrograms(root);
    throw appendToError(error, state);
  }
  rmSync(underRoot(root, `${INSTALLED_EXECUTABLE}.previous`), { force: true });
  removeUnusedDenoPrograms(root);
}
