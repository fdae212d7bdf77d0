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
  /** Whether this process can check the main process, or only a command that it delegates to. */
  reachesMainProcess(cluster: ClusterFile): boolean;
  /** Resolves with the exit code. */
  delegateUp(up: PendingUp): Promise<number | undefined>;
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

/** An `up` whose spec has passed the checks, and which has changed nothing yet. */
export interface PendingUp {
  detach: boolean;
  readonly dir: DataDir;
  readonly spec: ResolvedSpec;
  readonly request: SpecValues;
  /** The file of --kubeconfig. */
  readonly kubeconfig: string | undefined;
  /** Throws a UsageError if the request moves the API server to a port that is in use. */
  checkPortChange(stored: ClusterFile): void;
  /** Records the CIDRs and the port on this machine, and returns the spec that has them. */
  reserve(spec: ResolvedSpec): ResolvedSpec;
  /** The command line of the same `up` with other settings. */
  commandFor(request: SpecValues): string[];
}

export interface CidrRequest {
  /** Undefined for a new cluster. */
  readonly stored: ClusterFile | undefined;
  readonly spec: ResolvedSpec;
  readonly request: SpecValues;
  /** What stopped clusters had, which a new one avoids. */
  readonly reserved: readonly ClusterAllocation[];
  /** Set to judge the start that follows a `down`. */
  readonly isPreview?: boolean | undefined;
}

export interface HostExec {
  /** The words before the program. Empty if the host is where this process runs. */
  readonly prefix: readonly string[];
  /** The process that runs the program, given the PID of the whole command. */
  programPid(commandPid: number): number;
}
