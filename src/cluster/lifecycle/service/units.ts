// The texts of systemd's units and OpenRC's scripts.

import { SERVICE_VARIABLE } from "../../model/service-variable.ts";
import type { Service } from "./service.ts";
import {
  GENERATED_MARKER,
  INSTALLED_EXECUTABLE,
  leavesContainersRunning,
  settingsFileOf,
  unitNameOf,
  workingDirOf,
} from "./service.ts";

/** Seconds that a component may take to stop. `up` stops its components one after another. */
const STOP_TIMEOUT = 90;

/** Quotes one item of a list in a unit file. */
const systemdWord = (text: string): string =>
  `"${text.replace(/["\\]/g, "\\$&").replaceAll("%", "%%")}"`;

/** The units that could mount this path or a parent, named as by `systemd-escape --path`. */
function mountUnitsOf(path: string): string[] {
  const hex = (text: string): string => Buffer.from(text).toString("hex").replace(/../g, "\\x$&");
  const names = path
    .slice(1)
    .replace(/^\.|[^\w:./]+/g, hex)
    .split("/");
  return names.map((_, i) => `${names.slice(0, i + 1).join("-")}.mount`);
}

/**
 * systemd never retries a unit whose required mount has timed out. A cluster that has run waits for
 * its directory itself; any other could be created below the empty mount point.
 */
function mountDependencies(dataDir: string, hasRun = false): string {
  if (!hasRun) return `RequiresMountsFor=${systemdWord(dataDir)}\n`;
  const units = mountUnitsOf(dataDir).join(" ");
  return `Wants=${units}\nAfter=${units}\n`;
}

/** A unit for systemd 232 or later. */
export function systemdUnit({ name: command, service, dataDir, shouldStart }: Service): string {
  return `${GENERATED_MARKER}
# Flags are in ${settingsFileOf(command)}. For settings of the unit: systemctl edit ${unitNameOf(command)}
[Unit]
Description=kubun: ${service}
Wants=network-online.target
After=network-online.target${command === "up" ? " containerd.service" : ""}
# Never give up: a missing address, a busy port or a full disk may pass.
StartLimitIntervalSec=0
${dataDir ? mountDependencies(dataDir, shouldStart) : ""}
[Service]
Type=notify
Environment=${SERVICE_VARIABLE}=1
ExecStart=${INSTALLED_EXECUTABLE} ${command} --config=${settingsFileOf(command)}
WorkingDirectory=${workingDirOf(command)}
# It may wait for other components, or for images.
TimeoutStartSec=infinity
TimeoutStopSec=${STOP_TIMEOUT}
Restart=on-failure
RestartSec=2
LimitNOFILE=1048576
LimitNPROC=infinity
LimitCORE=infinity
TasksMax=infinity
${leavesContainersRunning(command) ? "# Containers keep running while the service is stopped, and the next start adopts them.\nKillMode=process\nDelegate=yes\n" : ""}
[Install]
WantedBy=multi-user.target
`;
}

/** A script for OpenRC 0.21 or later, which has supervise-daemon. */
export function openrcScript({ name: command, service }: Service): string {
  const unit = unitNameOf(command);
  return `#!/sbin/openrc-run
${GENERATED_MARKER}
# Flags are in ${settingsFileOf(command)}; settings of the service may stand in /etc/conf.d/${unit}.
description="kubun: ${service}"
supervisor="supervise-daemon"
command="${INSTALLED_EXECUTABLE}"
command_args="${command} --config=${settingsFileOf(command)}"
directory="${workingDirOf(command)}"
pidfile="/run/${unit}.pid"
output_log="/var/log/${unit}.log"
error_log="/var/log/${unit}.log"
respawn_delay="2"
respawn_max="0"
retry="TERM/${STOP_TIMEOUT}/KILL/5"
rc_ulimit="-n 1048576"
export ${SERVICE_VARIABLE}=1

depend() {
	want net
	after localmount netmount net firewall
}
`;
}
