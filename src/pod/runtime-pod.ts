// The runtime state of a pod (upstream's kubecontainer.PodStatus).
import type * as coreV1 from "../api/gen/core/v1.ts";
import type { DeviceIds, TerminationInfo } from "./labels.ts";

export type RuntimeContainerState = "created" | "running" | "exited" | "unknown";

export interface RuntimeContainer {
  id: string;
  sandboxId: string;
  name: string;
  state: RuntimeContainerState;
  /** Milliseconds since the epoch; 0 when it has not happened. */
  createdAt: number;
  startedAt: number;
  finishedAt: number;
  exitCode: number;
  reason: string;
  message: string;
  image: string;
  imageId: string;
  hash: string;
  restartCount: number;
  logPath: string;
  termination?: TerminationInfo;
  /** The resources that the container was created with. */
  resources?: coreV1.ResourceRequirements;
  /** The pod-level limits when the container was created. */
  podLimits?: Record<string, string>;
  devices?: DeviceIds;
  /** Paths of the recursive read-only mounts. */
  recursiveReadOnly?: readonly string[];
  user?: { uid: number; gid: number; supplementalGroups: number[] };
}

export interface RuntimeSandbox {
  id: string;
  attempt: number;
  ready: boolean;
  createdAt: number;
  /** The pod's addresses, the primary one first; none on the host's network. */
  ips: string[];
  hostNetwork: boolean;
  runtimeHandler: string;
}

export interface RuntimePod {
  uid: string;
  name: string;
  namespace: string;
  /** The root directory of the kubelet that created the sandbox. */
  owner?: string;
  /** Whether the sandbox is that of a static pod. */
  isStatic?: boolean;
  /** Newest first. */
  sandboxes: RuntimeSandbox[];
  /** The runs of each container, newest first, over all sandboxes. */
  containers: RuntimeContainer[];
}

export const emptyRuntimePod = (uid: string, name = "", namespace = ""): RuntimePod => ({
  uid,
  name,
  namespace,
  sandboxes: [],
  containers: [],
});

/** Returns the most recent instance of the named container. */
export const findContainer = (rt: RuntimePod, name: string): RuntimeContainer | undefined =>
  rt.containers.find((c) => c.name === name);

export const isLive = (c: RuntimeContainer): boolean =>
  c.state === "running" || c.state === "unknown";

/** Whether any of the pod's sandboxes or containers may have processes. */
export const isRunning = (rt: RuntimePod): boolean =>
  rt.sandboxes.some((s) => s.ready) || rt.containers.some(isLive);

/** Sorts by attempt, because the clock may have been set back between two (kubernetes#130551). */
export const sortSandboxes = (sandboxes: readonly RuntimeSandbox[]): RuntimeSandbox[] =>
  sandboxes.toSorted(
    (a, b) =>
      b.attempt - a.attempt || Number(b.ready) - Number(a.ready) || b.createdAt - a.createdAt,
  );

/** Sorts by restart count, for the same reason. */
export const sortContainers = (containers: readonly RuntimeContainer[]): RuntimeContainer[] =>
  containers.toSorted(
    (a, b) =>
      b.restartCount - a.restartCount ||
      Number(isLive(b)) - Number(isLive(a)) ||
      b.createdAt - a.createdAt,
  );

/** Reconstructs enough of an orphaned pod's spec to terminate it gracefully. */
export function restoredPod(rt: RuntimePod): coreV1.Pod {
  const newest = [...new Set(rt.containers.map((c) => c.name))].map(
    (name) => findContainer(rt, name)!,
  );
  const graces = newest.flatMap((c) => c.termination?.grace ?? []);
  const spec = ({
    name,
    termination: { preStop, ports } = {},
  }: RuntimeContainer): coreV1.Container => ({
    name,
    ...(preStop ? { lifecycle: { preStop } } : {}),
    ...(ports ? { ports } : {}),
  });
  const sidecars = newest
    .filter((c) => c.termination?.sidecar !== undefined)
    .sort((a, b) => a.termination!.sidecar! - b.termination!.sidecar!);
  return {
    metadata: { name: rt.name, namespace: rt.namespace, uid: rt.uid },
    spec: {
      containers: newest.filter((c) => !sidecars.includes(c)).map(spec),
      initContainers: sidecars.map((c) => ({ ...spec(c), restartPolicy: "Always" })),
      ...(graces.length > 0 ? { terminationGracePeriodSeconds: Math.max(...graces) } : {}),
    },
  };
}
