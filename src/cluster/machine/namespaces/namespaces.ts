// Creates the Linux namespaces of a rootless cluster, in which an ordinary user is root. The whole
// cluster runs in them, unchanged. A cluster that root runs with isolated nodes gets the same
// namespaces, except for the user namespace. There is no PID namespace, and paths are the same, so
// commands outside find its processes and sockets. Each isolated node has further namespaces inside
// these: see node/node-init.ts.

// biome-ignore lint/style/noRestrictedImports: the process outlives this one
import { spawn } from "node:child_process";
import { closeSync, existsSync, mkdirSync, realpathSync } from "node:fs";
import { dirname, join } from "node:path";
import { readText } from "../../../platform/files.ts";
import { hasReadOnlySysctls } from "../../../platform/linux/proc-sys.ts";
import { identifyProcess, isProcessAlive, run } from "../../../platform/process.ts";
import { selfCommand } from "../../../platform/program.ts";
import { realPath } from "../../../platform/real-path.ts";
import { canConnect } from "../../../platform/runtime/can-connect.ts";
import { shellQuote } from "../../../platform/shell-word.ts";
import { pollUntil } from "../../../platform/time/wait.ts";
import { VERSION } from "../../../platform/version.ts";
import {
  type ClusterFile,
  type ClusterNamespaces,
  NAMESPACE_LAYOUT,
  namespacesOf,
  rootOfNamespaces,
} from "../../model/cluster-file.ts";
import { type DataDir, isRunning } from "../../model/data-dir.ts";
import { envWithinLock } from "../../model/held-locks.ts";
import { ISOLATED_VARIABLE, isRoot, ROOTLESS_VARIABLE } from "../../model/user.ts";
import { runForwardingSignals } from "../../processes/foreground.ts";
import { finishStop } from "../finish-stop.ts";
import { hostNamespace, hostNamespaceFile, ROUTER_INDEX } from "../hosts/namespaces.ts";
import { groupsForNewNamespaces, groupsOf } from "./choose-groups.ts";
import { execLine, HOST_CGROUP, INIT_CGROUP, isClusterCgroup, NODE_CGROUP } from "./delegation.ts";
import type { Groups, SpawnCommand } from "./groups.ts";
import { removeAsMappedRoot, UserNamespaceProcess } from "./id-map.ts";
import { MACHINE_RUN, machinePath, OWN_RESOLV_CONF } from "./machine-paths.ts";
import { dialerSocket, forwarderSocket } from "./port-protocol.ts";
import {
  DNS_RELAY,
  findUplinkHelper,
  hasDefaultRoute,
  resolvConfOf,
  uplinkCommand,
  uplinkSetup,
} from "./uplink.ts";

const LOG = "rootless.log";
/** Starts the line that the log gets when a helper process has failed. */
const EXITED = "exited with code";
/** Milliseconds for the network helper and the port forwarder to start. */
const START_TIMEOUT = 60_000;
/** The failures of those processes after which the start is given up. */
const MAX_FAILURES = 3;

/**
 * What stays visible of /run: the user's sockets, removable disks, the programs of NixOS, and the
 * cluster's directories.
 */
const preservedRunPaths = (clusterDirs: readonly string[]): string[] =>
  [
    "/run/user",
    "/run/media",
    "/run/current-system",
    "/run/wrappers",
    process.env.XDG_RUNTIME_DIR ?? "",
    ...clusterDirs,
  ].filter(
    (path, i, all) =>
      path.startsWith("/run/") &&
      existsSync(path) &&
      !all.slice(0, i).some((other) => other !== "" && `${path}/`.startsWith(`${other}/`)),
  );

/**
 * Links the machine's paths below /run into the cluster's /run, each at its first component that is
 * missing there.
 */
function linkCommands(paths: readonly string[]): string[] {
  const withParents = (path: string): string[] =>
    path.startsWith("/run/") ? [...withParents(dirname(path)), path] : [];
  return paths
    .filter((path) => /^(\/var)?\/run\//.test(path))
    .flatMap((path) => withParents(realPath(path)))
    .map((path) => {
      const link = shellQuote(path);
      const parent = shellQuote(dirname(path));
      const target = shellQuote(machinePath(path));
      // A parent that is the machine's already needs no link, and must not get one.
      const hasOwnParent = `[ -d ${parent} ] && ! [ ${parent} -ef ${shellQuote(machinePath(dirname(path)))} ]`;
      return `if ${hasOwnParent} && ! [ -e ${link} ]; then ln -sf ${target} ${link}; fi`;
    });
}

/**
 * The file of the first node's network namespace, in which the cluster's main process and its
 * commands run too.
 */
const firstNodeNetns = (cluster: ClusterFile): string => hostNamespaceFile(cluster.id, 0);

/**
 * Makes the holder's network namespace the router of isolated nodes, and creates that of the first
 * node.
 */
function routerCommands(cluster: ClusterFile): string[] {
  const router = hostNamespaceFile(cluster.id, ROUTER_INDEX);
  return [
    `ip netns add ${hostNamespace(cluster.id, 0)}`,
    `: >${router}; mount -n --bind /proc/$$/ns/net ${router}`,
    "echo 1 >/proc/sys/net/ipv4/ip_forward",
    "[ ! -e /proc/sys/net/ipv6 ] || echo 1 >/proc/sys/net/ipv6/conf/all/forwarding",
    `nsenter --net=${firstNodeNetns(cluster)} sh -ec 'ip link set lo up; mount -n -t sysfs sysfs /sys'`,
  ];
}

/** Below /proc/sys/net, the cluster sees only its own network namespaces. */
const OWN_NETWORK_SYSCTLS =
  "mount -n --bind /proc/sys/net /proc/sys/net; mount -n -o remount,bind,rw /proc/sys/net";

/** The script of the first process in the new namespaces. It keeps running, to hold them open. */
function holderScript(
  dir: DataDir,
  cluster: ClusterFile,
  userPaths: readonly string[],
  groups: Groups,
): string {
  // The new /run is staged at the cgroup mount point, which is mounted over afterwards anyway.
  const stage = "/sys/fs/cgroup";
  const resolvConf = existsSync("/etc/resolv.conf")
    ? realpathSync("/etc/resolv.conf")
    : OWN_RESOLV_CONF;
  const ownResolvConf = shellQuote(resolvConf.startsWith("/run/") ? resolvConf : OWN_RESOLV_CONF);
  const bindCommand = (path: string, at = path): string => {
    const staged = shellQuote(stage + at.slice("/run".length));
    return `mkdir -p ${staged}; mount -n --rbind ${shellQuote(path)} ${staged}`;
  };
  return [
    "umask 022",
    ...(hasReadOnlySysctls() ? [OWN_NETWORK_SYSCTLS] : []),
    `mount -n -t tmpfs -o mode=755 tmpfs ${stage}`,
    ...preservedRunPaths([cluster.runDir, dir.path]).map((path) => bindCommand(path)),
    bindCommand("/run", MACHINE_RUN),
    `mount -n --move ${stage} /run`,
    `mkdir -p "$(dirname ${ownResolvConf})"`,
    `printf %s ${shellQuote(resolvConfOf(readText("/etc/resolv.conf") ?? ""))} >${ownResolvConf}`,
    ...(resolvConf.startsWith("/run/") ? [] : [`mount --bind ${ownResolvConf} /etc/resolv.conf`]),
    ...linkCommands(userPaths),
    ...(cluster.isolateNodes ? routerCommands(cluster) : ["mount -t sysfs sysfs /sys"]),
    ...groups.mountCommands(),
    "mount --make-rshared /",
    "ip link set lo up",
    `ip address add ${DNS_RELAY.host}/32 dev lo`,
    uplinkSetup,
    "echo",
    "exec sleep 2147483647 >/dev/null 2>&1",
  ].join("\n");
}

/** Whether the cluster's namespaces exist. */
export function namespacesExist(cluster: ClusterFile): boolean {
  const { holder, cgroup } = namespacesOf(cluster);
  return (
    holder !== undefined &&
    cgroup !== undefined &&
    isClusterCgroup(cluster.id, cgroup) &&
    isProcessAlive(holder) &&
    groupsOf(cluster).contains(cgroup, holder.pid)
  );
}

/**
 * Whether the namespaces exist and are fully set up. False if a command was killed while creating
 * or removing them, or if their cgroup has become read-only.
 */
export const canUseNamespaces = (cluster: ClusterFile): boolean =>
  namespacesExist(cluster) &&
  groupsOf(cluster).canJoin(namespacesOf(cluster).cgroup!) &&
  (isRunning(cluster) ||
    existsSync(rootOfNamespaces(cluster) + realPath(forwarderSocket(cluster.runDir))));

const namespaceFields = (namespaces: ClusterNamespaces): Partial<ClusterFile> =>
  isRoot() ? { namespaces } : { rootless: namespaces };

/** The arguments with which nsenter enters the holder's user and mount namespaces. */
const enterHolderCommand = (cluster: ClusterFile): string[] => [
  "nsenter",
  `--target=${namespacesOf(cluster).holder!.pid}`,
  ...(cluster.rootless ? ["--preserve-credentials", "--user"] : []),
  "--mount",
];

/**
 * Starts the network helper and both sides of the port forwarder, which connect the namespaces to
 * the machine. Each is restarted.
 */
async function connect(
  dir: DataDir,
  cluster: ClusterFile,
  cgroup: string,
  pid: number,
): Promise<void> {
  const { runDir } = cluster;
  const helper = findUplinkHelper()!;
  const forwarder = selfCommand("forward-ports", `--run-dir=${runDir}`);
  const loopback = cluster.isolateNodes ? firstNodeNetns(cluster) : "/proc/self/ns/net";
  const dialer = [
    ...enterHolderCommand(cluster),
    "--net",
    ...forwarder,
    `--node-netns=${loopback}`,
  ];
  const restartLoop = (argv: readonly string[]) =>
    `while kill -0 ${pid}; do ${argv.map(shellQuote).join(" ")} || echo ${EXITED} $?; sleep 1; done &`;
  const outside = isRoot() ? [...forwarder, `--router=${cluster.id}:${pid}`] : forwarder;
  const script = [uplinkCommand(helper, pid), outside, dialer].map(restartLoop).join("\n");
  const { argv, env } = groupsOf(cluster).commandIn(cgroup, HOST_CGROUP, script);
  const readLog = (): string => readText(dir.file("log", LOG)) ?? "";
  const log = dir.openLog(LOG);
  const logStart = readLog().length;
  spawn(argv[0]!, argv.slice(1), {
    cwd: "/",
    env: { ...process.env, ...env },
    detached: true,
    stdio: ["ignore", log, log],
  }).unref();
  closeSync(log);
  const isRouted = () => hasDefaultRoute(readText(`/proc/${pid}/net/route`) ?? "");
  // A socket's file exists before its server listens.
  const forwards = async () =>
    (await canConnect({ unix: forwarderSocket(runDir) })) &&
    (await canConnect({ unix: dialerSocket(runDir) }));
  const output = (): string[] => readLog().slice(logStart).trim().split("\n");
  const keepsFailing = (): boolean =>
    output().filter((line) => line.startsWith(EXITED)).length >= MAX_FAILURES;
  const outcome = await pollUntil(
    async () => (isRouted() && (await forwards()) ? "started" : keepsFailing()),
    { interval: 10, timeout: START_TIMEOUT },
  );
  if (outcome === "started") return;
  const reason = [...new Set(output())].join("; ");
  throw new Error(`${isRouted() ? "the port forwarder" : helper} did not start: ${reason}`);
}

/**
 * Creates the namespaces. They are recorded first, so that `down` finds them after a crash.
 * @param userPaths the machine's files and directories that the cluster reads or writes, such as a
 *   kubeconfig
 */
export async function createNamespaces(dir: DataDir, userPaths: readonly string[]): Promise<void> {
  const cluster = dir.read()!;
  mkdirSync(cluster.runDir, { recursive: true, mode: 0o700 });
  const groups = groupsForNewNamespaces();
  // This runs after the IDs are mapped, so that the files of /proc/net and /sys belong to the
  // namespace's root.
  const unshareCommand = [
    "unshare",
    "--mount",
    "--net",
    "--ipc",
    "--uts",
    "--cgroup",
    "--propagation=slave",
    "sh",
    "-ec",
    holderScript(dir, cluster, userPaths, groups),
  ];
  const holder = new UserNamespaceProcess(unshareCommand, (argv) =>
    groups.firstProcessCommand(cluster.id, argv),
  );
  try {
    await holder.nextLine();
    const group = groups.recordOf(cluster.id, holder.pid);
    const { cgroup } = group;
    const recorded = dir.set(
      namespaceFields({
        ...group,
        holder: identifyProcess(holder.pid),
        layout: NAMESPACE_LAYOUT,
        kubunVersion: VERSION,
      }),
    );
    groups.createForCluster(cgroup, holder.pid);
    await holder.release();
    await holder.nextLine();
    groups.moveToChild(join(cgroup, NODE_CGROUP), "init", holder.pid);
    await connect(dir, recorded, cgroup, holder.pid);
  } catch (error) {
    throw new Error(
      `failed to create the namespaces for ${isRoot() ? "isolated nodes" : "a node without root"}: ${(error as Error).message}`,
      { cause: error },
    );
  } finally {
    holder.detach();
  }
}

/**
 * Wraps a command so that it runs as root in the cluster's namespaces, in `cwd`. The namespaces
 * must exist.
 */
function inNamespaces(cluster: ClusterFile, command: readonly string[], cwd = "/"): SpawnCommand {
  const { cgroup } = namespacesOf(cluster);
  const firstNode = rootOfNamespaces(cluster) + firstNodeNetns(cluster);
  const enter = [
    ...enterHolderCommand(cluster),
    existsSync(firstNode) ? `--net=${firstNode}` : "--net",
    "--ipc",
    "--uts",
    "--cgroup",
  ];
  const { argv, env } = groupsOf(cluster).commandIn(
    cgroup!,
    INIT_CGROUP,
    execLine([...enter, "sh", "-c", 'cd "$0" && exec "$@"', cwd, ...command]),
  );
  return { argv, env: { ...env, [cluster.rootless ? ROOTLESS_VARIABLE : ISOLATED_VARIABLE]: "1" } };
}

/** Runs a command in the namespaces on this terminal, and resolves with its exit code. */
export function runInNamespaces(
  dir: DataDir,
  cluster: ClusterFile,
  command: readonly string[],
): Promise<number> {
  const cwd = process.cwd();
  const { argv, env } = inNamespaces(
    cluster,
    command,
    existsSync(rootOfNamespaces(cluster) + cwd) ? cwd : machinePath(cwd),
  );
  const held = dir.lock?.isHeld ? [dir.path] : [];
  return runForwardingSignals(argv[0]!, argv[0]!, argv.slice(1), {
    ...envWithinLock(...held),
    ...env,
  });
}

/**
 * Kills every process in the namespaces. Their mounts, links and firewall rules disappear with
 * them.
 */
export async function removeNamespaces(dir: DataDir, cluster: ClusterFile): Promise<void> {
  const { cgroup } = namespacesOf(cluster);
  if (cgroup !== undefined && isClusterCgroup(cluster.id, cgroup))
    await groupsOf(cluster).remove(cgroup);
  if (!isRoot() && cgroup !== undefined && existsSync(cluster.runDir))
    await removeAsMappedRoot([cluster.runDir]);
  await finishStop(dir, cluster, namespaceFields({}));
}

/** Stops the pods as `down` does, and then the namespaces. */
export async function stopNamespacedCluster(
  dir: DataDir,
  cluster: ClusterFile,
  gracePeriod: number | undefined,
): Promise<void> {
  if (namespacesExist(cluster)) {
    const down = selfCommand(
      "down",
      `--data-dir=${dir.path}`,
      `--grace-period=${gracePeriod ?? -1}`,
    );
    const { argv, env } = inNamespaces(cluster, down);
    const { code, stderr } = await run(argv, { env: { ...envWithinLock(dir.path), ...env } });
    if (code !== 0)
      process.stderr.write(
        `kubun: failed to stop the pods in order; killing them: ${stderr.replace(/^kubun: /, "")}`,
      );
  }
  await removeNamespaces(dir, cluster);
}
