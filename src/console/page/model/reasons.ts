// Why an object needs attention, in one line.
import type * as apps from "../../../api/gen/apps/v1.ts";
import type * as core from "../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../api/object.ts";
import { containerFailures } from "../../../api/rules/container-failures.ts";
import { labelSelectorAsSelector } from "../../../api/rules/selectors.ts";
import { conditionOf, type Health, podHealth } from "./health.ts";

export interface Evidence {
  /** The pods that need attention. */
  pods: readonly core.Pod[];
  /** Warning Events, newest first. */
  warnings: readonly core.Event[];
  now: number;
}

const workloadKinds = ["deployments.apps", "statefulsets.apps", "daemonsets.apps", "jobs.batch"];

/** For the states that no message explains. */
const reasonsByLabel: Readonly<Record<string, string>> = {
  Cordoned: "It is marked as unschedulable",
  ContainerCreating: "The kubelet is pulling its images and mounting its volumes",
  Lost: "Its PersistentVolume no longer exists",
};

function reasonOfPods({ metadata, spec }: apps.Deployment, evidence: Evidence): string | undefined {
  const selector = labelSelectorAsSelector(spec.selector);
  const pod = evidence.pods.find(
    (one) => one.metadata.namespace === metadata.namespace && selector.matches(one.metadata.labels),
  );
  return (
    pod &&
    `Pod ${pod.metadata.name}: ${reasonOf("pods", pod, podHealth(pod, evidence.now), evidence)}`
  );
}

/** A scheduler marks every pod that it has tried, and ignores those that name another. */
export function unclaimedReason({ spec, status }: core.Pod): string | undefined {
  if (spec.nodeName || status?.conditions?.some(({ type }) => type === "PodScheduled"))
    return undefined;
  return `No scheduler named ${spec.schedulerName ?? "default-scheduler"} has tried to schedule the pod. Check that it runs, or correct spec.schedulerName`;
}

function fallbackReason(kind: string, object: KubeObject, { label }: Health): string {
  const { deletionTimestamp, finalizers = [] } = object.metadata;
  if (deletionTimestamp)
    return `It is being deleted, and waits for ${finalizers.join(", ") || "its containers to stop"}`;
  if (workloadKinds.includes(kind))
    return label === "Retrying" ? "A pod has failed" : "Its pods are being created";
  const ofPod = kind === "pods" ? unclaimedReason(object as core.Pod) : undefined;
  const ofClaim =
    kind === "persistentvolumeclaims"
      ? "It waits for a PersistentVolume, or for the first pod that uses it"
      : undefined;
  return (
    reasonsByLabel[label] ??
    ofPod ??
    ofClaim ??
    conditionOf(object, "Ready", "False")?.message ??
    "It has not started yet"
  );
}

/** @param kind the resource name in kubectl's format, such as "deployments.apps" */
export function reasonOf(
  kind: string,
  object: KubeObject,
  health: Health,
  evidence: Evidence,
): string {
  const [failure] = kind === "pods" ? containerFailures(object as core.Pod, evidence.now) : [];
  if (failure) return `Container ${failure.container} ${failure.description}`;
  return (
    (workloadKinds.includes(kind)
      ? reasonOfPods(object as apps.Deployment, evidence)
      : undefined) ??
    health.detail ??
    evidence.warnings.find(({ involvedObject }) => involvedObject.uid === object.metadata.uid)
      ?.message ??
    fallbackReason(kind, object, health)
  );
}
