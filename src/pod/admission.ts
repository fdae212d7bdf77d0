// Pod admission (upstream's pkg/kubelet/lifecycle predicate handler). It repeats scheduler checks,
// because static pods and pods with a nodeName bypass the scheduler, and two schedulers can
// conflict.

import type * as coreV1 from "../api/gen/core/v1.ts";
import { featuresRequiredByPod, missingFeatures } from "../api/rules/declared-features.ts";
import { isBackedByResourceClaim } from "../api/rules/extended-resources.ts";
import { hostPorts, portsConflict } from "../api/rules/host-ports.ts";
import { matchesNodeSelectorAndAffinity } from "../api/rules/node-affinity.ts";
import { allContainers } from "../api/rules/pods.ts";
import { podQos } from "../api/rules/qos.ts";
import { isNativeResource, podRequests, resourceAmount } from "../api/rules/resources.ts";
import { findUntoleratedTaint } from "../api/rules/taints.ts";
import { nodeTaints } from "../api/rules/well-known.ts";
import { hugePagesOf } from "./huge-pages.ts";
import { isCritical, isStaticPod } from "./labels.ts";
import type { SysctlAllowlist } from "./sysctls.ts";

/** Node allocatable. */
export interface NodeAllocatable {
  pods: number;
  cpu: string;
  memory: string;
  "ephemeral-storage": string;
  [hugePages: `hugepages-${string}`]: string;
}

/** The node as admission sees it. */
export interface AdmissionContext {
  allocatable: NodeAllocatable;
  node: coreV1.Node;
  sysctls: SysctlAllowlist;
  /**
   * Whether a device plugin provides the resource. The device manager then checks its availability.
   */
  hasDevicePlugin?(resource: string): boolean;
  /** Whether the kernel has AppArmor, and it is on. */
  apparmor: boolean;
  /** The node's status.declaredFeatures; absent without the feature gate NodeDeclaredFeatures. */
  declaredFeatures?: readonly string[] | undefined;
  /**
   * Names the CPU manager or memory manager policy that gives Guaranteed pods exclusive CPUs or
   * memory, if one is enabled.
   */
  staticPolicyName?: string;
  /** Why the sizeLimit of memory-backed volumes cannot change on this node, if so. */
  volumeResizeUnsupportedReason?: "is disabled" | "is not supported on cgroups v1" | undefined;
  /** Whether a container gets swap. */
  usesSwap?(pod: coreV1.Pod, container: coreV1.Container): boolean;
  /** The active pressure conditions. */
  pressureConditions(): readonly coreV1.NodeConditionType[];
  /** Returns a reason if the node rejects all pods. */
  rejectAllReason?(): AdmissionFailure | undefined;
}

/** Why a pod is rejected, as its status and event report it. */
export interface AdmissionFailure {
  reason: string;
  message: string;
}

const resources = ["cpu", "memory", "ephemeral-storage"] as const;

/** The message prefix of an admission failure for insufficient resources. */
export const INSUFFICIENT_RESOURCE_PREFIX = "Node didn't have enough resource";

/** A resource that a node has too little of. CPU is in millicores, and memory in bytes. */
export interface Shortage {
  resource: string;
  requested: number;
  used: number;
  capacity: number;
}

const outOf = ({ resource, requested, used, capacity }: Shortage): AdmissionFailure => ({
  reason: `OutOf${resource}`,
  message: `${INSUFFICIENT_RESOURCE_PREFIX}: ${resource}, requested: ${requested}, used: ${used}, capacity: ${capacity}`,
});

const predicateFailure = (predicate: string, text: string): AdmissionFailure => ({
  reason: predicate,
  message: `Predicate ${predicate} failed: ${text}`,
});

const OS_LABEL = "kubernetes.io/os";

const wantsAppArmor = (spec: coreV1.PodSpec): boolean =>
  [spec, ...allContainers(spec)].some(
    ({ securityContext: context }) =>
      context?.appArmorProfile && context.appArmorProfile.type !== "Unconfined",
  );

/** Runs the checks that do not depend on other pods. */
function checkNodePredicates(
  { metadata, spec }: coreV1.Pod,
  { node, sysctls, apparmor, declaredFeatures }: AdmissionContext,
): AdmissionFailure | undefined {
  const forbidden = sysctls.forbiddenReason(spec);
  if (forbidden) return { reason: "SysctlForbidden", message: forbidden };
  if (!apparmor && wantsAppArmor(spec))
    return {
      reason: "AppArmor",
      message: "Cannot enforce AppArmor: AppArmor is not enabled on the host",
    };
  if ((metadata.labels?.[OS_LABEL] ?? "linux") !== "linux") {
    const message = `Failed to admit pod as the \`${OS_LABEL}\` label doesn't match node label`;
    return { reason: "PodOSSelectorNodeLabelDoesNotMatch", message };
  }
  if ((spec.os?.name ?? "linux") !== "linux")
    return {
      reason: "PodOSNotSupported",
      message: "Failed to admit pod as the OS field doesn't match node OS",
    };
  if (
    spec.securityContext?.supplementalGroupsPolicy === "Strict" &&
    !node.status?.features?.supplementalGroupsPolicy
  )
    return {
      reason: "SupplementalGroupsPolicyNotSupported",
      message: "SupplementalGroupsPolicy=Strict is not supported in this node",
    };
  const missing = declaredFeatures
    ? missingFeatures(featuresRequiredByPod(spec), declaredFeatures)
    : [];
  if (missing.length > 0)
    return {
      reason: "PodFeatureUnsupported",
      message: `Pod requires node features that are not available: ${missing.join(", ")}`,
    };
  return undefined;
}

export function* shortagesOf(
  pod: coreV1.Pod,
  others: readonly coreV1.Pod[],
  { allocatable, node, hasDevicePlugin }: AdmissionContext,
): Generator<Shortage, undefined> {
  if (others.length + 1 > allocatable.pods)
    yield { resource: "pods", requested: 1, used: others.length, capacity: allocatable.pods };
  const ownRequests = podRequests(pod.spec);
  const otherRequests = others.map((p) => podRequests(p.spec));
  // As upstream, an extended resource that the node does not advertise is left to the scheduler.
  const extended = Object.entries(node.status?.allocatable ?? {}).filter(
    ([name]) =>
      !isNativeResource(name) && !hasDevicePlugin?.(name) && !isBackedByResourceClaim(pod, name),
  );
  const native = [...resources, ...(hugePagesOf(pod.spec) as `hugepages-${string}`[])].map(
    (name) => [name, allocatable[name] ?? 0] as const,
  );
  for (const [name, quantity] of [...native, ...extended]) {
    const requested = ownRequests.get(name) ?? 0;
    if (requested === 0) continue;
    const used = otherRequests.reduce((sum, requests) => sum + (requests.get(name) ?? 0), 0);
    const capacity = resourceAmount(name, quantity);
    if (requested > capacity - used) yield { resource: name, requested, used, capacity };
  }
}

/**
 * A node under pressure rejects non-critical pods. Memory pressure alone affects only BestEffort
 * pods.
 */
function checkPressure(
  pod: coreV1.Pod,
  conditions: readonly coreV1.NodeConditionType[],
): AdmissionFailure | undefined {
  if (conditions.length === 0 || isCritical(pod)) return undefined;
  const onlyMemory = conditions.every((type) => type === "MemoryPressure");
  const taint: coreV1.Taint = { key: nodeTaints.memory, effect: "NoSchedule" };
  if (
    onlyMemory &&
    (podQos(pod) !== "BestEffort" || !findUntoleratedTaint([taint], pod.spec.tolerations ?? []))
  )
    return undefined;
  return { reason: "Evicted", message: `The node had condition: [${conditions.join(" ")}]. ` };
}

/**
 * Whether an admission failure was caused by the Node's labels, taints or extended resources, which
 * other API clients can change.
 */
export const dependsOnNode = ({ reason }: AdmissionFailure): boolean =>
  /^(NodeAffinity|TaintToleration|OutOf.*\/.*)$/.test(reason);

/** Returns the reason to reject a pod, or undefined to admit it. */
export function admissionFailure(
  pod: coreV1.Pod,
  others: readonly coreV1.Pod[],
  admission: AdmissionContext,
): AdmissionFailure | undefined {
  const [shortage] = shortagesOf(pod, others, admission);
  return (
    checkPressure(pod, admission.pressureConditions()) ??
    checkNodePredicates(pod, admission) ??
    (shortage ? outOf(shortage) : checkPlacement(pod, others, admission))
  );
}

/** Runs the checks that follow that of the resources. */
export function checkPlacement(
  pod: coreV1.Pod,
  others: readonly coreV1.Pod[],
  admission: AdmissionContext,
): AdmissionFailure | undefined {
  const { node } = admission;
  const failure = admission.rejectAllReason?.();
  if (failure) return failure;
  if (!matchesNodeSelectorAndAffinity(pod.spec, node))
    return predicateFailure("NodeAffinity", "node(s) didn't match Pod's node affinity/selector");
  if (pod.spec.nodeName && pod.spec.nodeName !== node.metadata.name)
    return predicateFailure("NodeName", "node(s) didn't match the requested node name");
  const ports = hostPorts(pod.spec);
  if (
    ports.length > 0 &&
    others.some((p) =>
      hostPorts(p.spec).some((theirs) => ports.some((ours) => portsConflict(ours, theirs))),
    )
  )
    return predicateFailure(
      "NodePorts",
      "node(s) didn't have free ports for the requested pod ports",
    );
  // Only the scheduler enforces the other taint effects.
  const taints = (node.spec.taints ?? []).filter((t) => t.effect === "NoExecute");
  if (!isStaticPod(pod) && findUntoleratedTaint(taints, pod.spec.tolerations ?? []))
    return predicateFailure("TaintToleration", "node(s) had taints that the pod didn't tolerate");
  return undefined;
}
