// Converts the runtime's container states to API ContainerStatus objects (upstream's
// convertToAPIContainerStatuses).

import type { FeatureGates } from "../api/features/gates.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import { isSidecar } from "../api/rules/pods.ts";
import { shouldRestartAfterExit } from "../api/rules/restarts.ts";
import { timestamp } from "../api/rules/time.ts";
import { Buffer } from "../platform/buffer.ts";
import { isStaticPod } from "./labels.ts";
import { isRestartingAll, removedForRestart } from "./restart-all.ts";
import { findContainer, type RuntimeContainer, type RuntimePod } from "./runtime-pod.ts";

/** Why a container is not running, kept from the last try to start it. */
export interface WaitReason {
  reason: string;
  message: string;
}

export interface ContainerView {
  gates: FeatureGates;
  runtimeName: string;
  reasons: ReadonlyMap<string, WaitReason>;
  started(containerId: string): boolean;
  ready(containerId: string): boolean;
  /** A container's actual resources; undefined to use the spec's. */
  resources?(container: RuntimeContainer): coreV1.ResourceRequirements | undefined;
  /**
   * Whether the pod's runtime handler supports recursive read-only mounts. Used for containers that
   * do not exist yet.
   */
  supportsRecursiveReadOnly?: boolean | undefined;
  deviceHealth?(container: coreV1.Container): coreV1.ResourceStatus[];
}

export const requestsRecursiveReadOnly = ({
  recursiveReadOnly = "Disabled",
}: coreV1.VolumeMount): boolean => recursiveReadOnly !== "Disabled";

const notLocated = {
  reason: "ContainerStatusUnknown",
  message: "The container could not be located when the pod was terminated",
  exitCode: 137,
} as const;

const vanished = {
  ...notLocated,
  message:
    "The container could not be located when the pod was deleted.  The container used to be Running",
} as const;

const id = (view: ContainerView, c: RuntimeContainer) => `${view.runtimeName}://${c.id}`;

function terminated(view: ContainerView, c: RuntimeContainer): coreV1.ContainerStateTerminated {
  return {
    exitCode: c.exitCode,
    reason: c.reason || (c.exitCode === 0 ? "Completed" : "Error"),
    ...(c.message ? { message: c.message } : {}),
    startedAt: timestamp(c.startedAt),
    finishedAt: timestamp(c.finishedAt),
    containerID: id(view, c),
  };
}

function stateOf(
  view: ContainerView,
  c: RuntimeContainer,
  waiting: WaitReason,
): coreV1.ContainerState {
  switch (c.state) {
    case "running":
      return { running: { startedAt: timestamp(c.startedAt) } };
    case "exited":
      return { terminated: terminated(view, c) };
    case "unknown":
      return {
        terminated: {
          ...notLocated,
          startedAt: timestamp(c.startedAt || c.createdAt),
          finishedAt: timestamp(c.finishedAt || c.startedAt || c.createdAt),
          containerID: id(view, c),
        },
      };
    default:
      return { waiting: waitingState(waiting) };
  }
}

const waitingState = (w: WaitReason): coreV1.ContainerStateWaiting =>
  w.message ? { reason: w.reason, message: w.message } : { reason: w.reason };

function containerStatus(
  c: coreV1.Container,
  kind: "init" | "regular" | "ephemeral",
  pod: coreV1.Pod,
  rt: RuntimePod,
  old: coreV1.ContainerStatus | undefined,
  view: ContainerView,
  isPodTerminating: boolean,
): coreV1.ContainerStatus {
  const newest = findContainer(rt, c.name);
  const earlierRuns = rt.containers.filter(
    (x) => x.name === c.name && x.id !== newest?.id && x.state === "exited",
  );
  // A restart counts only once the container has started, because clients assume that a waiting
  // container's lastState belongs to the run that restartCount refers to.
  const isRestarting = newest?.state === "created" && earlierRuns.length > 0 && !isPodTerminating;
  const [current, previous] = isRestarting ? earlierRuns : [newest, earlierRuns[0]];
  const waitDefault: WaitReason = {
    reason: (pod.spec.initContainers?.length ?? 0) > 0 ? "PodInitializing" : "ContainerCreating",
    message: "",
  };
  const status: coreV1.ContainerStatus = {
    name: c.name,
    state: { waiting: waitingState(waitDefault) },
    lastState: {},
    ready: false,
    restartCount: old?.restartCount ?? 0,
    image: c.image ?? "",
    imageID: "",
  };
  if (current) {
    status.state = stateOf(view, current, waitDefault);
    status.restartCount = current.restartCount;
    status.image = current.image || (c.image ?? "");
    status.imageID = current.imageId;
    status.containerID = id(view, current);
    if (current.user) status.user = { linux: current.user };
    // If the container was reported as waiting, the old lastState describes the current run instead
    // of the previous one. Upstream carries that over only with this feature gate.
    const keepsCurrent = view.gates.enabled("RestartAllContainersOnContainerExits");
    const last = old?.restartCount === current.restartCount ? old.lastState?.terminated : undefined;
    if (previous) status.lastState = { terminated: terminated(view, previous) };
    else if (last && (keepsCurrent || last.containerID !== status.containerID))
      status.lastState = { terminated: last };
  } else if (
    old?.containerID &&
    kind !== "ephemeral" &&
    !isPodTerminating &&
    isRestartingAll(pod, rt)
  ) {
    status.state = { waiting: removedForRestart };
    status.lastState = { terminated: { exitCode: 137, ...removedForRestart } };
    status.restartCount = old.restartCount + 1;
  } else if (old) {
    // The runtime no longer has the container, so keep its last status.
    if (old.state?.terminated) Object.assign(status, old);
    else if (old.lastState?.terminated) status.lastState = old.lastState;
    const runsAgain =
      kind !== "ephemeral" && shouldRestartAfterExit(c, pod.spec, vanished.exitCode);
    // As upstream. It also makes the next run count as a restart, as in a restored cluster.
    if (old.state?.running && !isPodTerminating && kind === "regular" && runsAgain)
      status.lastState = { terminated: vanished };
    if (old.state?.running && (isPodTerminating || !runsAgain)) {
      status.state = {
        terminated: {
          ...notLocated,
          startedAt: old.state.running.startedAt,
          finishedAt: old.state.running.startedAt,
          ...(old.containerID ? { containerID: old.containerID } : {}),
        },
      };
    }
  }

  const reason = view.reasons.get(c.name) ?? (isRestarting ? waitDefault : undefined);
  const dead = !current || current.state === "exited" || current.state === "created";
  if (
    reason &&
    dead &&
    !isPodTerminating &&
    (!current ||
      newest?.state === "created" ||
      shouldRestartAfterExit(c, pod.spec, current.exitCode))
  ) {
    if (status.state?.terminated) status.lastState = { terminated: status.state.terminated };
    status.state = { waiting: waitingState(reason) };
  }

  const started = current?.state === "running" && view.started(current.id);
  if (kind === "regular" || (kind === "init" && isSidecar(c))) {
    status.started = started;
    status.ready = started && view.ready(current!.id);
  } else if (kind === "init") {
    status.started = current?.state === "running";
    status.ready = status.state?.terminated?.exitCode === 0;
  } else if (current?.state === "running") status.ready = false;
  const recursive = (current?.recursiveReadOnly ?? []).map(cleanMountPath);
  const isRecursive = (m: coreV1.VolumeMount) =>
    current
      ? recursive.includes(cleanMountPath(m.mountPath))
      : requestsRecursiveReadOnly(m) && view.supportsRecursiveReadOnly;
  const mounts = (c.volumeMounts ?? []).map((m) => ({
    name: m.name,
    mountPath: m.mountPath,
    ...(m.readOnly
      ? { readOnly: true, recursiveReadOnly: isRecursive(m) ? "Enabled" : "Disabled" }
      : {}),
  }));
  // Upstream leaves them out for a static pod.
  if (mounts.length > 0 && !isStaticPod(pod)) status.volumeMounts = mounts;
  if (current) {
    const { limits, requests } = view.resources?.(current) ?? c.resources ?? {};
    const claims = c.resources?.claims;
    status.resources = {
      ...(limits && { limits }),
      ...(requests && { requests }),
      ...(claims && { claims }),
    };
    if (c.resources?.requests) status.allocatedResources = c.resources.requests;
  }
  const health = kind === "regular" ? view.deviceHealth?.(c) : undefined;
  if (health?.length) status.allocatedResourcesStatus = health;
  return status;
}

/**
 * The total size limit of a pod's termination messages, in bytes (upstream's
 * MaxPodTerminationMessageLogLength).
 */
const MAX_MESSAGES = 12 * 1024;

/**
 * Truncates a container's termination messages to `limit` bytes, the container's share of the
 * per-pod limit.
 */
function withinLimit(status: coreV1.ContainerStatus, limit: number): coreV1.ContainerStatus {
  const truncate = (state: coreV1.ContainerState | undefined) => {
    const end = state?.terminated;
    if (!end?.message || Buffer.byteLength(end.message) <= limit) return state;
    return {
      terminated: { ...end, message: Buffer.from(end.message).subarray(0, limit).toString("utf8") },
    };
  };
  return { ...status, state: truncate(status.state), lastState: truncate(status.lastState) };
}

export interface ContainerStatuses {
  init: coreV1.ContainerStatus[];
  regular: coreV1.ContainerStatus[];
  ephemeral: coreV1.ContainerStatus[];
}

/** @param isPodTerminating no container will be restarted */
export function containerStatuses(
  pod: coreV1.Pod,
  rt: RuntimePod,
  view: ContainerView,
  isPodTerminating: boolean,
): ContainerStatuses {
  const old = pod.status;
  const find = (list: coreV1.ContainerStatus[] | undefined, name: string) =>
    list?.find((s) => s.name === name);
  const firstMissingInit = (pod.spec.initContainers ?? []).findIndex(
    (c) => !findContainer(rt, c.name),
  );
  const statuses: ContainerStatuses = {
    init: (pod.spec.initContainers ?? []).map((c) =>
      containerStatus(
        c,
        "init",
        pod,
        rt,
        find(old?.initContainerStatuses, c.name),
        view,
        isPodTerminating,
      ),
    ),
    regular: pod.spec.containers
      .map((c) =>
        containerStatus(
          c,
          "regular",
          pod,
          rt,
          find(old?.containerStatuses, c.name),
          view,
          isPodTerminating,
        ),
      )
      .sort((a, b) => (a.name < b.name ? -1 : 1)),
    ephemeral: (pod.spec.ephemeralContainers ?? [])
      .map((c) =>
        containerStatus(
          c,
          "ephemeral",
          pod,
          rt,
          find(old?.ephemeralContainerStatuses, c.name),
          view,
          isPodTerminating,
        ),
      )
      .sort((a, b) => (a.name < b.name ? -1 : 1)),
  };
  // Garbage-collected init containers count as succeeded once a later container exists.
  if (
    firstMissingInit >= 0 &&
    pod.spec.containers.some((c) => findContainer(rt, c.name)) &&
    !isRestartingAll(pod, rt)
  ) {
    for (const [i, s] of statuses.init.entries()) {
      if (isSidecar(pod.spec.initContainers![i]!)) continue;
      if (s.state?.waiting && !view.reasons.has(s.name))
        s.state = { terminated: { exitCode: 0, reason: "Completed" } };
      if (s.state?.terminated?.exitCode === 0) s.ready = true;
    }
  }
  const limit = Math.floor(
    MAX_MESSAGES / (statuses.init.length + statuses.regular.length + statuses.ephemeral.length),
  );
  const truncateAll = (list: coreV1.ContainerStatus[]) => list.map((s) => withinLimit(s, limit));
  return {
    init: truncateAll(statuses.init),
    regular: truncateAll(statuses.regular),
    ephemeral: truncateAll(statuses.ephemeral),
  };
}

/**
 * Returns the statuses of a terminated pod (upstream's TerminatePod). A container that was due to
 * start counts as terminated even if it never ran. Containers after an unfinished init container
 * stay waiting.
 */
export function finalStatuses(
  pod: coreV1.Pod,
  { init, regular, ephemeral }: ContainerStatuses,
  wasInitialized: boolean,
): ContainerStatuses {
  const hasRun = (s: coreV1.ContainerStatus) =>
    !s.state?.waiting || s.lastState?.terminated !== undefined;
  const asTerminated = (s: coreV1.ContainerStatus) =>
    s.state?.terminated ? s : { ...s, state: { terminated: notLocated } };
  // An init container that exits with 0 on its stop signal has not initialized the pod.
  const last = pod.status?.initContainerStatuses?.at(-1) ?? init.at(-1);
  const isInitialized =
    wasInitialized ||
    !last ||
    regular.some(hasRun) ||
    (!isSidecar(pod.spec.initContainers!.at(-1)!) && last.state?.terminated?.exitCode === 0);
  const lastStartedInit = Math.max(0, init.findLastIndex(hasRun));
  return {
    init: init.map((s, i) => (i <= lastStartedInit ? asTerminated(s) : s)),
    regular: isInitialized ? regular.map(asTerminated) : regular,
    ephemeral,
  };
}

/** Makes a path in a container absolute, and resolves ".", ".." and repeated slashes. */
function cleanMountPath(path: string): string {
  const segments: string[] = [];
  for (const segment of path.split("/")) {
    if (segment === "..") segments.pop();
    else if (segment !== "" && segment !== ".") segments.push(segment);
  }
  return `/${segments.join("/")}`;
}
