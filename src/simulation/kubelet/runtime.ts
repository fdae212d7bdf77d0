// The container runtime of a simulated pod. Each sync rebuilds the runtime state from the pod's
// status, so the state survives a restart and carries over to a cloned cluster.
import type * as core from "../../api/gen/core/v1.ts";
import { condition } from "../../api/rules/conditions.ts";
import { allContainers } from "../../api/rules/pods.ts";
import { SIMULATED_RUNTIME } from "../../api/rules/simulated.ts";
import { hexDigest } from "../../platform/hash.ts";
import { requestsRecursiveReadOnly } from "../../pod/container-status.ts";
import { containerHash } from "../../pod/labels.ts";
import { nextRestartCount } from "../../pod/restarts.ts";
import {
  emptyRuntimePod,
  type RuntimeContainer,
  type RuntimePod,
  type RuntimeSandbox,
} from "../../pod/runtime-pod.ts";

const SANDBOX_ID = "sandbox";
/**
 * A container hash that the kubelet treats as matching any spec, so the container is not restarted.
 */
const UP_TO_DATE = "";

export const statusesOf = ({ status }: core.Pod): core.ContainerStatus[] => [
  ...(status?.initContainerStatuses ?? []),
  ...(status?.containerStatuses ?? []),
  ...(status?.ephemeralContainerStatuses ?? []),
];

export const newSandbox = (pod: core.Pod, ips: string[]): RuntimeSandbox => ({
  id: SANDBOX_ID,
  attempt: 0,
  ready: true,
  createdAt: 0,
  ips,
  hostNetwork: pod.spec.hostNetwork === true,
  runtimeHandler: "",
});

function runningContainer(
  pod: core.Pod,
  spec: core.Container,
  restartCount: number,
  startedAt: number,
): RuntimeContainer {
  const { name, image = "" } = spec;
  return {
    id: hexDigest("sha256", `${pod.metadata.uid}/${name}/${restartCount}`),
    sandboxId: SANDBOX_ID,
    name,
    state: "running",
    createdAt: startedAt,
    startedAt,
    finishedAt: 0,
    exitCode: 0,
    reason: "",
    message: "",
    image,
    imageId: `sha256:${hexDigest("sha256", image)}`,
    hash: UP_TO_DATE,
    restartCount,
    logPath: "",
    resources: spec.resources ?? {},
    podLimits: pod.spec.resources?.limits,
    recursiveReadOnly: spec.volumeMounts
      ?.filter(requestsRecursiveReadOnly)
      .map(({ mountPath }) => mountPath),
  };
}

/** Creates a running instance of the container, with the next restart count. */
export const newContainer = (
  pod: core.Pod,
  rt: RuntimePod,
  spec: core.Container,
  now: number,
): RuntimeContainer => runningContainer(pod, spec, nextRestartCount(pod, rt, spec.name), now);

/**
 * Rebuilds a container's latest instance from its status. For a waiting container, `lastState`
 * describes that instance.
 */
function restoredContainer(
  pod: core.Pod,
  spec: core.Container,
  status: core.ContainerStatus,
): RuntimeContainer | undefined {
  const { state = {}, lastState, containerID, image, imageID, restartCount = 0 } = status;
  const terminated =
    state.terminated ?? (state.waiting && containerID ? lastState?.terminated : undefined);
  const started = state.running ?? terminated;
  if (!started) return undefined;
  const instance = runningContainer(
    pod,
    spec,
    restartCount,
    Date.parse(started.startedAt ?? "") || 0,
  );
  // In the clone of a real cluster, the status has the image name as normalized by the real
  // runtime, which may differ from the spec.
  const isSameImage =
    image === spec.image ||
    (state.running &&
      containerID &&
      !containerID.startsWith(SIMULATED_RUNTIME) &&
      isGenerationObserved(pod));
  return {
    ...instance,
    id: containerID?.replace(/^.*:\/\//, "") ?? instance.id,
    ...(isSameImage
      ? {}
      : { image, imageId: imageID, hash: containerHash({ name: spec.name, image }) }),
    ...(terminated && {
      state: "exited",
      finishedAt: Date.parse(terminated.finishedAt ?? "") || 0,
      exitCode: terminated.exitCode,
      reason: terminated.reason ?? "",
      message: terminated.message ?? "",
    }),
  };
}

export const isGenerationObserved = ({ metadata, status }: core.Pod): boolean =>
  status?.observedGeneration === metadata.generation;

/**
 * Rebuilds the pod's sandbox and containers from its status. Container resources are taken from
 * `pod.spec`.
 */
export function restoredRuntime(pod: core.Pod): RuntimePod {
  const rt = emptyRuntimePod(pod.metadata.uid!);
  const { podIP, podIPs } = pod.status ?? {};
  const statuses = statusesOf(pod);
  for (const spec of statuses.length > 0 ? allContainers(pod.spec) : []) {
    const status = statuses.find(({ name }) => name === spec.name);
    const instance = status && restoredContainer(pod, spec, status);
    if (instance) rt.containers.push(instance);
  }
  const sandbox = condition(pod, "PodReadyToStartContainers");
  if (sandbox ? sandbox.status === "True" : podIP)
    rt.sandboxes.push(newSandbox(pod, podIPs?.map(({ ip }) => ip) ?? (podIP ? [podIP] : [])));
  return rt;
}
