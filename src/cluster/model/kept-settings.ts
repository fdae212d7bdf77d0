// What an `up` means on a data folder that has a cluster: settings that the user
// leaves out stay as the cluster has them. A core.
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import type { GivenGates } from "../../api/features/option.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import type { ClusterFile } from "./cluster-file.ts";
import { remedy } from "./remedy.ts";
import type { UpOptions } from "./up-options.ts";

type Given = ReadonlySet<string>;

/** The port that clients know; undefined before the first start. */
export const portOf = (stored: Pick<ClusterFile, "port" | "server"> | undefined): number | undefined =>
  stored?.port ?? (stored?.server ? Number(new URL(stored.server).port) : undefined);

function runtimeOf(options: UpOptions, stored: ClusterFile, given: Given): Pick<UpOptions, "runtime" | "containerRuntimeEndpoint"> {
  const asked = { runtime: options.runtime, containerRuntimeEndpoint: options.containerRuntimeEndpoint };
  if (options.runtime !== "auto" || given.has("container-runtime-endpoint")) return asked;
  if (stored.runtime === "embedded" || stored.runtime === "containerd") return { ...asked, runtime: stored.runtime };
  // One that is gone, or several nodes, leave the choice as a new cluster has it.
  const { runtimeEndpoint: endpoint = "" } = stored;
  return stored.runtime === "external" && options.nodes === 1 && existsSync(endpoint)
    ? { ...asked, containerRuntimeEndpoint: endpoint }
    : asked;
}

/**
 * The runtime that the options stand for. "auto" never means the machine's containerd: that has
 * no "bun" handler, and its CNI configuration gives pods addresses outside of the pod CIDR.
 */
export function chooseRuntime({ runtime, containerRuntimeEndpoint, nodes }: UpOptions): "embedded" | "containerd" | "external" {
  if (containerRuntimeEndpoint === "") return runtime === "auto" ? "embedded" : runtime;
  if (nodes > 1)
    throw new UsageError("--container-runtime-endpoint and several nodes exclude each other: each node needs a runtime of its own");
  return "external";
}

/** Flags that only make sense with a node. */
const ofNodes = ["nodes", "runtime", "container-runtime-endpoint"];

/** The options with what the cluster has in place of every default. `given` are the flags that the user set; a port of 0 counts as none. */
export function keepSettings(options: UpOptions, stored: ClusterFile | undefined, given: Given): UpOptions {
  if (!stored) return options;
  const planeAlone = stored.runtime === "none" && !ofNodes.some((flag) => given.has(flag));
  // A data folder may have been moved since.
  const kubeconfig = stored.kubeconfig && existsSync(dirname(stored.kubeconfig)) ? stored.kubeconfig : options.kubeconfig;
  // The process in front of several control planes knows its port, and finds another where that is taken.
  const anyPort = options.port === 0 && (stored.controlPlanes ?? 1) > 1;
  return {
    ...options,
    ...runtimeOf(options, stored, given),
    port: given.has("port") ? options.port : anyPort ? 0 : (portOf(stored) ?? options.port),
    nodes: given.has("nodes") ? options.nodes : (stored.nodes ?? options.nodes),
    simulatedNodes: given.has("simulated-nodes") ? options.simulatedNodes : (stored.simulatedNodes ?? options.simulatedNodes),
    kubeconfig: given.has("kubeconfig") ? options.kubeconfig : kubeconfig,
    podCidr: given.has("pod-cidr") ? options.podCidr : stored.podCidr,
    serviceCidr: given.has("service-cidr") ? options.serviceCidr : stored.serviceCidr,
    loadBalancers: given.has("load-balancers") ? options.loadBalancers : stored.loadBalancers !== false,
    clusterDomain: given.has("cluster-domain") ? options.clusterDomain : stored.clusterDomain,
    controlPlaneOnly: given.has("control-plane-only") ? options.controlPlaneOnly : planeAlone,
  };
}

/** Throws a UsageError for what can't become another while containers of the cluster run, or may still run after a crash. */
export function checkRuntime(options: UpOptions, stored: ClusterFile | undefined, given: Given): void {
  if (stored?.pid === undefined || stored.runtime === undefined || stored.runtime === "none") return;
  const wanted = options.containerRuntimeEndpoint === "" ? options.runtime : "external";
  if (!given.has("runtime") && !given.has("container-runtime-endpoint")) return;
  if (wanted === "auto" || wanted === stored.runtime) return;
  const flag = given.has("runtime") ? `--runtime ${options.runtime}` : `--container-runtime-endpoint ${options.containerRuntimeEndpoint}`;
  throw new UsageError(
    `${flag}: containers of this cluster run in ${stored.runtime === "external" ? stored.runtimeEndpoint : `the ${stored.runtime} runtime`}: run ${remedy("down")} first`,
  );
}

/** Throws a UsageError for a flag that the running cluster does not follow. */
export function checkRunning(options: UpOptions, stored: ClusterFile, given: Given, dir: string): void {
  const { port, controlPlaneOnly } = options;
  const differs = (flag: string, has: string) => {
    throw new UsageError(`--${flag}: the cluster in ${dir} runs ${has}: run ${remedy("down")} first`);
  };
  if (given.has("port") && portOf(stored) !== port) {
    throw new UsageError(`--port ${port}: the cluster in ${dir} already runs at ${stored.server}; ${remedy("down")} stops it`);
  }
  const nodes = stored.runtime === "none" ? 0 : stored.nodes;
  if (given.has("control-plane-only") && controlPlaneOnly !== (nodes === 0))
    differs(controlPlaneOnly ? "control-plane-only" : "control-plane-only=false", nodes === 0 ? "without a node" : "with a node");
  if (given.has("nodes") && nodes !== options.nodes) differs(`nodes ${options.nodes}`, nodes === 0 ? "without a node" : `with ${nodes}`);
  if (given.has("simulated-nodes") && options.simulatedNodes !== (stored.simulatedNodes ?? 0))
    differs(`simulated-nodes ${options.simulatedNodes}`, `with ${stored.simulatedNodes ?? 0}`);
  if (given.has("load-balancers") && options.loadBalancers !== (stored.loadBalancers !== false))
    differs(`load-balancers=${options.loadBalancers}`, options.loadBalancers ? "without addresses for them" : "with addresses for them");
  if (given.has("mtu") && options.mtu !== (stored.mtu ?? 0)) differs(`mtu ${options.mtu}`, `with --mtu ${stored.mtu ?? 0}`);
  const gates = (of: GivenGates = {}) =>
    Object.entries(of)
      .sort()
      .map(([name, on]) => `${name}=${on}`)
      .join();
  if (given.has("feature-gates") && gates(options.featureGates) !== gates(stored.featureGates))
    differs(`feature-gates ${gates(options.featureGates)}`, stored.featureGates ? `with ${gates(stored.featureGates)}` : "without any");
  checkRuntime(options, stored, given);
}
