// `kubun up`: a whole cluster, in the foreground or detached.

import { resolve } from "node:path";
import { type GivenGates, planeGates } from "../api/features/option.ts";
import { defaultNetworks } from "../cluster/machine/choose-networks.ts";
import { checkPair } from "../cluster/model/cidr.ts";
import type { ClusterFile } from "../cluster/model/cluster-file.ts";
import { DataDir, isRunning } from "../cluster/model/data-dir.ts";
import { readPair } from "../cluster/model/dual-stack.ts";
import { checkRunning, checkRuntime, chooseRuntime, keepSettings } from "../cluster/model/kept-settings.ts";
import { checkNetwork, networkFlags, networkSettings } from "../cluster/model/network-choice.ts";
import { isRoot, type Owner, parseOwner, sudoUser } from "../cluster/model/owner.ts";
import { checkChanges, givenSettings } from "../cluster/model/setting-changes.ts";
import { etcdFlags, etcdSettings } from "../cluster/model/store-choice.ts";
import type { UpOptions } from "../cluster/model/up-options.ts";
import { cancelRestart, isRestarting } from "../cluster/processes/supervisor.ts";
import { settingRows } from "../cluster/spec/table.ts";
import { setVerbosity } from "../platform/log.ts";
import { isDeno } from "../platform/runtime/runtime.ts";
import { simulationOptions } from "../simulation/settings.ts";
import type { NodeFacts } from "./doctor/node-facts.ts";
import { gateWarnings } from "./gate-warnings.ts";
import { connectKubectl } from "./model/connect-kubectl.ts";
import { consoleLine } from "./model/console-line.ts";
import { clusterName, clusterToStart } from "./model/find-cluster.ts";
import { bool, choice, command, type Flag, integer, text, UsageError, verbosity } from "./model/flags.ts";
import { answers, detach, type MainProcess, runAsDetachedChild, runInForeground } from "./model/main-process.ts";
import { clusterDomain, dataDir } from "./model/shared-flags.ts";
import { checkMayChange, needsRoot } from "./model/sudo.ts";

const network = (fallback: string, help: string): Flag<string> => ({
  ...text("CIDR", fallback, help),
  parse: (s) => {
    readPair(s);
    return s;
  },
});

const controlPlanes: Flag<number> = {
  ...integer(
    "N",
    1,
    "number of control plane replicas (1, 3, 5 or 7), each with an etcd member; for high availability, each runs in its own network namespace",
  ),
  parse: (s) => {
    if (!/^[1357]$/.test(s))
      throw new Error("must be 1, 3, 5 or 7: an even number tolerates no more failures than the next lower odd number");
    return Number(s);
  },
};

const featureGates: Flag<GivenGates | undefined> = {
  ...planeGates,
  fallback: undefined,
  help: "Kubernetes 1.35 feature gates for all components, as NAME=true|false pairs (an existing cluster keeps its gates by default)",
};

const owner: Flag<Owner | undefined> = {
  placeholder: "USER",
  help: "name or UID[:GID] of the user who gets the kubeconfig and can use status, logs and image without root; root for none (default: the user who ran sudo, else the cluster's current owner)",
  fallback: undefined,
  parse: parseOwner,
  show: () => "",
};

const flags = {
  name: clusterName(
    "name of the cluster; keeps its data outside the current directory, and adds the context kubun-NAME to your kubeconfig",
  ),
  "data-dir": dataDir,
  kubeconfig: text(
    "FILE",
    "",
    "file to write the admin kubeconfig to; an existing file keeps its other entries (default DATA-DIR/admin.kubeconfig)",
  ),
  owner,
  port: integer("N", 6443, "TCP port of the API server; 0 picks a free port", [0, 65535]),
  nodes: integer(
    "N",
    1,
    "number of nodes; each worker node runs in its own network namespace (an existing cluster keeps its number by default)",
    [1, 100],
  ),
  "simulated-nodes": {
    ...simulationOptions.simulatedNodes,
    help: "number of simulated nodes, whose pods report Running without containers (an existing cluster keeps its number by default)",
  },
  "pod-cidr": network(
    defaultNetworks.podCidr,
    "CIDR of pod IPs, of which each node gets a /24; for dual stack, add a comma and an IPv6 CIDR",
  ),
  "service-cidr": network(defaultNetworks.serviceCidr, "CIDR of Service cluster IPs; for dual stack, add a comma and an IPv6 CIDR"),
  "cluster-domain": clusterDomain("DNS domain of services and pods"),
  "load-balancers": bool(
    true,
    "assign IPs to Services of type LoadBalancer; set to false to use another controller such as MetalLB (an existing cluster keeps its setting by default)",
  ),
  ...networkFlags,
  mtu: integer(
    "BYTES",
    0,
    "MTU of the pod network, before any tunnel overhead; 0 uses the MTU of the default route at each start",
    [0, 65_535],
  ),
  runtime: choice(
    ["auto", "containerd", "embedded"],
    "auto",
    "container runtime that kubun starts; auto is the embedded one, or the one that an existing cluster has",
  ),
  "container-runtime-endpoint": text(
    "SOCKET",
    "",
    "Unix socket of a running CRI runtime, such as /run/containerd/containerd.sock, to use instead of starting one",
  ),
  "control-planes": controlPlanes,
  "feature-gates": featureGates,
  ...etcdFlags,
  "control-plane-only": bool(false, "run only etcd, the API server, the controllers and the scheduler, without a node; does not need root"),
  detach: bool(false, "run the cluster in the background, and return when it is ready"),
  v: verbosity,
  // Set by --detach for the process that stays.
  "detached-child": { ...bool(false, ""), hidden: true },
};

function checked(values: { [K in keyof typeof flags]: (typeof flags)[K] extends Flag<infer T> ? T : never }): Omit<UpOptions, "network"> {
  const dataDir = new DataDir(values["data-dir"]).path;
  const endpoint = values["container-runtime-endpoint"].replace(/^unix:\/\//, "");
  if (endpoint !== "" && !endpoint.startsWith("/")) {
    throw new UsageError(
      `--container-runtime-endpoint ${endpoint}: must be an absolute path of a unix socket, with or without unix:// in front`,
    );
  }
  if (endpoint !== "" && values.runtime === "embedded")
    throw new UsageError("--container-runtime-endpoint and --runtime embedded exclude each other");
  const [pods, services] = [readPair(values["pod-cidr"]), readPair(values["service-cidr"])];
  checkPair(pods.ipv4, services.ipv4);
  return {
    dataDir,
    kubeconfig: resolve(values.kubeconfig || `${dataDir}/admin.kubeconfig`),
    owner: values.owner ?? sudoUser(),
    port: values.port,
    nodes: values.nodes,
    simulatedNodes: values["simulated-nodes"],
    podCidr: pods.ipv4,
    serviceCidr: services.ipv4,
    ...(pods.ipv6 || services.ipv6 ? { ipv6: { podCidr: pods.ipv6, serviceCidr: services.ipv6 } } : {}),
    clusterDomain: values["cluster-domain"],
    loadBalancers: values["load-balancers"],
    mtu: values.mtu,
    runtime: values.runtime,
    containerRuntimeEndpoint: endpoint,
    controlPlaneOnly: values["control-plane-only"],
    controlPlanes: values["control-planes"],
    etcd: etcdSettings(values),
    storageMediaType: values["storage-media-type"],
    featureGates: values["feature-gates"],
    verbosity: values.v,
  };
}

async function hint(kubeconfig: string, dataDir: string): Promise<string> {
  const dir = new DataDir(dataDir);
  return `\n${consoleLine(dir.read()!.server!)}${await connectKubectl(dir, kubeconfig)}`;
}

function checkRuntimeAndUser(options: UpOptions): void {
  if (isDeno && !options.controlPlaneOnly)
    throw new UsageError("a node needs Bun, and this is Deno: run with --control-plane-only, or 'npm run up'");
  if (isRoot()) return;
  if (!options.controlPlaneOnly) throw needsRoot("a node needs root for containers and their networks; --control-plane-only does not");
  if (options.controlPlanes > 1) throw needsRoot("--control-planes needs root, for the network namespace of each");
  if (options.owner) throw needsRoot("--owner needs root");
}

/** Throws UsageError, before anything is created, if the node could not run pods here. */
async function checkMachine(options: UpOptions, dir: DataDir, stored: ClusterFile | undefined): Promise<NodeFacts> {
  const { preflight } = await import("./doctor/preflight.ts");
  const facts = await preflight(dir, { runtime: chooseRuntime(options), dualStack: (stored ?? options).ipv6 !== undefined });
  await checkNetwork(options.network, options.containerRuntimeEndpoint);
  return facts;
}

const mainProcess = (options: UpOptions, given: ReadonlySet<string>): MainProcess => ({
  dir: new DataDir(options.dataDir),
  what: "cluster",
  load: () =>
    import("../cluster/start.ts").then(
      ({ startCluster }) =>
        (progress, interrupt) =>
          startCluster(options, given, progress, interrupt),
    ),
  hint: () => hint(options.kubeconfig, options.dataDir),
});

export default command({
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
  },
  examples: [
    ["kubun up --name dev --detach", "Start the cluster dev with one node in the background; needs sudo"],
    ["kubun up --detach --nodes 3 --network calico", "Start three nodes with Calico"],
    ["kubun up --control-plane-only", "Run only the control plane, in the foreground and without root"],
  ],
  flags,
  settings: settingRows,
  async run(values, _args, given) {
    setVerbosity(values.v);
    const { dir, name } = clusterToStart({ name: values.name, "data-dir": given.has("data-dir") ? values["data-dir"] : undefined });
    const checkedValues = { ...checked({ ...values, "data-dir": dir.path }), name };
    const stored = dir.read();
    const warnings = await gateWarnings(["apiserver", "kubelet"], checkedValues.featureGates ?? {});
    if (!values["detached-child"]) for (const warning of warnings) process.stderr.write(`${warning}\n`);
    const settings = givenSettings(settingRows, values, given);
    const asked = { ...checkedValues, settings, network: networkSettings(values, given, stored, dir.path) };
    const said = new Set<string>(given);
    // Any free port is the one that the cluster has.
    if (asked.port === 0) said.delete("port");
    const options = keepSettings(asked, stored, said);
    if (given.has("kubeconfig")) await (await import("../cluster/kubeconfig/kubeconfig.ts")).checkKubeconfig(options.kubeconfig);
    if (values["detached-child"]) return runAsDetachedChild(mainProcess(options, said));
    checkRuntimeAndUser(options);
    checkMayChange(stored);
    const runs = isRunning(stored) && !isRestarting(stored) && (await answers(stored));
    if (stored) checkChanges(settingRows, settings, stored, runs, dir.path);
    if (runs) {
      checkRunning(options, stored, said, dir.path);
      const wanted = dir.open(options, said).controlPlanes ?? 1;
      const planes = stored.controlPlanes ?? 1;
      if (wanted !== planes)
        throw new UsageError(`--control-planes ${wanted}: the cluster in ${dir.path} runs with ${planes}: run 'kubun down' first`);
      const kubeconfig = given.has("kubeconfig") ? options.kubeconfig : stored.kubeconfig;
      if (given.has("kubeconfig")) await (await import("../cluster/kubeconfig/kubeconfig.ts")).addKubeconfig(dir, stored, kubeconfig);
      process.stdout.write(`already running at ${stored.server} (process ${stored.pid})\n${await hint(kubeconfig, dir.path)}`);
      return 0;
    }
    checkRuntime(options, stored, said);
    const node = options.controlPlaneOnly ? undefined : await checkMachine(options, dir, stored);
    // Before anything is made that would bind the data dir to it.
    const etcd = options.etcd ?? stored?.etcd;
    if (etcd) await (await import("../cluster/control-plane/external-etcd.ts")).lookAt(etcd);
    if (stored) await cancelRestart(dir, stored);
    const { settle } = await import("../cluster/settle.ts");
    for (const note of settle(options, dir, said)) process.stdout.write(`${note}\n`);
    if (node?.overlay) (await import("../cluster/machine/runtime-fs.ts")).enableRuntimeFs(dir);
    const main = mainProcess(keepSettings(asked, dir.read(), said), said);
    return values.detach ? detach(main, process.argv.slice(2)) : runInForeground(main, values.v);
  },
});
