// What a controller waits for: its pods, or the API server's leave to create them.
import type * as apps from "../../gen/apps/v1.ts";
import type * as batch from "../../gen/batch/v1.ts";
import type * as core from "../../gen/core/v1.ts";
import type { KubeObject } from "../../object.ts";
import { condition } from "../conditions.ts";
import { isSeenSince } from "../events.ts";
import { isActive, isTerminal } from "../pods.ts";
import { type Explanation, explanationOf, type Fact, factOfEvent } from "./explanation.ts";
import { controllerOf, type Observations } from "./observations.ts";
import { explainPod } from "./pods.ts";
import { rolloutShortfall } from "./rollout.ts";

const createdAt = ({ metadata }: KubeObject): string => metadata.creationTimestamp ?? "";

export const newestOf = <T extends KubeObject>(objects: readonly T[]): T | undefined =>
  objects.toSorted((a, b) => createdAt(a).localeCompare(createdAt(b))).at(-1);

const podsOf = (observed: Observations, owner: KubeObject): core.Pod[] =>
  observed.ownedBy(owner).filter(({ kind }) => kind === "Pod") as core.Pod[];

const explainPods = (observed: Observations, pods: readonly core.Pod[]): Explanation[] =>
  pods.flatMap((pod) => explainPod(observed, pod) ?? []);

const outdated = (explanation: Explanation): Explanation => ({ ...explanation, isOutdated: true });

/** A refusal to create a pod holds while pods are missing, and none has been created since. */
function refusalFacts(observed: Observations, controller: KubeObject, wanted: number): Fact[] {
  const pods = podsOf(observed, controller);
  const refusal = observed.warningsOf(controller).find(({ reason }) => reason === "FailedCreate");
  const holds =
    refusal &&
    pods.filter(isActive).length < wanted &&
    isSeenSince(refusal, newestOf(pods)?.metadata.creationTimestamp);
  return holds ? [factOfEvent(refusal)] : [];
}

/** A DaemonSet or a StatefulSet deletes a pod that its kubelet rejects, so only an Event is left. */
function rejectionFacts(observed: Observations, workload: KubeObject): Fact[] {
  const { namespace, name } = workload.metadata;
  if (workload.kind !== "DaemonSet" && workload.kind !== "StatefulSet") return [];
  if (podsOf(observed, workload).some((pod) => pod.status?.phase === "Running")) return [];
  const rejection = observed.events.find(
    ({ type, involvedObject: pod }) =>
      type === "Warning" &&
      pod.kind === "Pod" &&
      pod.namespace === namespace &&
      pod.name?.replace(/-[^-]*$/, "") === name,
  );
  const isRejection = rejection && ADMISSION_REASON.test(rejection.reason ?? "");
  return isRejection && isSeenSince(rejection, createdAt(workload)) ? [factOfEvent(rejection)] : [];
}

/** The reasons with which a kubelet refuses to admit a pod. */
const ADMISSION_REASON =
  /^(OutOf|Node(Affinity|Ports|Name)|Sysctl|AppArmor|Evicted|Pod(OS|Feature)|Supplemental|UnexpectedAdmission|Taint)/;

function deadlineFacts({ metadata, status }: apps.Deployment): Fact[] {
  const { reason, message } = condition({ status }, "Progressing") ?? {};
  const isCurrent = (status?.observedGeneration ?? 0) >= (metadata.generation ?? 0);
  return reason === "ProgressDeadlineExceeded" && isCurrent
    ? [{ reason, text: reason, report: message, isFailure: true }]
    : [];
}

const revisionOf = ({ metadata }: KubeObject): number =>
  Number(metadata.annotations?.["deployment.kubernetes.io/revision"]);

/** For a Deployment, StatefulSet, DaemonSet, ReplicaSet or ReplicationController. */
export function explainWorkload(
  observed: Observations,
  workload: KubeObject,
): Explanation | undefined {
  const [current = workload, ...earlier] = observed
    .ownedBy(workload)
    .filter(({ kind }) => kind === "ReplicaSet")
    .sort((a, b) => revisionOf(b) - revisionOf(a));
  const shortfall = rolloutShortfall(workload);
  const pods = podsOf(observed, current);
  const causes = explainPods(observed, pods.filter(isActive));
  if (!shortfall)
    return causes.length > 0
      ? explanationOf(workload, "a pod has restarted or is not ready", [], causes)
      : undefined;

  const { spec, status } = workload as apps.Deployment & apps.DaemonSet;
  const wanted = spec.replicas ?? status?.desiredNumberScheduled ?? 0;
  // A pod that was evicted or rejected is past once its replacement has started.
  const ended = newestOf(pods.filter(isTerminal));
  const isReplaced = (pod: core.Pod): boolean =>
    pods.some((other) => other.status?.phase === "Running" && createdAt(other) >= createdAt(pod));
  const leaving = pods.filter(
    (pod) => pod.metadata.deletionTimestamp || (pod === ended && !isReplaced(pod)),
  );
  const facts = [
    ...deadlineFacts(workload as apps.Deployment),
    ...refusalFacts(observed, current, wanted),
    ...rejectionFacts(observed, workload),
  ];
  const old = earlier.flatMap((set) => podsOf(observed, set)).filter((pod) => !isTerminal(pod));
  const others = [
    ...explainPods(observed, leaving),
    ...explainPods(observed, old).map((each) => ({
      ...each,
      summary: `${each.summary}, of an earlier revision`,
    })),
  ];
  return explanationOf(workload, shortfall, facts, [...causes, ...others.map(outdated)]);
}

/** The condition that says that a Job has failed. FailureTarget comes before its pods have stopped. */
export const failureOfJob = (job: batch.Job): batch.JobCondition | undefined =>
  job.status?.conditions?.find(
    ({ type, status }) => status === "True" && (type === "Failed" || type === "FailureTarget"),
  );

/** The logs of a deleted pod are gone. */
const withoutLogs = (explanation: Explanation): Explanation => ({
  ...explanation,
  summary: "deleted",
  verdict: "failed",
  facts: explanation.facts.map(({ log: _, ...fact }) => fact),
});

export function explainJob(observed: Observations, job: batch.Job): Explanation | undefined {
  const { suspend, parallelism = 1, completions = parallelism } = job.spec;
  const failure = failureOfJob(job);
  if (!failure && (suspend || condition(job, "Complete")?.status === "True")) return undefined;
  const succeeded = job.status?.succeeded ?? 0;
  const summary = `${succeeded} of ${completions} pods have succeeded`;
  const deleted = observed.snapshot.deletedPods?.filter(
    (pod) => controllerOf(pod)?.uid === job.metadata.uid,
  );
  const causes = [
    ...explainPods(observed, podsOf(observed, job)),
    ...explainPods(observed, deleted ?? []).map(withoutLogs),
  ];
  const { reason = "Failed", message } = failure ?? {};
  const facts = failure
    ? [{ reason, text: reason, report: message, isFailure: true }]
    : refusalFacts(observed, job, Math.min(parallelism, completions - succeeded));
  // A Job retries its pods, so only its own condition decides.
  return {
    ...explanationOf(job, summary, facts, causes),
    verdict: failure ? "failed" : "in progress",
  };
}
