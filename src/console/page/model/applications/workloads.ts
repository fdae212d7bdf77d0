// Adds a workload to the diagram, with its pods and the objects that they use.
import type * as apps from "../../../../api/gen/apps/v1.ts";
import type * as core from "../../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../../api/object.ts";
import type { Fault, Link } from "../../../../api/rules/references/graph.ts";
import { dataOf, groupOf, refOf, titleOf } from "../../../../api/rules/references/objects.ts";
import {
  conditionOf,
  type Health,
  healthOf,
  isFinished,
  needsAttention,
  podHealth,
} from "../health.ts";
import { isRecent, latestOf } from "../settling.ts";
import { addClaims, claimBox, schedulingFailureOf, waitsForVolume } from "./claims.ts";
import { type Context, markFault } from "./context.ts";
import { type Box, connect, type Finding, mark, problemsAt, soften } from "./diagram.ts";
import { templatesOf, type Workload } from "./owners.ts";
import { podProblem } from "./pods.ts";
import { healthInRollout } from "./slow-start.ts";
import { workloadKinds } from "./snapshot.ts";

const PVC = "PersistentVolumeClaim";
const mountedKinds: readonly string[] = ["ConfigMap", "Secret", PVC];
/** Without these, the API server refuses a pod. They are drawn only if they are missing. */
const admittedKinds: readonly string[] = ["ServiceAccount", "PriorityClass", "RuntimeClass"];
/** The states of a pod that lacks a ConfigMap, a Secret or a key. */
const LACKS_CONFIGURATION =
  /^(Pending|ContainerCreating|Init:\d+\/\d+)$|CreateContainerConfigError/;
const toneOrder: readonly Health["tone"][] = ["bad", "busy", "good", undefined];

function workloadHealth(object: KubeObject, now: number): Health | undefined {
  const resource = [`${object.kind!.toLowerCase()}s`, groupOf(object)].filter(Boolean).join(".");
  return healthOf(resource, object, now);
}

/** Whether it is a Job or a pod that will not run again. */
export const hasEnded = ({ object }: Workload): boolean =>
  object !== undefined &&
  (isFinished(object as core.Pod) ||
    ["Complete", "Failed"].some((type) => conditionOf(object, type)));

function isDrawn({ source, target, faults }: Link): boolean {
  // Admission adds this one to every pod.
  if (source.kind === "Pod" && target.name === "kube-root-ca.crt") return false;
  return (
    mountedKinds.includes(target.kind) || (admittedKinds.includes(target.kind) && faults.length > 0)
  );
}

function isCertain({ object }: Link, { type }: Fault): boolean {
  if (!object) return true;
  // An empty Secret is there for a program to fill.
  return type === "subPath" ? Object.keys(dataOf(object)).length > 0 : "data" in object;
}

function addDependencies(context: Context, workload: Workload, box: Box): void {
  const cannotPull = (pod: core.Pod): boolean =>
    podHealth(pod, context.snapshot.now).label.includes("ImagePull");
  const links = templatesOf(workload).flatMap((source) => context.linksFrom(source));
  for (const link of links.filter(isDrawn)) {
    const { object, need, faults } = link;
    const matters = !hasEnded(workload) && (need !== "extra" || workload.pods.some(cannotPull));
    const target =
      object?.kind === PVC
        ? claimBox(context, object)
        : context.targetBox(matters ? link : { ...link, need: "nothing" });
    const arrow = connect(box, target);
    for (const fault of faults)
      if (matters && isCertain(link, fault))
        markFault(arrow, fault, need === "extra" || fault.type === "subPath" ? "busy" : "bad");
  }
}

const lacksAny = ({ arrows }: Box, kinds: readonly string[]): boolean =>
  [...arrows.values()].some(
    ({ to, problems }) =>
      kinds.includes(to.ref.kind) &&
      problems.some(({ tone }) => tone === "bad" || to.ref.kind === PVC),
  );

/** The problems of the pods that no broken reference explains. Replicas that fail count once. */
function podProblems(context: Context, box: Box, pods: readonly core.Pod[]): Finding[] {
  const lacksClaim = lacksAny(box, [PVC]);
  const lacksMount = lacksAny(box, mountedKinds);
  const byStage = new Map<boolean, Finding>();
  for (const pod of pods) {
    const isUnscheduled = schedulingFailureOf(pod) !== undefined;
    const problem = !byStage.has(isUnscheduled) && podProblem(context, pod);
    if (!problem) continue;
    const isExplained = isUnscheduled
      ? lacksClaim && waitsForVolume(pod)
      : lacksMount && LACKS_CONFIGURATION.test(problem.label);
    if (!isExplained) byStage.set(isUnscheduled, problem);
  }
  return [...byStage.values()];
}

interface Scalable extends KubeObject {
  spec: {
    minReadySeconds?: number;
    paused?: boolean;
    updateStrategy?: apps.StatefulSetUpdateStrategy;
  };
  status?: { observedGeneration?: number };
}

/** Whether the user has asked for pods of an older revision to stay, as for a canary. */
function isHeld(object: KubeObject): boolean {
  const { paused, updateStrategy: strategy } = (object as Scalable).spec;
  return Boolean(paused || strategy?.type === "OnDelete" || strategy?.rollingUpdate?.partition);
}

/** Whether a controller is still working on a recent change, so its counts are not final. */
function isConverging(context: Context, object: KubeObject, pods: readonly core.Pod[]): boolean {
  const { now } = context.snapshot;
  const { metadata, spec, status } = object as Scalable;
  const lastChange = latestOf([
    metadata.creationTimestamp,
    ...(metadata.managedFields ?? []).map(({ time }) => time),
    ...pods.map((pod) => conditionOf(pod, "Ready")?.lastTransitionTime),
  ]);
  return (
    (status?.observedGeneration ?? Number.POSITIVE_INFINITY) < (metadata.generation ?? 0) ||
    isRecent(lastChange, now, spec.minReadySeconds) ||
    pods.some((pod) => healthInRollout(context, pod).isInProgress)
  );
}

/** What the controller reports, such as a quota that refuses its pods. */
function controllerProblem(
  context: Context,
  object: KubeObject,
  pods: readonly core.Pod[],
): Finding | undefined {
  const health = workloadHealth(object, context.snapshot.now);
  if (!health || object.kind === "CronJob") return undefined;
  const lastCreation = latestOf(pods.map(({ metadata }) => metadata.creationTimestamp));
  const refusal = context
    .eventsOf(object)
    .find(
      ({ reason, lastTimestamp = "" }) =>
        reason === "FailedCreate" && lastTimestamp >= lastCreation,
    );
  const isStuckJob = health.label === "Running" && refusal && pods.length === 0;
  if (!needsAttention(health) && !isStuckJob) return undefined;
  if (health.label === "Updating" && isHeld(object) && !refusal) return undefined;
  const reason = health.detail ?? refusal?.message;
  const isReported = refusal || object.kind === "Job" || (health.tone === "bad" && health.detail);
  if (!isReported && isConverging(context, object, pods)) return undefined;
  return {
    tone: reason && health.tone !== "busy" ? "bad" : "busy",
    label: isStuckJob ? "FailedCreate" : health.label,
    message: `${titleOf(refOf(object))}: ${reason ?? health.label}`,
  };
}

function worstFirst(pods: readonly core.Pod[], now: number): core.Pod[] {
  const byTone = Map.groupBy(pods, (pod) => podHealth(pod, now).tone);
  return toneOrder.flatMap((tone) => byTone.get(tone) ?? []);
}

/** Leaves out the failed pods that their controller has replaced. */
function currentPods(controller: KubeObject | undefined, pods: readonly core.Pod[]): core.Pod[] {
  const isOwn = ({ metadata }: core.Pod): boolean =>
    metadata.ownerReferences?.some(({ uid }) => uid === controller?.metadata.uid) === true;
  const isOpenJob = controller?.kind === "Job" && !conditionOf(controller, "Complete");
  return pods.filter((pod) => !isFinished(pod) || !controller || (isOpenJob && isOwn(pod)));
}

export function addWorkload(context: Context, workload: Workload): void {
  const { diagram, snapshot } = context;
  const { ref, object, job: controller = object } = workload;
  const box =
    !object && workloadKinds.includes(`${ref.group}/${ref.kind}`)
      ? context.targetBox({ target: ref, need: "start" })
      : diagram.box(ref, { health: object && workloadHealth(object, snapshot.now) });
  const pods = worstFirst(workload.pods, snapshot.now);
  for (const pod of pods) diagram.podHealth.set(pod, healthInRollout(context, pod));
  const absence = snapshot.objects.has("/Pod") ? undefined : "unknown";
  const isBarePod = object?.kind === "Pod";
  const place = isBarePod
    ? box
    : connect(box, diagram.podsBox(box, { pods, absence }), { carriesTraffic: true });
  addDependencies(context, workload, box);
  addClaims(context, workload);

  const current = isBarePod ? pods : currentPods(controller, pods);
  for (const problem of podProblems(context, box, current)) mark(place, problem);
  const isExplained =
    lacksAny(box, absence ? [...admittedKinds, ...mountedKinds] : admittedKinds) ||
    current.some((pod) => needsAttention(healthInRollout(context, pod)));
  const problem = controller && !isExplained && controllerProblem(context, controller, pods);
  if (problem) mark(place, problem);

  const isServing = pods.some(
    (pod) => !pod.metadata.deletionTimestamp && conditionOf(pod, "Ready"),
  );
  // Services send requests only to the ready pods, such as those of the last revision.
  if (isServing) for (const each of [place, ...box.arrows.values()]) soften(each);
  const { health } = box;
  const isUnmarked = problemsAt(box).length === 0 && object?.kind !== "CronJob";
  if (health && needsAttention(health) && isUnmarked) {
    const label = health.tone === "bad" ? "Starting" : health.label;
    box.health = { label, tone: "busy", isInProgress: true };
  }
}
