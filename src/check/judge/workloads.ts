// Finds the workloads that are not ready in a cluster at rest, and what stops each.
import type * as core from "../../api/gen/core/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { condition } from "../../api/rules/conditions.ts";
import { explain } from "../../api/rules/explain/explain.ts";
import type { Explanation } from "../../api/rules/explain/explanation.ts";
import { CLAIM, Observations, REPLICA_SET } from "../../api/rules/explain/observations.ts";
import { referencesOf } from "../../api/rules/references/references.ts";
import { idOfRef, type ObjectRef, refOf, titleOf } from "../model/manifest.ts";
import { assumed, type Problem } from "../model/problem.ts";
import type { ClusterState } from "../model/state.ts";
import { shortfallOf } from "./readiness.ts";

interface Cause {
  readonly message: string;
  /** Whether something outside of the input may remove it. */
  readonly isExternal?: boolean;
}

/** Marks a Job that stands for the runs of the CronJob of this name. */
export const CRON_JOB_ANNOTATION = "kubun.dev/check-cronjob";

/** Removes what differs between the pods of a workload, and between runs. */
const withoutPodIdentity = (message: string, workload: string): string =>
  message
    .replace(
      /^Error(?: creating)?: |^Pod was rejected: |^create Pod \S+ in StatefulSet \S+ failed error: /i,
      "",
    )
    .replace(/^(pods|Pod) "[^"]*"/, `$1 "${workload}-*"`)
    // The label with a StatefulSet's revision.
    .replace(/(?<=Invalid value: ")([^"]*)-\w+(?=")/, (value, name) =>
      name === workload ? `${name}-*` : value,
    )
    .replace(/ \(pod: "[^"]*", container: ([^)]*)\)/, " (container: $1)");

/** The object of the input that a workload stands for. */
function subjectOf(object: KubeObject): ObjectRef {
  const cronJob = object.metadata.annotations?.[CRON_JOB_ANNOTATION];
  return cronJob ? { ...refOf(object), kind: "CronJob", name: cronJob } : refOf(object);
}

function externalCause(pod: core.Pod): string | undefined {
  const { schedulerName, schedulingGates, resourceClaims, affinity, nodeName } = pod.spec;
  const message = condition(pod, "PodScheduled")?.message ?? "";
  if (nodeName) return undefined;
  if (schedulerName !== "default-scheduler") return `its pods need the scheduler ${schedulerName}`;
  if (schedulingGates?.length) return `its pods wait for the gate ${schedulingGates[0]!.name}`;
  if (resourceClaims?.length) return "its pods need devices from a DRA driver";
  if (affinity?.podAffinity && message.includes("pod affinity rules"))
    return "its pods must run beside pods that are not in the input";
  return undefined;
}

function observe({ pods, replicaSets, events, claims }: ClusterState): Observations {
  const typed = (objects: readonly KubeObject[], apiVersion: string, kind: string) =>
    objects.map((object) => ({ ...object, apiVersion, kind }));
  const objects = new Map<string, readonly KubeObject[]>([
    ["/Pod", typed(pods, "v1", "Pod")],
    [REPLICA_SET, typed(replicaSets, "apps/v1", "ReplicaSet")],
    [CLAIM, typed(claims, "v1", "PersistentVolumeClaim")],
    ["/Event", events],
  ]);
  return new Observations({ namespace: "", objects, now: 0 });
}

/** These only say that the workload has not finished, as its shortfall does. */
const UNFINISHED = /^(Running|Terminating|ProgressDeadlineExceeded)$/;

/** The facts at the origin of an explanation, in the components' own words if there are any. */
function causesOf(observed: Observations, explanation: Explanation): Cause[] {
  const { object, facts, causes, isOutdated } = explanation;
  const pod = object.kind === "Pod" ? observed.find<core.Pod>(object) : undefined;
  // An old ReplicaSet's failures are in the past, but a pod that its kubelet has rejected is not.
  if (isOutdated && pod?.status?.phase !== "Failed") return [];
  const external = pod && externalCause(pod);
  if (external) return [{ message: external, isExternal: true }];
  const deeper = causes.flatMap((cause) => causesOf(observed, cause));
  if (deeper.length > 0) return deeper;
  const own = facts.filter(({ reason }) => !UNFINISHED.test(reason));
  const reports = own.flatMap(({ report }) => report ?? []);
  const texts = own.map(({ text = "" }) =>
    text.replace(/^Container/, "container").replace(/ and was restarted.*| \(CrashLoop.*/, ""),
  );
  return (reports.length > 0 ? reports : texts).map((message) => ({ message }));
}

/** Whether a cause lies in another object, and so is the same for every workload that it stops. */
const isShared = (message: string): boolean => /^couldn't find key .* in /.test(message);

/**
 * @param absent the IDs of the input's objects that were refused. A workload that needs one is not
 *   reported again.
 */
export function workloadProblems(
  state: ClusterState,
  absent: ReadonlySet<string> = new Set(),
): Problem[] {
  const unready = state.objects.filter(
    (object) =>
      shortfallOf(object) !== undefined &&
      !referencesOf(object).some(
        ({ need, target }) => need === "start" && absent.has(idOfRef(target)),
      ),
  );
  if (unready.length === 0) return [];
  const observed = observe(state);
  const problems: Problem[] = [];
  const shared = new Map<string, string[]>();
  for (const workload of unready) {
    const object = subjectOf(workload);
    const shortfall = shortfallOf(workload)!;
    const found = explain(observed, [workload]).flatMap((each) => causesOf(observed, each));
    const external = found.find(({ isExternal }) => isExternal);
    if (external) {
      problems.push(assumed(`${titleOf(object)} did not start: ${external.message}`));
      continue;
    }
    if (found.length === 0) problems.push({ severity: "error", object, message: shortfall });
    const messages = found.map(({ message }) => withoutPodIdentity(message, object.name));
    for (const message of new Set(messages)) {
      const earlier = shared.get(message);
      if (earlier) {
        earlier.push(`also stops ${titleOf(object)}`);
        continue;
      }
      const details = [shortfall];
      if (isShared(message)) shared.set(message, details);
      problems.push({ severity: "error", object, message, details });
    }
  }
  return problems;
}
