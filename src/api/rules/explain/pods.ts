// What a pod waits for, and what a PVC does.
import type * as core from "../../gen/core/v1.ts";
import { condition, isReady } from "../conditions.ts";
import { type ContainerFailure, containerFailures } from "../container-failures.ts";
import { isSeenSince } from "../events.ts";
import { pvcNamesOf } from "../pod-references.ts";
import { containerFieldPath, initAndRegularContainers, isSidecar } from "../pods.ts";
import { refOf } from "../references/objects.ts";
import {
  deletionFacts,
  type Explanation,
  explanationOf,
  type Fact,
  factOfEvent,
  withCauses,
} from "./explanation.ts";
import { controllerOf, type Observations } from "./observations.ts";
import { describeSockets, isOpen, withUnreadPorts } from "./ports.ts";

/** A PVC has no condition for this. Without an Event, or while it waits for a pod, it is no cause. */
export function explainClaim(
  observed: Observations,
  claim: core.PersistentVolumeClaim,
): Explanation | undefined {
  if (claim.status?.phase === "Lost")
    return explanationOf(claim, "lost", [
      { reason: "Lost", text: "Its PersistentVolume no longer exists" },
    ]);
  // A Normal Event says again and again that the provisioner was asked, also after its refusal.
  const event = observed.warningsOf(claim)[0] ?? observed.eventsOf(claim)[0];
  if (claim.status?.phase === "Bound" || !event || event.reason?.startsWith("WaitFor"))
    return undefined;
  return explanationOf(claim, "not bound", [factOfEvent(event)]);
}

/** The newest Warning about each probe, volume or other step. Its message begins with the step. */
const newestOfEach = (warnings: readonly core.Event[]): Fact[] =>
  Array.from(
    Map.groupBy(warnings.map(factOfEvent), ({ report }) => report?.split(":")[0]).values(),
    (same) => same[0]!,
  );

function schedulingFacts(pod: core.Pod): Fact[] {
  const { schedulerName = "default-scheduler", schedulingGates = [] } = pod.spec;
  if (schedulingGates.length > 0) {
    const text = `Waits for the scheduling gate ${schedulingGates[0]!.name}`;
    return [{ reason: "SchedulingGated", text }];
  }
  const { status, reason = "Unschedulable", message } = condition(pod, "PodScheduled") ?? {};
  if (status === "False") {
    // The scheduler goes on about preemption.
    const report = message?.replace(/\.? (?:no new claims to deallocate, )?preemption: .*/, "");
    return [{ reason, text: "Waits for a node", report }];
  }
  return schedulerName === "default-scheduler"
    ? []
    : [{ reason: "OtherScheduler", text: `Waits for the scheduler ${schedulerName}` }];
}

/** The Warnings about the whole pod since it last got a sandbox or was last ready. */
function podWarnings(observed: Observations, pod: core.Pod): Fact[] {
  const sandbox = condition(pod, "PodReadyToStartContainers");
  const hasSandbox = sandbox?.status === "True";
  // A mount that failed in the same second has succeeded since.
  const isBeforeSandbox = (event: core.Event): boolean =>
    hasSandbox &&
    (/^Failed(Mount|AttachVolume|CreatePodSandBox)$/.test(event.reason ?? "") ||
      !isSeenSince(event, sandbox.lastTransitionTime));
  const unreadySince = hasSandbox ? condition(pod, "Ready")?.lastTransitionTime : undefined;
  return newestOfEach(
    observed
      .warningsOf(pod)
      .filter((event) => !event.involvedObject.fieldPath && event.reason !== "FailedScheduling")
      .filter((event) => !isBeforeSandbox(event) && isSeenSince(event, unreadySince)),
  );
}

function probePortFacts(observed: Observations, pod: core.Pod, container: core.Container): Fact[] {
  const sockets = observed.snapshot.sockets?.[pod.metadata.uid!];
  const facts = new Map<number, Fact>();
  for (const probe of [container.startupProbe, container.readinessProbe, container.livenessProbe]) {
    const action = probe?.httpGet ?? probe?.tcpSocket ?? probe?.grpc;
    if (!sockets || !action || ("host" in action && action.host)) continue;
    const named = container.ports?.find(({ name }) => name === action.port)?.containerPort;
    const port = named ?? Number(action.port);
    const asked = { port, protocol: "TCP", address: pod.status?.podIP ?? "" };
    if (!port || isOpen(sockets, asked)) continue;
    const text = `Its probe asks for port ${port}, but the pod ${describeSockets(pod, sockets, asked)}`;
    facts.set(port, { reason: "NotListening", text });
  }
  return [...facts.values()];
}

function failureFacts(
  observed: Observations,
  pod: core.Pod,
  container: core.Container,
  { state = {}, lastState, ready, restartCount }: core.ContainerStatus,
  { description, log }: ContainerFailure,
): Fact[] {
  const text = `Container ${container.name} ${description}`;
  if (!log) return [{ reason: state.waiting!.reason!, text, report: state.waiting!.message }];
  const fieldPath = containerFieldPath(pod, container.name);
  const warnings = observed
    .warningsOf(pod)
    .filter(({ involvedObject }) => involvedObject.fieldPath === fieldPath);
  const exit = log === "previous" ? lastState?.terminated : state.terminated;
  const isUnready = state.running !== undefined && !ready;
  // The kubelet soon sends only one Event of a pod in five minutes, so one may precede the last run.
  const unreadySince = condition(pod, "ContainersReady")?.lastTransitionTime;
  const wasStopped = exit?.reason !== "OOMKilled" && [0, 137, 143].includes(exit?.exitCode ?? 1);
  const holds = (event: core.Event): boolean => {
    // These two repeat the container's status.
    if (event.reason === "BackOff" || event.reason === "Failed") return false;
    const times = [state.running?.startedAt, unreadySince];
    if (isUnready && times.some((time) => time && isSeenSince(event, time))) return true;
    // A readiness probe restarts nothing.
    if (!exit || event.message?.startsWith("Readiness")) return false;
    return wasStopped || isSeenSince(event, exit.startedAt);
  };
  // The kubelet's Event can precede its status by a whole sync.
  const isBackingOff =
    state.waiting?.reason === "CrashLoopBackOff" ||
    (!state.running &&
      warnings.some((event) => event.reason === "BackOff" && isSeenSince(event, exit?.finishedAt)));
  // A crash loop lasts through the next run, until the container is ready.
  const isCrashLoop = isBackingOff || (exit !== undefined && !ready && restartCount > 1);
  const held = newestOfEach(warnings.filter(holds));
  return [
    {
      reason: exit ? "Exited" : "NotReady",
      text: [`${text}${isBackingOff ? " (CrashLoopBackOff)" : ""}`, exit?.message]
        .filter(Boolean)
        .join(": "),
      isFailure: isCrashLoop,
      log: { container: container.name, previous: log === "previous" },
    },
    ...withUnreadPorts(observed.snapshot, state.running && pod, held),
    ...(state.running ? probePortFacts(observed, pod, container) : []),
  ];
}

function containerFacts(observed: Observations, pod: core.Pod): Fact[] {
  const { initContainerStatuses = [], containerStatuses = [] } = pod.status ?? {};
  const failures = containerFailures(pod, observed.snapshot.now);
  return initAndRegularContainers(pod.spec).flatMap((container): Fact[] => {
    const { name } = container;
    const status = [...initContainerStatuses, ...containerStatuses].find((s) => s.name === name);
    const failure = failures.find((each) => each.container === name);
    if (status && failure) return failureFacts(observed, pod, container, status, failure);
    const isInit = initContainerStatuses.includes(status!);
    const mustFinish = isInit ? !isSidecar(container) : controllerOf(pod)?.kind === "Job";
    if (!mustFinish || !status?.state?.running) return [];
    const text = `${isInit ? "Init container" : "Container"} ${name} has not finished`;
    return [{ reason: "Running", text, log: { container: name, previous: false } }];
  });
}

function readinessGateFacts(pod: core.Pod): Fact[] {
  const ready = condition(pod, "Ready");
  return ready?.reason === "ReadinessGatesNotReady"
    ? [{ reason: ready.reason, text: "Waits for a readiness gate", report: ready.message }]
    : [];
}

function stateOf(observed: Observations, pod: core.Pod): Explanation | undefined {
  // Its phase becomes Failed if its containers have to be killed.
  if (pod.metadata.deletionTimestamp)
    return explanationOf(pod, "being deleted", deletionFacts(pod));
  const { phase, reason = "Failed", message } = pod.status ?? {};
  if (phase === "Succeeded") return undefined;
  if (phase === "Failed") {
    const facts = [
      ...(message ? [{ reason, text: reason, report: message }] : []),
      ...containerFacts(observed, pod),
    ];
    return { ...explanationOf(pod, "ended", facts), verdict: "failed" };
  }
  const claims = [...pvcNamesOf(pod)].flatMap((name) => {
    const ref = { ...refOf(pod), group: "", kind: "PersistentVolumeClaim", name };
    const claim = observed.find<core.PersistentVolumeClaim>(ref);
    return (claim && explainClaim(observed, claim)) ?? [];
  });
  const { nodeName } = pod.spec;
  if (!nodeName) return explanationOf(pod, "no node yet", schedulingFacts(pod), claims);
  const facts = containerFacts(observed, pod);
  if (isReady(pod)) return facts.length > 0 ? explanationOf(pod, "running", facts) : undefined;
  const summary = phase === "Running" ? "not ready" : `starting on node ${nodeName}`;
  const all = [...facts, ...podWarnings(observed, pod), ...readinessGateFacts(pod)];
  return explanationOf(pod, summary, all, claims);
}

export function explainPod(observed: Observations, pod: core.Pod): Explanation | undefined {
  const explanation = stateOf(observed, pod);
  const controller = controllerOf(pod);
  if (!explanation || !controller) return explanation;
  const reasons = withCauses([explanation])
    .flatMap(({ facts }) => facts)
    .map(({ reason, log }) => `${reason} ${log?.container}`);
  return { ...explanation, likeness: [controller.uid, pod.status?.phase, ...reasons].join() };
}
