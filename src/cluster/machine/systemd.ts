// Creates two transient systemd units. A scope keeps systemd from killing the cluster when the
// login session ends. A service stops the pods at shutdown, when systemd would otherwise wait 90
// seconds for containers, which belong to no unit.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { readText, writeAtomic } from "../../platform/files.ts";
import { logger } from "../../platform/log.ts";
import { mustRun, run } from "../../platform/process.ts";
import { selfCommand } from "../../platform/program.ts";
import { shellQuote } from "../../platform/shell-word.ts";
import { pollUntil } from "../../platform/time/wait.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import { isRoot } from "../model/owner.ts";

const log = logger("kubun");

/** Seconds that pods get to stop at shutdown, and the timeout of the whole `down`. */
const SHUTDOWN_GRACE = 30;
const SHUTDOWN_TIMEOUT = 60;
/** Milliseconds that systemd gets to answer, or to move this process. */
const TIMEOUT = 10_000;
/** Set for the `down` that the shutdown unit runs. */
const IN_SHUTDOWN_UNIT = "KUBUN_IN_SHUTDOWN_UNIT";

type Cluster = Pick<ClusterFile, "id" | "runDir">;

const shutdownUnit = ({ id }: Cluster): string => `kubun-${id}-shutdown.service`;
const shutdownScript = ({ runDir }: Cluster): string => join(runDir, "shutdown.sh");

/**
 * Whether this process can create systemd units. PID 1 must be systemd: from another PID namespace,
 * it would misread our PID.
 */
const canManageUnits = (): boolean =>
  isRoot() && existsSync("/run/systemd/system") && readText("/proc/1/comm")?.trim() === "systemd";

/**
 * Moves this process, and so all that it starts later, out of the login session. Logs a failure.
 */
export async function moveToSystemdScope(cluster: Cluster): Promise<void> {
  if (!canManageUnits()) return;
  // The scope of an earlier start may still hold conmon processes.
  const scope = `kubun-${cluster.id}-${process.pid}.scope`;
  const properties = [
    ["PIDs", "au", "1", String(process.pid)],
    ["Description", "s", `kubun cluster ${cluster.id}`],
    // So that the OOM kill of one process does not stop the whole scope.
    ["Delegate", "b", "true"],
    ["TasksMax", "t", String(2n ** 64n - 1n)],
    ["CollectMode", "s", "inactive-or-failed"],
    // Units stop in reverse order, so conmon outlives the containers.
    ["Before", "as", "1", shutdownUnit(cluster)],
  ];
  const method = [
    "org.freedesktop.systemd1",
    "/org/freedesktop/systemd1",
    "org.freedesktop.systemd1.Manager",
    "StartTransientUnit",
  ];
  const args = [
    "ssa(sv)a(sa(sv))",
    scope,
    "fail",
    String(properties.length),
    ...properties.flat(),
    "0",
  ];
  try {
    await mustRun(["busctl", "call", ...method, ...args], { timeout: TIMEOUT });
    const isMoved = await pollUntil(() => readText("/proc/self/cgroup")?.includes(scope), {
      interval: 5,
      timeout: TIMEOUT,
    });
    if (!isMoved) throw new Error("systemd did not move the process");
  } catch (error) {
    log.warn("Failed to create a systemd scope; the cluster may stop with this login session", {
      scope,
      err: error,
    });
  }
}

/** Makes systemd run `kubun down` when the machine shuts down. Logs a failure. */
export async function stopAtShutdown(cluster: Cluster, dataDir: string): Promise<void> {
  if (!canManageUnits()) return;
  const unit = shutdownUnit(cluster);
  const down = selfCommand("down", `--data-dir=${dataDir}`, `--grace-period=${SHUTDOWN_GRACE}`);
  const properties = [
    `Description=Stop the pods of kubun cluster ${cluster.id} at shutdown`,
    "Type=oneshot",
    "RemainAfterExit=yes",
    // A script keeps users' paths out of the unit's syntax, and a later start can replace it.
    `ExecStop=-/bin/sh ${shutdownScript(cluster)}`,
    `TimeoutStopSec=${SHUTDOWN_TIMEOUT}`,
    "After=network.target remote-fs.target containerd.service kubun.service",
  ];
  try {
    writeAtomic(
      shutdownScript(cluster),
      `${IN_SHUTDOWN_UNIT}=1 exec ${down.map(shellQuote).join(" ")}\n`,
      0o600,
    );
    const create = [
      "systemd-run",
      "--quiet",
      "--no-block",
      "--collect",
      `--unit=${unit}`,
      ...properties.map((p) => `--property=${p}`),
      "true",
    ];
    const { code, stderr } = await run(create, { timeout: TIMEOUT });
    // The unit is left from an earlier start, after a crash or an upgrade.
    if (code !== 0 && !existsSync(`/run/systemd/transient/${unit}`)) throw new Error(stderr.trim());
  } catch (error) {
    log.warn("Failed to create a systemd unit; running pods may delay a shutdown", {
      unit,
      err: error,
    });
  }
}

/** Removes the unit of `stopAtShutdown` without running it. */
export async function removeShutdownUnit(cluster: Cluster): Promise<void> {
  // Skip this in the `down` that the unit itself runs, where `systemctl stop` would deadlock.
  if (!canManageUnits() || process.env[IN_SHUTDOWN_UNIT] || !existsSync(shutdownScript(cluster)))
    return;
  writeAtomic(shutdownScript(cluster), "", 0o600);
  await run(["systemctl", "stop", shutdownUnit(cluster)], { timeout: TIMEOUT });
}
