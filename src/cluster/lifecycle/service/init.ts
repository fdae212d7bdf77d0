// The init systems that services are installed for.
import { existsSync } from "node:fs";
import { setTimeout as delay } from "node:timers/promises";
import { UsageError } from "../../../api/options/usage-error.ts";
import { readText } from "../../../platform/files.ts";
import { identifyProcess, runSync } from "../../../platform/process.ts";
import { pollUntil, retry } from "../../../platform/time/wait.ts";
import type { Service } from "./service.ts";
import { openrcScript, systemdUnit } from "./units.ts";

export interface InitSystem {
  readonly name: "systemd" | "openrc";
  /** The path of a unit's file. */
  unitFile(unit: string): string;
  readonly unitFileMode: number;
  /** The path of the symbolic link that enables the unit at boot. */
  enableLink(unit: string): string;
  renderUnit(service: Service): string;
  /** Reloads the unit files. */
  reload(): void;
  /** Resolves once the unit is ready. Rejects if it exits instead. */
  restart(unit: string): Promise<void>;
  stop(unit: string): Promise<void>;
  /** Keeps the unit from starting its program, which the caller is about to stop, again. */
  preventRestart(unit: string): Promise<void>;
  /** Whether the unit is running. False if its program has exited since the unit was started. */
  isRunning(unit: string): boolean;
  /** The unit's last error, and the command that prints its log. */
  describeFailure(unit: string): string;
  /** Files that the init system leaves behind when a unit is removed. */
  leftoverFiles(unit: string): string[];
}

function runOrThrow(program: string, ...args: string[]): string {
  const { code, stdout, stderr } = runSync([program, ...args]);
  if (code !== 0)
    throw new Error(`'${[program, ...args].join(" ")}' failed: ${(stderr || stdout).trim()}`);
  return stdout;
}

/**
 * Extracts kubun's last error from a log. Omits the line about the cluster's state, which would be
 * stale after a rollback.
 */
function exitMessage(unit: string, log: string, logCommand: string): string {
  const lines = log.trimEnd().split("\n").slice(-LOG_LINES);
  const error = lines
    .slice(lines.findLastIndex((line) => line.startsWith("kubun: ")))
    .filter((line) => !/^The (cluster|node) in /.test(line));
  return `${unit} exited: ${error.join("\n").replace(/^kubun: /, "") || "no output"} (for details, run '${logCommand}')`;
}

const LOG_LINES = 12;
/**
 * How long to wait after a start, in milliseconds, to detect a component that exits because of
 * invalid settings.
 */
const EARLY_EXIT_WAIT = 1000;
/** Milliseconds. A unit that is still starting after the timeout is left to continue. */
const POLL_INTERVAL = 200;
const START_TIMEOUT = 120_000;

const systemd: InitSystem = {
  name: "systemd",
  unitFile: (unit) => `/etc/systemd/system/${unit}.service`,
  unitFileMode: 0o644,
  enableLink: (unit) => `/etc/systemd/system/multi-user.target.wants/${unit}.service`,
  renderUnit: systemdUnit,
  reload: () => void runOrThrow("systemctl", "daemon-reload"),
  async restart(unit) {
    // Resets the start rate limit.
    runSync(["systemctl", "reset-failed", unit]);
    runOrThrow("systemctl", "restart", "--no-block", unit);
    const isActive = (): boolean => {
      const state = runOrThrow(
        "systemctl",
        "show",
        "--property=ActiveState,SubState,NRestarts,Job",
        unit,
      );
      if (/^ActiveState=active$/m.test(state) && !/^Job=[1-9]/m.test(state)) return true;
      if (/^ActiveState=failed$/m.test(state) || /^NRestarts=[1-9]/m.test(state))
        throw new Error(systemd.describeFailure(unit));
      return false;
    };
    await delay(POLL_INTERVAL);
    await pollUntil(isActive, { interval: POLL_INTERVAL, timeout: START_TIMEOUT });
  },
  stop: async (unit) => void runOrThrow("systemctl", "stop", unit),
  async preventRestart(unit) {
    // An active unit ends with its program. This must not wait, since a shutdown calls it too.
    if (runSync(["systemctl", "is-active", unit]).stdout.trim() === "activating")
      runOrThrow("systemctl", "stop", "--no-block", unit);
  },
  // A unit that waits for the network or a control plane counts as running.
  isRunning: (unit) =>
    /^(SubState=(running|start)|Job=[1-9]\d*)$/m.test(
      runOrThrow("systemctl", "show", "--property=SubState,Job", unit),
    ),
  describeFailure: (unit) =>
    exitMessage(
      unit,
      runOrThrow("journalctl", "-u", unit, "-t", "kubun", "-n", String(LOG_LINES), "-o", "cat"),
      `journalctl -u ${unit}`,
    ),
  leftoverFiles: () => [],
};

/**
 * OpenRC loses track of a service if its script is killed: it takes a death by SIGPIPE for success.
 * So rc-service has a session of its own, and writes to a shell that outlives this command.
 */
function runRcService(unit: string, verb: string): void {
  const script = 'output=$(rc-service "$@" 2>&1); code=$?; printf %s "$output"; exit $code';
  const { code, stdout, stderr } = runSync(["setsid", "sh", "-c", script, "sh", unit, verb]);
  if (code !== 0)
    throw new Error(`'rc-service ${unit} ${verb}' failed: ${stdout || stderr.trim()}`);
}

/** That of a killed command may still be running, and OpenRC refuses a second one. */
async function rcService(unit: string, verb: string): Promise<void> {
  await retry(() => runRcService(unit, verb), {
    interval: POLL_INTERVAL,
    timeout: START_TIMEOUT,
    isRetriable: (error) => /is already (starting|stopping)|by something else/.test(String(error)),
  });
}

const openrc: InitSystem = {
  name: "openrc",
  unitFile: (unit) => `/etc/init.d/${unit}`,
  unitFileMode: 0o755,
  enableLink: (unit) => `/etc/runlevels/default/${unit}`,
  renderUnit: openrcScript,
  reload: () => {},
  async restart(unit) {
    await rcService(unit, "restart");
    // rc-service returns before the program can fail.
    await delay(EARLY_EXIT_WAIT);
    if (!openrc.isRunning(unit)) throw new Error(openrc.describeFailure(unit));
  },
  stop: (unit) => rcService(unit, "stop"),
  // OpenRC also restarts a program that has exited normally.
  preventRestart: (unit) => openrc.stop(unit),
  isRunning(unit) {
    // The service stays "started" while supervise-daemon restarts a program that keeps exiting.
    const [pid, restarts] = ["child_pid", "start_count"].map((name) =>
      Number(readText(`/run/openrc/options/${unit}/${name}`) ?? 0),
    );
    return (
      existsSync(`/run/openrc/started/${unit}`) &&
      restarts === 0 &&
      (!pid || identifyProcess(pid) !== undefined)
    );
  },
  describeFailure: (unit) =>
    exitMessage(unit, readText(`/var/log/${unit}.log`) ?? "", `tail /var/log/${unit}.log`),
  leftoverFiles: (unit) => [`/var/log/${unit}.log`],
};

export const initSystems = { systemd, openrc } as const;

export function runningInitSystem(): InitSystem | undefined {
  if (existsSync("/run/systemd/system")) return systemd;
  return existsSync("/run/openrc") ? openrc : undefined;
}

/** Detects the init system. Throws UsageError if it is not supported. */
export function detectInitSystem(): InitSystem {
  const init = runningInitSystem();
  if (init) return init;
  throw new UsageError(
    "neither systemd nor OpenRC is running: 'kubun up --name NAME --detach' starts a cluster without a service, and --root DIR --init systemd installs into a file system that is booted later",
  );
}
