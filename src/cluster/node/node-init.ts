// Boots, enters and halts an isolated node. The node has its own PID, mount, cgroup, network, IPC
// and UTS namespaces. Its PID 1 is a shell that reaps orphans, so pods outlive every process
// of kubun. When it ends, so do the node's processes and mounts.
import { existsSync } from "node:fs";
import { join } from "node:path";
import { readJson, writeAtomic } from "../../platform/files.ts";
import { MACHINE_ROOT_VARIABLE } from "../../platform/machine-root.ts";
import { identifyProcess, isProcessAlive, type ProcessId, run } from "../../platform/process.ts";
import { removeTree } from "../../platform/remove-tree.ts";
import { systemDirectories } from "../../platform/runtime/which.ts";
import { shellQuote } from "../../platform/shell-word.ts";
import { hostNamespace } from "../machine/hosts/namespaces.ts";
import { groupsOf } from "../machine/namespaces/choose-groups.ts";
import { execLine } from "../machine/namespaces/delegation.ts";
import type { Groups } from "../machine/namespaces/groups.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import { cgroupRootOf, type NodeHome, nodeHome, nodeName } from "../model/node-layout.ts";
import { remedy } from "../model/remedy.ts";
import { WAITING_SHELL } from "../processes/launch.ts";
import type { EnterOptions } from "./node-hosts.ts";
import { REBOOT_FIFO, stoppedFile, writeNodePrograms } from "./node-programs.ts";
import { mountNodeRoot, type NodeRoot, unmountNodeRoot } from "./node-root.ts";
import { containerdPaths, embeddedPaths } from "./runtime.ts";

const cgroupOf = (cluster: ClusterFile, index: number): string =>
  `/${hostNamespace(cluster.id, index)}`;

const initFile = ({ runDir }: ClusterFile, index: number): string =>
  join(runDir, `init${index + 1}.json`);

/** The node's PID 1, as the machine sees it. Undefined if the node does not run. */
export function initOf(cluster: ClusterFile, index: number): ProcessId | undefined {
  const init = readJson<ProcessId>(initFile(cluster, index));
  return init && isProcessAlive(init) ? init : undefined;
}

/** Undefined unless the user has switched the node off. */
export function stoppedNotice(cluster: ClusterFile, index: number): string | undefined {
  if (!existsSync(stoppedFile(cluster, index))) return undefined;
  const name = nodeName(cluster, index);
  return `node ${name} is stopped: start it with ${remedy(`hosts start ${name}`)}`;
}

const OLD_ROOT = "/run/.old-root";
const BOOTED = "booted";

/** SIGRTMIN+5, with which kured asks systemd to reboot. */
const REBOOT_SIGNAL = 39;

/** `wait` reaps the orphans, and returns for a signal. */
const INIT_LOOP = `trap exit ${REBOOT_SIGNAL}
while :; do { read _ <>${REBOOT_FIFO} && kill -${REBOOT_SIGNAL} 1 || sleep 2147483647; } & wait; done`;

/** The script of PID 1. It closes its output once the node is ready. */
function initScript({ tree, aliases }: NodeRoot, groups: Groups, marks: readonly string[]): string {
  const environment = ['PATH="$PATH"', ...marks].join(" ");
  return [
    `PATH=$PATH:${systemDirectories.join(":")}`,
    "umask 022",
    `mount -n -t proc -o nosuid,nodev,noexec proc ${shellQuote(tree.resolve("/proc"))}`,
    `pivot_root ${shellQuote(tree.root)} ${shellQuote(tree.ensureDirectory(OLD_ROOT))}`,
    "cd /",
    `umount -n -l ${OLD_ROOT}`,
    ...groups.mountCommands(),
    // The aliases come after this, so that a mount at either of their paths appears at the other.
    "mount -n --make-rshared /",
    ...aliases.map(
      ({ perNodePath, wellKnownPath }) =>
        `mount -n --rbind ${shellQuote(perNodePath)} ${shellQuote(wellKnownPath)}`,
    ),
    `mkfifo -m 600 ${REBOOT_FIFO}`,
    `echo ${BOOTED}`,
    `exec env -i ${environment} sh -c ${shellQuote(INIT_LOOP)} init >/dev/null 2>&1`,
  ].join("\n");
}

const shell = (...lines: string[]): string[] => ["sh", "-ec", lines.join("\n")];

/**
 * Starts PID 1, and prints its PID. It gets a session of its own, because the supervisor kills the
 * main process's whole group.
 */
function bootCommand(cluster: ClusterFile, cgroup: string, root: NodeRoot): string[] {
  const groups = groupsOf(cluster);
  const marks = [cgroupRootOf(cluster.id), cgroup].flatMap(groups.environmentOf);
  const script = initScript(root, groups, marks);
  const init = ["setsid", "unshare", "--mount", "--propagation=slave", ...shell(script)];
  // The first child of the process that has unshared the PID namespace is its PID 1.
  const parent = shell(
    ...groups.joinCommands(join(cgroup, "init")),
    `${init.map(shellQuote).join(" ")} &`,
    "echo $!",
  );
  const enter = [
    "nsenter",
    ...Object.entries(root.namespaces).map(([kind, file]) => `--${kind}=${file}`),
  ];
  return shell(
    ...groups.joinCommands(cgroup),
    execLine([...enter, "unshare", "--cgroup", "--pid", ...parent]),
  );
}

/** Kills the node's processes, as a power cut does. Idempotent. */
export async function haltNode(cluster: ClusterFile, home: NodeHome): Promise<void> {
  await groupsOf(cluster).remove(cgroupOf(cluster, home.index));
  unmountNodeRoot(home.index);
  // On a machine, a reboot empties /run. The runtimes learn from that that their pods are gone.
  for (const path of [embeddedPaths(home).runDir, containerdPaths(home).state])
    await removeTree(path);
}

/** Boots the node unless it runs. Its network namespace must exist. */
export async function bootNode(
  dir: DataDir,
  cluster: ClusterFile,
  index: number,
  address: string,
): Promise<void> {
  const home = nodeHome(dir, cluster, index);
  if (initOf(cluster, index)) return writeNodePrograms(dir, cluster, home);
  const cgroup = cgroupOf(cluster, index);
  const groups = groupsOf(cluster);
  await haltNode(cluster, home);
  const root = await mountNodeRoot(dir, cluster, home, address);
  for (const path of [cgroup, join(cgroup, "init")]) groups.create(path);
  const { stdout, stderr } = await run(bootCommand(cluster, cgroup, root));
  const pid = /^\d+$/m.exec(stdout)?.[0];
  const init = pid && stdout.includes(BOOTED) ? identifyProcess(Number(pid)) : undefined;
  if (!init)
    throw new Error(
      `node ${nodeName(cluster, index)} did not boot: ${stderr.trim() || "its first process exited"}`,
    );
  groups.passOnControllers(cgroup);
  await writeNodePrograms(dir, cluster, home);
  writeAtomic(initFile(cluster, index), JSON.stringify(init));
}

/**
 * It leaves Ctrl-C to the command. Its own error output is closed, because it would report the
 * signal that ended the command.
 */
const WAIT_SCRIPT = 'trap : INT QUIT; exec 8>&2 2>/dev/null; (exec "$@" 2>&8 8>&-); exit';

/** Wraps a command so that it runs in an isolated node. Throws if the node does not run. */
export function enterNodeCommand(
  cluster: ClusterFile,
  index: number,
  { cgroup = "init", netns, isUsers }: EnterOptions = {},
): string[] {
  const init = initOf(cluster, index);
  if (!init)
    throw new Error(
      stoppedNotice(cluster, index) ?? `node ${nodeName(cluster, index)} is not running`,
    );
  const group = join(cgroupOf(cluster, index), cgroup);
  const groups = groupsOf(cluster);
  groups.create(group);
  const namespaces = [
    "--pid",
    "--mount",
    "--cgroup",
    "--ipc",
    "--uts",
    netns ? `--net=${netns}` : "--net",
  ];
  const enter = [
    "nsenter",
    "--no-fork",
    `--target=${init.pid}`,
    ...namespaces,
    "sh",
    "-c",
    WAIT_SCRIPT,
    WAITING_SHELL,
  ];
  const machineRoot = isUsers ? [] : ["exec 9</", `export ${MACHINE_ROOT_VARIABLE}=9`];
  return [
    ...shell(
      ...groups.joinCommands(group),
      ...machineRoot,
      "unset TMPDIR",
      `${execLine(enter)} "$@"`,
    ),
    WAITING_SHELL,
  ];
}
