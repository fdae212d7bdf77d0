// The labels and annotations by which a kubelet finds its pods in a runtime
// again, with upstream's names (pkg/kubelet/types/labels.go), so that one
// kubelet can take over from another.
import type * as coreV1 from "../api/gen/core/v1.ts";
import { fnv32a } from "../api/rules/hash.ts";
import { isMirrorPod, sidecarsOf } from "../api/rules/pods.ts";
import { SYSTEM_CLUSTER_CRITICAL } from "../api/rules/well-known.ts";

export const POD_NAME_LABEL = "io.kubernetes.pod.name";
export const POD_NAMESPACE_LABEL = "io.kubernetes.pod.namespace";
export const POD_UID_LABEL = "io.kubernetes.pod.uid";
const CONTAINER_NAME_LABEL = "io.kubernetes.container.name";

const HASH_ANNOTATION = "io.kubernetes.container.hash";
const RESTART_COUNT_ANNOTATION = "io.kubernetes.container.restartCount";
const MESSAGE_PATH_ANNOTATION = "io.kubernetes.container.terminationMessagePath";
const MESSAGE_POLICY_ANNOTATION = "io.kubernetes.container.terminationMessagePolicy";
const POD_GRACE_ANNOTATION = "io.kubernetes.pod.terminationGracePeriod";
const PRE_STOP_ANNOTATION = "io.kubernetes.container.preStopHandler";
/** The resources that a container was created with. Upstream has no such annotation. */
const RESOURCES_ANNOTATION = "kubun.dev/resources";
/** The pod-level limits when the container was created, which apply if it has none of its own. */
const POD_LIMITS_ANNOTATION = "kubun.dev/pod-limits";
/** The devices that a container was given. */
export const DEVICES_ANNOTATION = "kubun.dev/devices";
const PORTS_ANNOTATION = "io.kubernetes.container.ports";
/** The JSON fields of a port in PORTS_ANNOTATION, in upstream's order. */
const portFields = ["name", "hostPort", "containerPort", "protocol", "hostIP"];

/** A sidecar's index in start order. Upstream has no such annotation. */
const SIDECAR_ANNOTATION = "kubun.dev/sidecar";
/** Marks the containers of a critical pod. Upstream has no such annotation. */
const CRITICAL_ANNOTATION = "kubun.dev/critical";

/**
 * The root directory of the kubelet that created a sandbox. Several kubelets may share one runtime.
 */
export const OWNER_ANNOTATION = "kubun.dev/kubelet-root";

/** A pod's source: "api", unless it is a static pod. */
export const CONFIG_SOURCE_ANNOTATION = "kubernetes.io/config.source";
export const CONFIG_SEEN_ANNOTATION = "kubernetes.io/config.seen";
export const CONFIG_HASH_ANNOTATION = "kubernetes.io/config.hash";

/** Takes the annotations of a pod or of its sandbox. */
export const hasStaticSource = (annotations: Record<string, string> | undefined): boolean =>
  (annotations?.[CONFIG_SOURCE_ANNOTATION] ?? "api") !== "api";

export const isStaticPod = (pod: coreV1.Pod) => hasStaticSource(pod.metadata.annotations);

/** A pod of the API server, without a claim of its author that it is static, and thus critical. */
export function withApiSource(pod: coreV1.Pod): coreV1.Pod {
  if (!isStaticPod(pod)) return pod;
  const annotations = { ...pod.metadata.annotations, [CONFIG_SOURCE_ANNOTATION]: "api" };
  return { ...pod, metadata: { ...pod.metadata, annotations } };
}

/** Whether a pod is node-critical or cluster-critical (upstream's IsCriticalPod). */
export const isCritical = (pod: coreV1.Pod) =>
  isStaticPod(pod) || isMirrorPod(pod) || (pod.spec.priority ?? 0) >= SYSTEM_CLUSTER_CRITICAL;

export function sandboxLabels(pod: coreV1.Pod): Record<string, string> {
  return { ...pod.metadata.labels, ...podLabels(pod) };
}

export function podLabels(pod: coreV1.Pod): Record<string, string> {
  return {
    [POD_NAME_LABEL]: pod.metadata.name ?? "",
    [POD_NAMESPACE_LABEL]: pod.metadata.namespace ?? "",
    [POD_UID_LABEL]: pod.metadata.uid ?? "",
  };
}

/** The pod's annotations, with those that upstream's kubelet adds when it first sees a pod. */
export function annotationsWithSource(pod: coreV1.Pod): Record<string, string> {
  const seen = pod.status?.startTime?.replace("Z", ".000000000Z");
  return {
    [CONFIG_SOURCE_ANNOTATION]: "api",
    ...(seen && { [CONFIG_SEEN_ANNOTATION]: seen }),
    ...pod.metadata.annotations,
  };
}

export const sandboxAnnotations = (pod: coreV1.Pod, rootDir: string): Record<string, string> => ({
  ...annotationsWithSource(pod),
  [OWNER_ANNOTATION]: rootDir,
});

export const containerLabels = (
  pod: coreV1.Pod,
  container: coreV1.Container,
): Record<string, string> => ({
  ...podLabels(pod),
  [CONTAINER_NAME_LABEL]: container.name,
});

/** Maps an extended resource name to the IDs of the allocated devices. */
export type DeviceIds = Readonly<Record<string, readonly string[]>>;

export function containerAnnotations(
  pod: coreV1.Pod,
  container: coreV1.Container,
  restartCount: number,
  devices?: DeviceIds,
): Record<string, string> {
  const grace = pod.spec.terminationGracePeriodSeconds;
  const sidecar = sidecarsOf(pod.spec).findIndex((c) => c.name === container.name);
  return {
    [HASH_ANNOTATION]: containerHash(container),
    [RESTART_COUNT_ANNOTATION]: String(restartCount),
    [MESSAGE_PATH_ANNOTATION]: container.terminationMessagePath ?? "",
    [MESSAGE_POLICY_ANNOTATION]: container.terminationMessagePolicy ?? "File",
    [RESOURCES_ANNOTATION]: JSON.stringify(container.resources ?? {}),
    ...(pod.spec.resources
      ? { [POD_LIMITS_ANNOTATION]: JSON.stringify(pod.spec.resources.limits ?? {}) }
      : {}),
    ...(devices ? { [DEVICES_ANNOTATION]: JSON.stringify(devices) } : {}),
    ...(grace === undefined ? {} : { [POD_GRACE_ANNOTATION]: String(grace) }),
    ...(container.lifecycle?.preStop
      ? { [PRE_STOP_ANNOTATION]: JSON.stringify(container.lifecycle.preStop) }
      : {}),
    ...(container.ports?.length
      ? { [PORTS_ANNOTATION]: JSON.stringify(container.ports, portFields) }
      : {}),
    ...(sidecar >= 0 ? { [SIDECAR_ANNOTATION]: String(sidecar) } : {}),
    ...(isCritical(pod) ? { [CRITICAL_ANNOTATION]: "true" } : {}),
  };
}

export interface ContainerInfo {
  hash: string;
  restartCount: number;
  terminationMessagePath: string;
  terminationMessagePolicy: string;
  resources?: coreV1.ResourceRequirements;
  podLimits?: Record<string, string>;
  devices?: DeviceIds;
  /** The data needed to terminate the container after its pod spec is gone. */
  termination: TerminationInfo;
}

export interface TerminationInfo {
  /** The pod's termination grace period, in seconds. */
  grace?: number;
  preStop?: coreV1.LifecycleHandler;
  ports?: coreV1.ContainerPort[];
  /** The index among the pod's sidecars. */
  sidecar?: number;
  /** Whether the pod is critical, and so is stopped after the others when its node shuts down. */
  isCritical?: boolean;
}

/** Ignores invalid JSON, because another kubelet may have written the annotation. */
function parseAnnotation<T>(text: string | undefined): T | undefined {
  try {
    return text === undefined ? undefined : (JSON.parse(text) as T);
  } catch (error) {
    if (error instanceof SyntaxError) return undefined;
    throw error;
  }
}

/** The inverse of containerAnnotations. */
export function containerInfo(annotations: Record<string, string>): ContainerInfo {
  return {
    hash: annotations[HASH_ANNOTATION] ?? "",
    restartCount: Number.parseInt(annotations[RESTART_COUNT_ANNOTATION] ?? "0", 10) || 0,
    terminationMessagePath: annotations[MESSAGE_PATH_ANNOTATION] ?? "",
    terminationMessagePolicy: annotations[MESSAGE_POLICY_ANNOTATION] ?? "File",
    resources: parseAnnotation(annotations[RESOURCES_ANNOTATION]),
    podLimits: parseAnnotation(annotations[POD_LIMITS_ANNOTATION]),
    devices: parseAnnotation(annotations[DEVICES_ANNOTATION]),
    termination: {
      grace: parseAnnotation(annotations[POD_GRACE_ANNOTATION]),
      preStop: parseAnnotation(annotations[PRE_STOP_ANNOTATION]),
      ports: parseAnnotation(annotations[PORTS_ANNOTATION]),
      sidecar: parseAnnotation(annotations[SIDECAR_ANNOTATION]),
      isCritical: parseAnnotation(annotations[CRITICAL_ANNOTATION]),
    },
  };
}

/** Returns the hash in hexadecimal. */
const hashOf = (text: string) => fnv32a(text).toString(16);

const identity = (c: { name: string; image?: string }) =>
  `{"image":${JSON.stringify(c.image ?? "")},"name":${JSON.stringify(c.name)}}`;

/**
 * Hashes the fields whose change replaces a running container: its name and image (upstream's
 * pickFieldsToHash). The bytes are formatted as Go prints them, so that kubun's and upstream's
 * kubelets can adopt each other's containers.
 */
export const containerHash = (c: { name: string; image?: string }): string =>
  hashOf(`([]uint8)[${new TextEncoder().encode(identity(c)).join(" ")}]`);

/** Whether a container's hash matches this spec. */
export const matchesHash = (hash: string, c: { name: string; image?: string }): boolean =>
  hash === "" || hash === containerHash(c);
