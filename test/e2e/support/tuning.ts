// The runner tunes Bun and Go through the environment. Tests pass that on where a login, sudo or a
// container would drop it.
import { shortLivedProcesses } from "../../../scripts/tests/process.ts";

/** The variables that this process has. There are none in `test:all` and in benchmarks. */
export const tuning: Readonly<Record<string, string>> = Object.fromEntries(
  Object.entries(shortLivedProcesses).filter(([name, value]) => process.env[name] === value),
);

/** As NAME=VALUE. */
export const tuningAssignments: readonly string[] = Object.entries(tuning).map(
  ([name, value]) => `${name}=${value}`,
);

/** A shell command after which sudo keeps the variables. It needs an /etc of the test's own. */
export const SUDO_KEEPS_TUNING = `echo 'Defaults env_keep += "${Object.keys(shortLivedProcesses).join(" ")}"' >/etc/sudoers.d/tuning`;
