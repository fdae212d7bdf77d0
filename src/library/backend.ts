// What `Cluster` needs from a running control plane, in this process or in a child process.
// Options, arguments and results may cross a process boundary, so they are JSON values.
import type { FaultRule, InjectedFault } from "../client/fault-rule.ts";
import type { OffsetClock } from "../client/offset-clock.ts";
import type { ApiTransport } from "../client/transport.ts";
import type { Stage } from "../simulation/mod.ts";
import type { SpecOptions } from "./spec.ts";

export interface ClusterOptions extends SpecOptions {
  /** How many nodes there are: simulated-0, simulated-1 and so on; 0. */
  nodes?: number;
  /** Their containers are only said to run. Nodes that run containers come from `kubun up`. */
  simulated?: true;
  /** How simulated objects get from one state to the next, by KWOK's stages; pods are ready at once without. */
  stages?: readonly Stage[];
  /** The name or data directory of a running or stopped cluster of `kubun up`, whose objects and settings this one starts with. */
  from?: string;
}

export interface Backend {
  readonly clock: OffsetClock;
  /** The API as this user sees it. */
  transport(user: string, ...groups: string[]): ApiTransport;
  /** Opens a port on the first call, and resolves with the path of a kubeconfig. */
  kubeconfig(): Promise<string>;
  addFault(rule: FaultRule): Promise<InjectedFault>;
  listFaults(): Promise<InjectedFault[]>;
  removeFault(id: number): Promise<void>;
  clearFaults(): Promise<void>;
  /** Starts an independent copy. */
  clone(): Promise<Backend>;
  stop(): Promise<void>;
}
