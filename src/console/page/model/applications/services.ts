// Adds a Service to the diagram, with arrows to the workloads that it selects.
import type * as apps from "../../../../api/gen/apps/v1.ts";
import type * as core from "../../../../api/gen/core/v1.ts";
import { isActive } from "../../../../api/rules/pods.ts";
import { argumentsOf, reachesNoPort } from "../../../../api/rules/references/arguments.ts";
import type { Selection } from "../../../../api/rules/references/graph.ts";
import { refOf, titleOf } from "../../../../api/rules/references/objects.ts";
import { labelSelectorAsSelector } from "../../../../api/rules/selectors.ts";
import { GATEWAY_SERVICE_LABEL } from "../../../../api/rules/well-known.ts";
import { readyEndpoints } from "../endpoints.ts";
import { type Context, keyOf } from "./context.ts";
import { type Arrow, type Box, connect, type Finding, mark, problemsAt } from "./diagram.ts";
import { listenerProblems, type ObservedPort, observedPorts } from "./listeners.ts";
import type { Workload } from "./owners.ts";
import { ENDPOINT_SLICE } from "./snapshot.ts";
import {
  isExposed,
  isMissed,
  policyProblems,
  proxyProblem,
  routesTo,
  type TrafficProblem,
} from "./traffic.ts";
import { hasEnded } from "./workloads.ts";

const describe = ({ spec: { externalName, ports = [] } }: core.Service): string =>
  externalName ??
  ports
    .map(({ port, targetPort = port }) => (port === targetPort ? port : `${port}→${targetPort}`))
    .join(", ");

/** They lead to components, which need not be pods. */
const componentServices: readonly string[] = [
  "default/kubernetes",
  "kube-system/kube-controller-manager",
  "kube-system/kube-scheduler",
];

const isBuiltIn = (service: core.Service): boolean =>
  componentServices.includes(keyOf(service)) ||
  service.metadata.labels?.[GATEWAY_SERVICE_LABEL] !== undefined;

/** Unless it is exposed, a Service may be idle on purpose, like that of a standby. */
const noEndpoints = (context: Context, service: core.Service, why: string): Finding => ({
  tone: isExposed(context, service) ? "bad" : "busy",
  label: "No endpoints",
  message: `Service ${service.metadata.name} has no ready endpoints: ${why}`,
  cause: `endpoints of ${keyOf(service)}`,
});

/** A refused connection or the pods' sockets can prove that an undeclared port is wrong. */
function portProblems(
  context: Context,
  selection: Selection,
  failure: TrafficProblem | undefined,
  observed: readonly ObservedPort[],
): TrafficProblem[] {
  const service = selection.source as core.Service;
  return (service.spec.ports ?? []).flatMap((port, index): TrafficProblem[] => {
    const fault = selection.faults.find(({ field }) => field.startsWith(`spec.ports[${index}]`));
    if (!fault) return [];
    const portName = port.name ?? "";
    const seen = observed.filter((each) => each.portName === portName);
    const hasSocket = seen.some(({ sockets }) =>
      sockets.some((each) => each.port === port.targetPort),
    );
    if (hasSocket) return [];
    const isCertain =
      fault.type === "port" ||
      (seen.length > 0 && isExposed(context, service, port)) ||
      (failure?.portName === portName &&
        failure.message.includes("connection refused") &&
        !hasPassed(failure, observed));
    const isLikely =
      routesTo(context, service, port).length > 0
        ? !selection.objects.flatMap(argumentsOf).includes(String(port.targetPort))
        : reachesNoPort(selection);
    if (!isCertain && (!isLikely || seen.length > 0)) return [];
    const message = `Service ${service.metadata.name}'s ${fault.message}`;
    const cause = `${keyOf(service)} ${fault.field}`;
    return [{ tone: isCertain ? "bad" : "busy", label: "Wrong port", message, cause, portName }];
  });
}

/** Whether a connection was refused by a server that listens now, or that was only starting. */
function hasPassed(failure: TrafficProblem, observed: readonly ObservedPort[]): boolean {
  if (!failure.message.includes("connection refused")) return false;
  const seen = observed.find(
    ({ pod, portName }) => pod === failure.pod && portName === failure.portName,
  );
  return seen ? seen.isOpen : failure.isEarly === true;
}

function addAbsentPods(context: Context, box: Box, { source, selector }: Selection): void {
  const labels = labelSelectorAsSelector(selector).toString().replaceAll(",", ", ");
  const absence = context.snapshot.objects.has("/Pod") ? "missing" : "unknown";
  const arrow = connect(box, context.diagram.podsBox(box, { absence }), { carriesTraffic: true });
  if (absence === "missing")
    mark(arrow, noEndpoints(context, source as core.Service, `no pod has the labels ${labels}`));
}

/** Whether a workload has no pods on purpose: scaled to zero, or a CronJob between its runs. */
const isResting = ({ object }: Workload): boolean =>
  object?.kind === "CronJob" || (object as apps.Deployment | undefined)?.spec.replicas === 0;

/** Its watch can lag behind that of the pods, so a workload is believed while it counts some. */
const hasPods = ({ object, pods }: Workload): boolean =>
  pods.some(isActive) || Boolean((object as apps.Deployment | undefined)?.status?.readyReplicas);

function addSelection(context: Context, box: Box, selection: Selection): void {
  const { diagram, snapshot } = context;
  const service = selection.source as core.Service;
  const arrows = new Map<Workload, Arrow>();
  for (const workload of selection.objects.flatMap((object) => context.workloadOf(object) ?? []))
    if (!hasEnded(workload))
      arrows.set(workload, connect(box, diagram.box(workload.ref), { carriesTraffic: true }));
  if (arrows.size === 0) return addAbsentPods(context, box, selection);

  const observed = observedPorts(context, service);
  const failure = proxyProblem(context, service);
  const wrongPorts = portProblems(context, selection, failure, observed);
  const unexplained = listenerProblems(context, service, observed).filter(
    ({ portName }) => !wrongPorts.some((each) => each.portName === portName),
  );
  const withEffect = (problem: TrafficProblem): TrafficProblem =>
    failure && failure.portName === problem.portName && problem.tone === "bad"
      ? { ...problem, message: `${problem.message}. ${failure.message}` }
      : problem;
  const ofPorts = [...wrongPorts, ...unexplained.map(withEffect)];
  const isExplained = ofPorts.some(
    ({ portName, tone }) => tone === "bad" && portName === failure?.portName,
  );
  const problems = [
    ...ofPorts,
    ...(failure && !isExplained && !hasPassed(failure, observed) ? [failure] : []),
    ...policyProblems(context, service),
  ];
  const isIdle =
    snapshot.objects.has("/Pod") &&
    [...arrows].every(
      ([workload, { to }]) =>
        !hasPods(workload) && problemsAt(to).length === 0 && !to.health?.isInProgress,
    );
  const isFault = isIdle && (![...arrows.keys()].every(isResting) || isMissed(context, service));
  for (const [workload, arrow] of arrows) {
    if (isFault)
      mark(arrow, noEndpoints(context, service, `${titleOf(workload.ref)} has no replicas`));
    for (const problem of problems)
      if (!problem.pod || context.workloadOf(problem.pod) === workload) mark(arrow, problem);
  }
}

/** The workloads must have been added. */
export function addService(context: Context, service: core.Service): void {
  if (isBuiltIn(service)) return;
  const box = context.diagram.box(refOf(service), { detail: describe(service) });
  const selection = context.selectionOf(service);
  if (selection) return addSelection(context, box, selection);
  const isEmpty =
    service.spec.type !== "ExternalName" &&
    context.snapshot.objects.has(ENDPOINT_SLICE) &&
    context.slicesOf(service).flatMap(readyEndpoints).length === 0;
  const problem = isEmpty
    ? noEndpoints(context, service, "it has no selector")
    : proxyProblem(context, service);
  if (problem) mark(box, problem);
}
