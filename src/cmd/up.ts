// `kubun up`: a whole cluster, in the foreground or detached.

import type { ChildProcess } from "node:child_process";
import { LATEST_VERSION } from "../api/version.ts";
import { checkMemberOptions } from "../cluster/control-plane/machines/membership.ts";
import type { NodeFacts } from "../cluster/doctor/node-facts.ts";
import { preflight } from "../cluster/doctor/preflight.ts";
import { addKubeconfig, checkKubeconfig } from "../cluster/kubeconfig/kubeconfig.ts";
import { enableRuntimeFs } from "../cluster/machine/runtime-fs.ts";
import {
  answers,
  detach,
  isReleased,
  type MainProcess,
  preloadDetached,
  redirectErrorsToLog,
  runAsDetachedChild,
  runInForeground,
} from "../cluster/main-process.ts";
import { LOCAL } from "../cluster/model/bind-address.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { DataDir, isRunning } from "../cluster/model/data-dir.ts";
import { hasIPv6, rangesOf } from "../cluster/model/dual-stack.ts";
import { checkFamily } from "../cluster/model/ip-family.ts";
import { checkRunning, checkRuntime, chooseRuntime, keepSettings } from "../cluster/model/kept-settings.ts";
import { checkNetwork, checkWireGuard, networkSettings } from "../cluster/model/network-choice.ts";
import { isRoot } from "../cluster/model/owner.ts";
import { remedy } from "../cluster/model/remedy.ts";
import { checkChanges } from "../cluster/model/setting-changes.ts";
import { checkMayChange, needsRoot } from "../cluster/model/sudo.ts";
import type { UpOptions } from "../cluster/model/up-options.ts";
import { versionOf } from "../cluster/model/upgrade.ts";
import { isRootless } from "../cluster/model/user.ts";
import { cancelRestart, isRestarting } from "../cluster/processes/supervisor.ts";
import { settle } from "../cluster/settle.ts";
import { checkEncryption } from "../cluster/spec/encryption.ts";
import { settingRows } from "../cluster/spec/table.ts";
import { setVerbosity } from "../platform/log.ts";
import { interpretUntilReady } from "../platform/runtime/jit.ts";
import { isDeno } from "../platform/runtime/runtime.ts";
import { isLinux } from "../platform/system.ts";
import { connectKubectl } from "./model/connect-kubectl.ts";
import { consoleLine } from "./model/console-line.ts";
import { clusterToStart } from "./model/find-cluster.ts";
import type { FlagValues } from "./model/flags.ts";
import { command, parseFlags, UsageError } from "./model/flags.ts";
import { checkLinux } from "./model/needs-linux.ts";
import { checked, flags } from "./up/flags.ts";
import { checkGates, checkSettings, settingsToStore } from "./up/settings.ts";
import { upgradeOf, versionHint } from "./up/version.ts";

const noNetwork = (cluster: ClusterFile): string =>
  `Nodes are NotReady until you install a CNI plugin, for the pod CIDR ${rangesOf(cluster, "podCidr").join()}, with kubectl or --manifests.\n\n`;

async function hint(kubeconfig: string, dataDir: string): Promise<string> {
  const dir = new DataDir(dataDir);
  const cluster = dir.read()!;
  const next = cluster.network?.name === "none" && cluster.runtime !== "none" ? noNetwork(cluster) : "";
  return `\n${next}${versionHint(cluster)}${consoleLine(cluster)}${await connectKubectl(dir, kubeconfig)}`;
}

function checkRuntimeAndUser(options: UpOptions): void {
  if (!options.controlPlaneOnly) checkLinux("a node");
  if (options.controlPlanes > 1) checkLinux("--control-planes");
  if (!isLinux && isRoot()) throw new UsageError("on macOS, run the control plane as your own user, without sudo");
  if (isDeno && !options.controlPlaneOnly)
    throw new UsageError("a node needs Bun, and this is Deno: run with --control-plane-only, or 'npm run up'");
  if (isRoot()) return;
  if (options.controlPlanes > 1) throw needsRoot("--control-planes needs root, for the network namespace of each");
  if (options.owner) throw needsRoot("--owner needs root");
}

/** Throws UsageError, before anything is created, if the node could not run pods here. */
async function checkMachine(options: UpOptions, dir: DataDir, stored: ClusterFile | undefined): Promise<NodeFacts> {
  const facts = await preflight(dir, { runtime: chooseRuntime(options), dualStack: hasIPv6(stored ?? options) });
  await checkNetwork({ ...stored, ...options.settings, network: options.network }, options.containerRuntimeEndpoint);
  return facts;
}

const mainProcess = (options: UpOptions, given: ReadonlySet<string>): MainProcess => ({
  dir: new DataDir(options.dataDir),
  what: "cluster",
  // Not the flags of this start: they may name files and directories that are changed or deleted later.
  restart: ["up", `--data-dir=${options.dataDir}`, `--v=${options.verbosity}`],
  load: () =>
    import("../cluster/start.ts").then(
      ({ startCluster }) =>
        (progress, interrupt) =>
          startCluster(options, given, progress, interrupt),
    ),
  hint: () => hint(options.kubeconfig, options.dataDir),
});

/** In the process of `preloadDetached`. False if the start has failed meanwhile. */
async function loadAndWait(): Promise<boolean> {
  interpretUntilReady();
  // A failure comes up again where the code is used.
  await Promise.allSettled([
    import("../cluster/start.ts"),
    import("../store/mod.ts"),
    import("../apiserver/mod.ts"),
    import("../apiserver/sockets.ts"),
    import("../scheduler/mod.ts"),
  ]);
  return isReleased();
}

async function up(
  values: FlagValues<typeof flags>,
  given: ReadonlySet<string>,
  argv = process.argv.slice(2),
  spawned?: ChildProcess,
): Promise<number> {
  setVerbosity(values.v);
  const { dir, name } = clusterToStart({ name: values.name, "data-dir": given.has("data-dir") ? values["data-dir"] : undefined });
  if (values.preload) redirectErrorsToLog(dir);
  const checkedValues = { ...checked({ ...values, "data-dir": dir.path }, given), name };
  const stored = dir.read();
  const settings = await settingsToStore(values, given, dir);
  if (name && !stored) {
    settings.bindAddress ??= LOCAL;
    settings.kubernetesVersion ??= LATEST_VERSION;
  }
  const upgrade = stored && !values["detached-child"] ? await upgradeOf(dir, stored, settings.kubernetesVersion) : undefined;
  if (upgrade) settings.kubernetesVersion = upgrade;
  const childArgv = upgrade ? [...argv, `--kubernetes-version=${upgrade}`] : argv;
  if (!values["detached-child"])
    for (const warning of await checkGates(checkedValues, settings, stored)) process.stderr.write(`${warning}\n`);
  const asked = { ...checkedValues, settings, network: networkSettings(values, given, stored, dir.path) };
  const said = new Set<string>(given);
  // Any free port is the one that the cluster has.
  if (asked.port === 0) said.delete("port");
  const options = keepSettings(asked, stored, said);
  if (given.has("kubeconfig")) await checkKubeconfig(options.kubeconfig);
  // Also in a process that restarts after a crash, and reads a file that may have changed.
  checkEncryption({ ...stored, ...settings }, stored, dir);
  if (values["detached-child"]) return runAsDetachedChild(mainProcess(options, said));
  checkWireGuard({ ...stored, ...settings, network: options.network });
  checkRuntimeAndUser(options);
  checkMayChange(stored);
  checkFamily(options, stored, given.has("ipv6-only") ? values["ipv6-only"] : undefined, isRoot() && !isRootless());
  // Containers that outlived the main process are in its namespaces, also for a start without a node.
  const rootless = !isRoot() && (!options.controlPlaneOnly || stored?.rootless?.cgroup) ? await import("./up/rootless.ts") : undefined;
  rootless?.checkRootless(options, stored);
  // The same checks follow in the namespaces, where a cluster that has lost them no longer counts as running.
  if (rootless && stored?.rootless?.cgroup) return rootless.upRootless(options, dir, said, argv);
  if (stored) checkMemberOptions(dir, stored, options);
  // An upgrade replaces the processes of a running cluster, as a start after a crash does.
  const replaces = upgrade !== undefined && isRunning(stored);
  const detaches = values.detach || replaces;
  const runs = !replaces && isRunning(stored) && !isRestarting(stored) && (await answers(stored));
  if (stored) checkChanges(settingRows, settings, stored, runs, dir.path);
  if (runs) {
    checkRunning(options, stored, said, dir.path);
    const wanted = dir.open(options, said).controlPlanes ?? 1;
    const planes = stored.controlPlanes ?? 1;
    if (wanted !== planes)
      throw new UsageError(`--control-planes ${wanted}: the cluster in ${dir.path} runs with ${planes}: run ${remedy("down")} first`);
    const kubeconfig = given.has("kubeconfig") ? options.kubeconfig : stored.kubeconfig;
    if (given.has("kubeconfig")) await addKubeconfig(dir, stored, kubeconfig);
    process.stdout.write(`already running at ${stored.server} (process ${stored.pid})\n${await hint(kubeconfig, dir.path)}`);
    return 0;
  }
  checkRuntime(options, stored, said);
  for (const warning of await checkSettings(options, stored, dir)) process.stderr.write(`${warning}\n`);
  if (rootless) return rootless.upRootless(options, dir, said, argv);
  const isUsual = !options.controlPlaneOnly && options.controlPlanes === 1 && !(options.etcd ?? stored?.etcd);
  const preloaded = (options.controlPlanes === 1 ? spawned : undefined) ?? (detaches && isUsual ? preloadDetached(childArgv) : undefined);
  using _ = { [Symbol.dispose]: () => void preloaded?.stdin?.end() };
  const node = options.controlPlaneOnly ? undefined : await checkMachine(options, dir, stored);
  // Before anything is made that would bind the data dir to it.
  const etcd = options.etcd ?? stored?.etcd;
  if (etcd) await (await import("../cluster/control-plane/external-etcd.ts")).lookAt(etcd);
  if (upgrade) process.stdout.write(`upgrading from Kubernetes ${versionOf(stored)} to ${upgrade}\n`);
  if (stored) await cancelRestart(dir, stored);
  for (const note of settle(options, dir, said)) process.stdout.write(`${note}\n`);
  if (node?.overlay) enableRuntimeFs(dir);
  const main = mainProcess(keepSettings(asked, dir.read(), said), said);
  return detaches ? detach(main, childArgv, preloaded) : runInForeground(main, values.v);
}

const upCommand = command({
  name: "up",
  summary: "Starts a cluster on this machine",
  suggestions: {
    "-d": "--detach",
    "--wait": "--detach",
    "--agents": "--nodes",
    "--workers": "--nodes",
    "--servers": "--control-planes",
    "--ha": "--control-planes 3",
    "--cni": "--network",
    "--api-port": "--port",
    "--apiserver-port": "--port",
    "--cluster-cidr": "--pod-cidr",
    "--pod-network-cidr": "--pod-cidr",
    "--container-runtime": "--runtime",
    "--write-kubeconfig": "--kubeconfig",
    "--kube-apiserver-arg": "--apiserver-arg",
    "--kube-controller-manager-arg": "--controller-manager-arg",
    "--kube-scheduler-arg": "--scheduler-arg",
    "--kube-proxy-arg": "--proxy-arg",
    "--apiserver-cert-extra-sans": "--tls-san",
    "--advertise-address": "--node-ip",
  },
  examples: [
    ["kubun up --name dev --detach", "Start the cluster dev with one node in the background"],
    ["kubun up --detach --nodes 3 --network calico", "Start three nodes with Calico"],
    ["kubun up --name dev --detach --kubernetes-version 1.36", "Create the cluster dev with Kubernetes 1.36, or upgrade it from 1.35"],
    ["kubun up --detach --config cluster.yaml", "Start the cluster that a ClusterSpec describes; 'kubun config' prints one"],
    ["kubun up --control-plane-only", "Run only the control plane, in the foreground and without root"],
  ],
  flags,
  settings: settingRows,
  async run(values, _args, given) {
    if (values.preload && !(await loadAndWait())) return 0;
    if (!values.config) return up(values, given);
    const { withSpecFile } = await import("./up/spec-file.ts");
    return withSpecFile(values.config, { values, given }, (all) => up(all.values as typeof values, all.given));
  },
  async forService(texts) {
    return (await import("./up/service.ts")).flagsForService(texts);
  },
});

export default upCommand;

/** Runs `up` with these flags, for another command. `spawned` is the result of `preloadDetached` for the same flags. */
export function upWith(argv: readonly string[], spawned?: ChildProcess): Promise<number> {
  const { values, given } = parseFlags(upCommand, argv);
  return up(values as FlagValues<typeof flags>, given, ["up", ...argv], spawned);
}
