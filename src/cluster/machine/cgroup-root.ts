// In cgroup v2, only the machine's root group may both hold processes and pass controllers to
// its children (cgroups(7), "no internal processes"). What a container sees as the root is an
// ordinary group, so its processes move to a child first, as in kind and Docker-in-Docker.

import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { errorCode, errorMessage } from "../../platform/errors.ts";
import { cgroups, cgroupsError } from "../../platform/linux/cgroup.ts";
import { childGroups, groupWords } from "../../platform/linux/cgroup-type.ts";
import { originalValues } from "./changes.ts";

const ROOT = "/sys/fs/cgroup";
const INIT = join(ROOT, "init");
/** Processes may fork while they are moved. */
const MAX_ATTEMPTS = 100;

const original = originalValues("cgroup-root.json");

/**
 * Whether the root group is a container's, can give pods cgroups, and holds processes. The machine's
 * root group has no cgroup.type.
 */
export const isCgroupRootOccupied = (): boolean =>
  cgroups().version === 2 &&
  cgroupsError() === undefined &&
  existsSync(join(ROOT, "cgroup.type")) &&
  groupWords(ROOT, "cgroup.procs").length > 0;

const enabledControllers = (): string[] => groupWords(ROOT, "cgroup.subtree_control");

function setControllers(sign: "+" | "-", names: readonly string[]): void {
  if (names.length > 0)
    writeFileSync(join(ROOT, "cgroup.subtree_control"), names.map((name) => sign + name).join(" "));
}

/** Moves all processes, and then takes a step that is busy while one is left. */
function moveProcesses(from: string, to: string, then: () => void): void {
  for (let attempt = 1; ; attempt++) {
    // 0 stands for a process of another PID namespace.
    for (const pid of groupWords(from, "cgroup.procs").filter((pid) => pid !== "0")) {
      try {
        writeFileSync(join(to, "cgroup.procs"), pid);
      } catch (error) {
        if (errorCode(error) !== "ESRCH") throw error;
      }
    }
    try {
      then();
      return;
    } catch (error) {
      if (errorCode(error) !== "EBUSY" || attempt === MAX_ATTEMPTS) throw error;
    }
  }
}

/** The root's other children, and whether each has processes. */
const describeChildren = (): string =>
  childGroups(ROOT)
    .filter((dir) => dir !== INIT)
    .map((dir) => `${dir} ${readFileSync(join(dir, "cgroup.events"), "utf8").split("\n")[0]}`)
    .join();

/** Undoes `delegateCgroupRoot`, unless another program has begun to use the root's controllers. */
export function restoreCgroupRoot(): void {
  const { controllers, children, hadInit } = original.read();
  if (controllers === undefined) return;
  if (cgroups().version === 2 && !hadInit && children === describeChildren()) {
    setControllers("-", enabledControllers());
    if (existsSync(INIT)) moveProcesses(INIT, ROOT, () => rmdirSync(INIT));
    setControllers("+", controllers.split(" ").filter(Boolean));
  }
  original.clear();
}

/**
 * Moves a container's processes to /init and enables the controllers for pods. Does nothing
 * elsewhere. After a failure, the root is as it was.
 */
export function delegateCgroupRoot(): void {
  if (!isCgroupRootOccupied()) return;
  original.add({
    controllers: enabledControllers().join(" "),
    children: describeChildren(),
    hadInit: existsSync(INIT) ? "yes" : "",
  });
  try {
    // Controllers beside processes make the group "domain threaded", whose children take none.
    setControllers("-", enabledControllers());
    mkdirSync(INIT, { recursive: true });
    const controllers = groupWords(ROOT, "cgroup.controllers").filter((name) =>
      ["cpu", "memory", "pids"].includes(name),
    );
    // From now on no process can join the root group, and `docker exec` joins the group of PID 1.
    moveProcesses(ROOT, INIT, () => setControllers("+", controllers));
  } catch (cause) {
    restoreCgroupRoot();
    throw new Error(
      `cannot move this container's processes from ${ROOT} to ${INIT}, so pods cannot get cgroups (${errorMessage(cause)})`,
      { cause },
    );
  }
}
