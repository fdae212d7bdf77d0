// The cgroup that holds all processes of a rootless cluster. It is a delegated scope of the user's
// systemd, or a child of the cgroup that KUBUN_CGROUP names. For root, it is a child of the root
// cgroup.
//
//   host/                 the network helper and the port forwarder
//   node/                 what the cluster sees as the root
//     init/               the cluster's own processes
//     kubun-ID-nodeN/     what an isolated node sees as the root
//       init/             its init, kubelet and container runtime
//       control-plane/    on the first node, so that starting many pods does not starve the API
//                         server
//       addons/           on the first node: DNS, the gateway and the registry
import { chmodSync, existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { readText } from "../../../platform/files.ts";
import {
  cgroupDir,
  cgroupDirs,
  cgroupPids,
  cgroups,
  cgroupWriteError,
  createCgroup,
  killCgroup,
  removeCgroup,
} from "../../../platform/linux/cgroup.ts";
import { enableControllers } from "../../../platform/linux/cgroup-limits.ts";
import { shellQuote } from "../../../platform/shell-word.ts";
import { isRoot } from "../../model/user.ts";
import { delegateCgroupRoot } from "../cgroup-root.ts";
import { type Groups, KILL_TIMEOUT, type SpawnCommand } from "./groups.ts";

export const HOST_CGROUP = "host";
export const NODE_CGROUP = "node";
export const INIT_CGROUP = "node/init";

/**
 * Seconds that systemd gives the processes at logout and shutdown. A container's first process
 * often ignores SIGTERM.
 */
const STOP_TIMEOUT = 10;

/** A cgroup that an administrator has delegated to this user, as a path such as /users/jo. */
export const configuredCgroupParent = (): string | undefined =>
  isRoot() ? "/" : process.env.KUBUN_CGROUP || undefined;

export const hasUserManager = (): boolean =>
  existsSync(join(process.env.XDG_RUNTIME_DIR || "/nonexistent", "systemd/private"));

export const userManagerCgroup = (uid = process.getuid!()): string =>
  `/user.slice/user-${uid}.slice/user@${uid}.service`;

/** Whether the user's systemd can give a cluster a scope with cgroups below it. */
export const hasDelegatedCgroup = (): boolean =>
  cgroups().version === 2 &&
  hasUserManager() &&
  cgroupWriteError(userManagerCgroup()) === undefined;

export const controllersOf = (group: string): string[] =>
  (readText(join(cgroupDir("", group) ?? "/nonexistent", "cgroup.controllers")) ?? "")
    .split(/\s+/)
    .filter(Boolean);

const nameOf = (clusterId: string): string => `kubun-${clusterId}`;

/** Whether a path is this cluster's, and not that of a cluster whose record was copied. */
export const isClusterCgroup = (clusterId: string, group: string): boolean =>
  group.split("/").at(-1)!.startsWith(nameOf(clusterId));

const isScope = (group: string): boolean => group.endsWith(".scope");

const SCRIPT = "KUBUN_SCRIPT";

/**
 * Runs a shell script, in a new systemd scope if `scope` (extra systemd-run arguments) is given.
 * The script is passed in an environment variable, because systemd-run may expand variables in
 * arguments.
 */
export function launchScript(script: string, scope?: readonly string[]): SpawnCommand {
  const shell = ["sh", "-ec", `eval "$${SCRIPT}"`];
  const env = { [SCRIPT]: `unset ${SCRIPT}\n${script}` };
  return {
    argv: scope
      ? ["systemd-run", "--user", "--scope", "--quiet", "--collect", ...scope, ...shell]
      : shell,
    env,
  };
}

export const execLine = (argv: readonly string[]): string =>
  `exec ${argv.map(shellQuote).join(" ")}`;

function firstProcessCommand(clusterId: string, argv: readonly string[]): SpawnCommand {
  const properties = [
    "Delegate=yes",
    "TasksMax=infinity",
    `TimeoutStopSec=${STOP_TIMEOUT}`,
    `Description=kubun cluster ${clusterId}`,
  ];
  // The PID makes the name unique, because systemd may not have garbage-collected the previous
  // scope yet.
  const scope = [
    `--unit=${nameOf(clusterId)}-${process.pid}`,
    ...properties.map((property) => `--property=${property}`),
  ];
  return launchScript(execLine(argv), configuredCgroupParent() ? undefined : scope);
}

/** Shell commands with which a script moves itself to a cgroup. */
const joinCgroupCommands = (group: string): string[] =>
  Array.from(
    new Set(cgroupDirs(group)),
    (dir) => `echo 0 >${shellQuote(join(dir, "cgroup.procs"))}`,
  );

const CGROUP_ROOT = "/sys/fs/cgroup";

/**
 * Shell commands that mount the machine's hierarchies again, so that they begin at the root of a
 * new cgroup namespace.
 */
export function mountCgroupsCommands(access: "ro" | "rw"): string[] {
  const { version, hierarchies } = cgroups();
  if (version === 2 || hierarchies.length === 0)
    return [`mount -n -o ${access} -t cgroup2 cgroup2 ${CGROUP_ROOT}`];
  const visible = [
    ...new Map(hierarchies.map((hierarchy) => [hierarchy.mountPoint, hierarchy])).values(),
  ];
  const mounts = visible.map(({ mountPoint, controllers }) => {
    const names = controllers.filter((name) => !name.startsWith("release_agent=")).join();
    return `mount -n -o ${access} -t ${names ? `cgroup -o ${names}` : "cgroup2"} cgroup ${shellQuote(mountPoint)}`;
  });
  const mountPoints = visible.map(({ mountPoint }) => shellQuote(mountPoint));
  return [
    `mount -n -t tmpfs -o mode=755 tmpfs ${CGROUP_ROOT}`,
    `mkdir -p ${mountPoints.join(" ")}`,
    ...mounts,
  ];
}

/**
 * Runs a script in one of a cluster's cgroups. A user may move a process only within the delegated
 * cgroup subtree, so systemd-run first moves the process out of the login session's cgroup.
 */
function commandInCgroup(group: string, child: string, script: string): SpawnCommand {
  return launchScript(
    [...joinCgroupCommands(join(group, child)), script].join("\n"),
    isScope(group) ? [] : undefined,
  );
}

/** The cgroup of a cluster whose first process has this ID. */
function clusterCgroupOf(clusterId: string, pid: number): string {
  const parent = configuredCgroupParent();
  const group = parent
    ? join("/", parent, nameOf(clusterId))
    : (/^0::(.*)$/m.exec(readText(`/proc/${pid}/cgroup`) ?? "")?.[1] ?? "");
  if (!isClusterCgroup(clusterId, group))
    throw new Error(`systemd did not move process ${pid} into a scope: it is in ${group}`);
  return group;
}

/**
 * Creates the cgroup of a cluster that root runs, and enables its controllers. A rootless cluster
 * gets a delegated one.
 */
function createClusterCgroup(group: string): void {
  delegateCgroupRoot();
  createCgroup(group);
  if (cgroups().version === 2) return enableControllers(group);
  const cpuset = cgroupDir("cpuset", group);
  if (cpuset === undefined) return;
  // A new cpuset takes no process until it has CPUs and memory nodes.
  for (const file of ["cpuset.cpus", "cpuset.mems"])
    writeFileSync(join(cpuset, file), readText(join(cpuset, "..", file)) ?? "");
  writeFileSync(join(cpuset, "cgroup.clone_children"), "1");
}

function createOpenCgroup(group: string): void {
  createCgroup(group);
  // Whatever the umask, containers that are not root have to reach their cgroups below it.
  for (const dir of cgroupDirs(group)) chmodSync(dir, 0o755);
}

/**
 * Moves the only process of a cgroup to a new child, so that the cgroup can pass its controllers
 * on.
 */
function moveToChildCgroup(group: string, child: string, pid: number): void {
  createOpenCgroup(join(group, child));
  for (const dir of cgroupDirs(join(group, child)))
    writeFileSync(join(dir, "cgroup.procs"), String(pid));
  passOnControllers(group);
}

/** Enables all controllers for the children of a cgroup that has no process of its own. */
function passOnControllers(group: string): void {
  if (cgroups().version === 1) return;
  const names = controllersOf(group).map((name) => `+${name}`);
  writeFileSync(join(cgroupDir("", group)!, "cgroup.subtree_control"), names.join(" "));
}

export const cgroupGroups: Groups = {
  firstProcessCommand,
  recordOf: (clusterId, pid) => ({ cgroup: clusterCgroupOf(clusterId, pid) }),
  createForCluster(group, pid) {
    if (isRoot()) createClusterCgroup(group);
    moveToChildCgroup(group, NODE_CGROUP, pid);
    createCgroup(join(group, HOST_CGROUP));
  },
  moveToChild: moveToChildCgroup,
  create: createOpenCgroup,
  passOnControllers,
  joinCommands: joinCgroupCommands,
  environmentOf: () => [],
  commandIn: commandInCgroup,
  mountCommands: () => mountCgroupsCommands("rw"),
  contains: (group, pid) => cgroupPids(group).includes(pid),
  canJoin: (group) => cgroupWriteError(join(group, INIT_CGROUP)) === undefined,
  async remove(group) {
    await killCgroup(group, KILL_TIMEOUT);
    await removeCgroup(group, KILL_TIMEOUT);
  },
};
