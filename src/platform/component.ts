/**
 * A component's life cycle. `up` runs several in one process, and a component's own command runs
 * one.
 */
export interface Component {
  /** The upstream name, such as kube-apiserver or etcd. */
  readonly name: string;
  /** Resolves once the component is serving. */
  start(): Promise<void>;
  /** Why the component is not ready; undefined if it is. */
  notReady(): string | undefined;
  /**
   * Why it no longer follows the API server. It may still serve from its last view, and so be ready,
   * but it is not healthy.
   */
  apiProblem?(): string | undefined;
  /** The DNS servers that a kubelet gives to its pods. */
  readonly clusterDns?: readonly string[] | undefined;
  /** What it has seen go wrong, although it runs. */
  readonly findings?: readonly ComponentFinding[] | undefined;
  readonly absence?: Absence | undefined;
  readonly cause?: Cause | undefined;
  /** The nodes that the user has stopped, if only they keep it from being ready. */
  readonly stoppedNodes?: readonly string[] | undefined;
  /** The component's URL, such as "https://127.0.0.1:6443". */
  readonly address?: string;
  /** Set for an external component, to the version that it reports. */
  readonly externalVersion?: string;
  /** Updates the cached state that notReady reports. */
  refresh?(): Promise<void>;
  /**
   * For a component that supervises other processes: returns their statuses, which `kubun status`
   * shows in place of this component.
   */
  childStatuses?(): Promise<ComponentStatus[]>;
  /** Stops gracefully. Containers keep running. Idempotent. */
  stop(): Promise<void>;
}

/**
 * Why kubun does not run a component of the cluster's configuration. A "missing" one may still
 * start, and a "failed" one has rejected its configuration. The others are the user's choice;
 * "unschedulable" means that they have tainted or cordoned every node.
 */
export type Absence = "missing" | "failed" | "removed" | "replaced" | "unschedulable";

/** Why a component is unhealthy, where that decides the remedy, or whether `up` fails. */
export type Cause = "StartFailed" | "ObjectsLost" | "AwaitsInstallation";

export interface ComponentFinding {
  /** One of the problem codes of `kubun status`. */
  code:
    | "LeaseTaken"
    | "LeaseShared"
    | "NodeCannotStartPods"
    | "PodSandboxFailing"
    | "PodStartFailing"
    | "UpstreamDnsFailing"
    | "EditIgnored"
    | "FirewallConflict"
    | "ProxyPortInUse"
    | "NodePortsUnserved"
    | "TierMissing";
  detail: string;
}

/** One row of the `kubun status` table. */
export interface ComponentStatus {
  name: string;
  /** The component's node; "" for the control plane. */
  node: string;
  healthy: boolean;
  /** Why the component is unhealthy. */
  message: string;
  absence?: Absence | undefined;
  cause?: Cause | undefined;
  stoppedNodes?: readonly string[] | undefined;
  clusterDns?: readonly string[];
  findings?: readonly ComponentFinding[];
  version: string;
  address: string;
  /** 0 if the component is external or not running. */
  pid: number;
  /** The RSS of its process, in bytes. */
  memory: number;
  /** The PSS of its process, in bytes. */
  proportionalMemory?: number | undefined;
  /**
   * Describes how often and why a crash-looping process has exited. Set only on the first component
   * of that process.
   */
  crashLoop?: string;
}

/** Wraps a running background task as a component, so that a ComponentGroup can stop it. */
export const backgroundComponent = (name: string, stop: () => Promise<void>): Component => ({
  name,
  start: async () => {},
  notReady: () => undefined,
  stop,
});
