// What `Cluster` needs from a running control plane, in this process or in a child process.
// Options, arguments and results may cross a process boundary, so they are JSON values.
import type { LocalWebhook } from "../apiserver/model/local-webhooks.ts";
import type { FaultRule, InjectedFault } from "../client/fault-rule.ts";
import type { OffsetClock } from "../client/offset-clock.ts";
import type { PodAccess } from "../client/pod-access.ts";
import type { OnWarning } from "../client/server-warnings.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Stage } from "../simulation/mod.ts";
import type { SpecOptions } from "./spec.ts";

/** The options of `Cluster.start`. */
export interface ClusterOptions extends SpecOptions {
  /**
   * The number of nodes. Default 0. They run containers, which needs root or a machine that is
   * prepared for rootless clusters.
   */
  nodes?: number;
  /** The nodes, named simulated-0, simulated-1 and so on, run no containers, and need no root. */
  simulated?: boolean;
  /** With real nodes, further flags of `kubun run`: `["--ingress-class=nginx"]`. */
  args?: readonly string[];
  /** KWOK Stages for the simulated objects. By default, pods are ready immediately. */
  stages?: readonly Stage[];
  /**
   * Nodes do not start a pod that a kubelet would reject, such as for a missing Secret, and record
   * a kubelet's Events. Default true. With false, every pod starts.
   */
  strict?: boolean;
  /**
   * Skips the admission webhooks whose pods are simulated, and so can never answer. By default,
   * their `failurePolicy` applies.
   */
  skipSimulatedWebhooks?: boolean;
  /**
   * Copies the objects and settings of a running or stopped `kubun up` cluster, given by its name
   * or data directory. With real nodes, its volumes and images too.
   */
  from?: string;
  /** As `--simulated-nodes`: `nodes` with `simulated`. */
  simulatedNodes?: number;
  /** As `--strict-nodes`: the same as `strict`. */
  strictNodes?: boolean;
  /** As `--apiserver-arg`: the same as `apiServerArgs`. */
  apiserverArg?: string | readonly string[];
  /** As `--controller-manager-arg`: the same as `controllerManagerArgs`. */
  controllerManagerArg?: string | readonly string[];
  /** As `--scheduler-arg`: the same as `schedulerArgs`. */
  schedulerArg?: string | readonly string[];
}

/** The part of a backend that needs no operating system. */
export interface BaseBackend<Clone = unknown> {
  readonly clock: OffsetClock;
  /** Gets the server's warnings in the process that runs it. By default, it prints them. */
  onWarning?: OnWarning;
  /** Returns a transport that is authenticated as the given user and groups. */
  transport(user: string, ...groups: string[]): ApiTransport;
  /** Absent where no container runs. */
  podAccess?(user: string, ...groups: string[]): PodAccess;
  /** Answers the calls of the webhooks of a Service, given as NAMESPACE/NAME, from now on. */
  serveWebhooks(service: string, answer: LocalWebhook): Promise<void>;
  addFault(rule: FaultRule): Promise<InjectedFault>;
  listFaults(): Promise<InjectedFault[]>;
  removeFault(id: number): Promise<void>;
  clearFaults(): Promise<void>;
  /** Starts an independent copy. */
  clone(): Promise<Clone>;
  stop(): Promise<void>;
}

export interface Backend extends BaseBackend<Backend> {
  /** Opens a port on the first call, and resolves with the path of a kubeconfig. */
  kubeconfig(): Promise<string>;
}
