// Runs a program as the user who ran sudo.
import { existsSync } from "node:fs";
import { parentPidOf, procFile } from "../../platform/process-table.ts";
import { invokingHome, type Owner } from "./user.ts";

/** Returns the command prefix that switches to the user. */
export const becomeUser = ({ uid, gid }: Owner): string[] => [
  "setpriv",
  `--reuid=${uid}`,
  `--regid=${gid}`,
  "--init-groups",
  "--",
];

/**
 * Returns the invoking user's HOME, USER, LOGNAME and XDG_RUNTIME_DIR, which sudo replaces with
 * root's values or removes.
 */
export function loginVariables({ uid }: Owner): NodeJS.ProcessEnv {
  const runtimeDir = `/run/user/${uid}`;
  const login = process.env.SUDO_USER;
  return {
    HOME: invokingHome(),
    USER: login,
    LOGNAME: login,
    XDG_RUNTIME_DIR: existsSync(runtimeDir) ? runtimeDir : undefined,
  };
}

/**
 * Reads the user's original environment from the ancestor sudo process. sudo filters only the
 * environment of the command it runs.
 */
function environmentOfSudo(): NodeJS.ProcessEnv {
  let pid = parentPidOf(process.pid);
  while (pid && !/^sudo\b/.test(procFile(pid, "comm") ?? "")) pid = parentPidOf(pid);
  try {
    const entries = pid ? (procFile(pid, "environ")?.split("\0") ?? []) : [];
    return Object.fromEntries(
      entries.filter((entry) => entry.includes("=")).map((entry) => entry.split(/=(.*)/s, 2)),
    );
  } catch (error) {
    // Root of a container lacks CAP_SYS_PTRACE.
    if ((error as NodeJS.ErrnoException).code === "EACCES") return {};
    throw error;
  }
}

/**
 * The environment that the user had before sudo, with the variables that were passed through it.
 */
export function userEnvironment(user: Owner): NodeJS.ProcessEnv {
  const passed = Object.entries(process.env).filter(
    ([name]) => !/^(SUDO_.*|PATH|HOME|USER|LOGNAME|MAIL|SHELL)$/.test(name),
  );
  return {
    PATH: process.env.PATH,
    ...loginVariables(user),
    ...environmentOfSudo(),
    ...Object.fromEntries(passed),
  };
}
