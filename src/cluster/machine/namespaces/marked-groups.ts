// Groups on a machine that gives the cluster no cgroup. An environment variable marks their
// processes, and the rest are found from those.
import {
  killProcesses,
  namespaceOf,
  type ProcessRow,
  processTable,
  withDescendants,
} from "../../../platform/linux/process-search.ts";
import { envVarOf, ifReadable, procFile } from "../../../platform/process-table.ts";
import { cgroupRootOf } from "../../model/node-layout.ts";
import { execLine, launchScript, mountCgroupsCommands } from "./delegation.ts";
import { type Groups, KILL_TIMEOUT, type SpawnCommand } from "./groups.ts";

/** Only whole clusters and whole nodes are killed, so a group shares the mark of its top level. */
const variableOf = (group: string): string =>
  `KUBUN_GROUP_${group.split("/")[1]!.replace(/\W/g, "_")}`;

const hasVariable = (group: string, pid: number): boolean =>
  ifReadable(() => envVarOf(pid, variableOf(group))) !== undefined;

/**
 * A container has an environment of its own, but a mount that names the cgroup it would have had.
 * That finds it after kubun and conmon were killed.
 */
const isContainerOf = (group: string, pid: number): boolean =>
  mountinfoOf(pid).includes(` - tmpfs ${group}/`);

function mountinfoOf(pid: number): string {
  try {
    return ifReadable(() => procFile(pid, "mountinfo")) ?? "";
  } catch (error) {
    // A zombie has no mounts.
    if ((error as NodeJS.ErrnoException).code === "EINVAL") return "";
    throw error;
  }
}

/**
 * The marked processes, all others in a rootless cluster's user namespace, and their descendants.
 * Those include the orphans of an isolated node, whose init adopts them.
 */
function membersOf(group: string): ProcessRow[] {
  const table = processTable();
  const own = namespaceOf(process.pid, "user");
  const foreign = new Map<number, string>();
  for (const { pid } of table) {
    const namespace = namespaceOf(pid, "user");
    if (namespace !== undefined && namespace !== own) foreign.set(pid, namespace);
  }
  const marked = new Set(
    table
      .map(({ pid }) => pid)
      .filter((pid) => hasVariable(group, pid) || (foreign.has(pid) && isContainerOf(group, pid))),
  );
  const namespaces = new Set([...marked].flatMap((pid) => foreign.get(pid) ?? []));
  return withDescendants(table, ({ pid }) => marked.has(pid) || namespaces.has(foreign.get(pid)!));
}

function markedScript(group: string, script: string): SpawnCommand {
  const { argv, env } = launchScript(script);
  // /proc shows only the environment that a process started with, so `export` would miss subshells.
  return { argv, env: { ...env, [variableOf(group)]: "1" } };
}

export const markedGroups: Groups = {
  firstProcessCommand: (clusterId, argv) => markedScript(cgroupRootOf(clusterId), execLine(argv)),
  recordOf: (clusterId) => ({ cgroup: cgroupRootOf(clusterId), withoutCgroups: true }),
  createForCluster() {},
  moveToChild() {},
  create() {},
  passOnControllers() {},
  joinCommands: (group) => [`export ${variableOf(group)}=1`],
  environmentOf: (group) => [`${variableOf(group)}=1`],
  commandIn: (group, _child, script) => markedScript(group, script),
  // runc needs a hierarchy. Being read-only, it shows the processes inside that they have none.
  mountCommands: () => mountCgroupsCommands("ro"),
  contains: hasVariable,
  canJoin: () => true,
  remove: (group) => killProcesses(() => membersOf(group), group.slice(1), KILL_TIMEOUT),
};
