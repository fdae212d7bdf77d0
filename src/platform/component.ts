/**
 * A system that a command runs. `up` starts several in one process, a
 * component's own command starts one.
 */
export interface Component {
  /** The name that upstream gives it: kube-apiserver, etcd, kube-scheduler, … */
  readonly name: string;
  /** Resolves once it serves; rejects with what keeps it from that. */
  start(): Promise<void>;
  /** What keeps it from being ready, in words; undefined when it is. */
  notReady(): string | undefined;
  /** Where it can be reached, if anywhere: "https://127.0.0.1:6443". */
  readonly address?: string;
  /** Set for one that runs elsewhere and is only used from here: the version that it says it has. */
  readonly elsewhere?: string;
  /** Looks anew, where notReady tells what the last look found. */
  refresh?(): Promise<void>;
  /** Set for one that stands for other processes: their components, which `status` shows in its place. */
  rows?(): Promise<ComponentStatus[]>;
  /** Ends it cleanly. Containers keep running. Idempotent. */
  stop(): Promise<void>;
}

/** A row of `status`. */
export interface ComponentStatus {
  name: string;
  /** The node that it serves; "" for the control plane. */
  node: string;
  healthy: boolean;
  /** Why not, in words. */
  message: string;
  version: string;
  address: string;
  /** 0 where it runs elsewhere, or not at all. */
  pid: number;
  /** Resident bytes of the process it runs in. */
  memory: number;
  /** The same, with each shared page divided among the processes that map it (PSS). */
  proportionalMemory?: number | undefined;
  /** On the first component of a process that keeps exiting: how often, and why. */
  crashLoop?: string;
}
