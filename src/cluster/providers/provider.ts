// How a machine provides the hosts of a cluster's nodes. Callers ask the provider to do a thing,
// never which provider it is.
import type { ChosenCidrs } from "../machine/choose-networks.ts";
import type { ClusterAllocation } from "../machine/neighbours.ts";
import type { ClusterFile } from "../model/cluster-file.ts";
import type { DataDir } from "../model/data-dir.ts";
import type { NodeHome } from "../model/node-layout.ts";
import type { ResolvedSpec, SpecValues } from "../model/spec.ts";
import type { Host } from "../node/host.ts";
import type { NodeProcessFile } from "../node/process-file.ts";
import type { PodStopOptions } from "../node/stop-pods.ts";
import type { PreparedMachine, StartupContext } from "../steps/start.ts";

export interface HostProvider {
  /** How commands get to where the cluster's processes run. */
  readonly access: ClusterAccess;
  /** The error messages for what such a cluster cannot do: be a service, and admit machines. */
  readonly refusals: { readonly service?: string; readonly join?: string };
  /** Whether each node has its own files, addresses and sysctls, and so needs the TUN device. */
  readonly hasOwnNodes: boolean;
  /** Whether a single control plane has a process of its own, which outlives the main process. */
  readonly hasControlPlaneProcess: boolean;
  /**
   * Replaces default CIDRs that are in use. Has no side effects.
   * @throws UsageError for a CIDR that is in use and cannot change
   */
  allocateCidrs(request: CidrRequest): ChosenCidrs;
  /** The first step of the main process: the kernel, links and firewall, and the first host. */
  prepare(context: StartupContext): Promise<PreparedMachine>;
  /** The host of the node whose process this is. */
  hostOf(dir: DataDir, cluster: ClusterFile, index: number, file: NodeProcessFile): Promise<Host>;
  /** Gives the pods of nodes whose kubelets have stopped their grace periods. */
  stopPods(
    dir: DataDir,
    cluster: ClusterFile,
    homes: readonly NodeHome[],
    options: PodStopOptions,
  ): Promise<void>;
  /** Stops the pods of nodes whose processes have exited, and removes what their hosts left. */
  tearDown(
    dir: DataDir,
    cluster: ClusterFile,
    homes: readonly NodeHome[],
    options: PodStopOptions,
  ): Promise<void>;
  /** How a user's program gets onto a host. */
  execOn(cluster: ClusterFile, index: number): Promise<HostExec>;
  /**
   * The machine's ports that lead to a host, as `docker ps` shows them. Absent if hosts have no
   * port mappings.
   */
  portsOf?(cluster: ClusterFile, host: { index: number; address?: string | undefined }): string[];
}

/**
 * A command that is outside the cluster's namespaces runs again inside them. Each method that
 * delegates so resolves with undefined or false if this process has to do the work itself.
 */
export interface ClusterAccess {
  /** False if the main process is in namespaces that are lost, so that a start must replace both. */
  reachesMainProcess(cluster: ClusterFile): boolean;
  /** Whether `up` continues in namespaces. It does no I/O. */
  needsNamespaces(stored: ClusterFile | undefined, spec: ResolvedSpec): boolean;
  delegateDown(dir: DataDir, cluster: ClusterFile, options: PodStopOptions): Promise<boolean>;
  /**
   * For a command that enters or changes the hosts. Resolves with its exit code.
   * @throws UsageError if this user cannot get there
   */
  delegateHostCommand(
    dir: DataDir,
    cluster: ClusterFile,
    args: readonly string[],
  ): Promise<number | undefined>;
}

export interface CidrRequest {
  /** Undefined for a new cluster. */
  readonly stored: ClusterFile | undefined;
  readonly spec: ResolvedSpec;
  readonly request: SpecValues;
  /** What stopped clusters had, which a new one avoids. */
  readonly reserved: readonly ClusterAllocation[];
  /** Set if the cluster keeps running, so that its next start follows a `down`. */
  readonly isAfterStop: boolean;
}

export interface HostExec {
  /** The words before the program. Empty if the host is where this process runs. */
  readonly prefix: readonly string[];
  /** The process that runs the program, given the PID of the whole command. */
  programPid(commandPid: number): number;
}
