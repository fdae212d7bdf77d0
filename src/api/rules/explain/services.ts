// What keeps requests from a Service's pods.
import type * as core from "../../gen/core/v1.ts";
import type { KubeObject } from "../../object.ts";
import { BACKEND_REACHABLE, BACKEND_UNREACHABLE, parseBackendReport } from "../backend-events.ts";
import { isSeenSince, newestFirst } from "../events.ts";
import { isManagedByGateway } from "../ingress-classes.ts";
import type { ListeningSocket } from "../listening-sockets.ts";
import type { Selection } from "../references/graph.ts";
import { groupKindOf, titleOf } from "../references/objects.ts";
import { labelSelectorAsSelector } from "../selectors.ts";
import { GATEWAY_SERVICE_LABEL } from "../well-known.ts";
import { type Explanation, explanationOf, type Fact } from "./explanation.ts";
import { ENDPOINT_SLICE, keyOf, type Observations, routeKinds } from "./observations.ts";
import { type AskedPort, describeSockets, isOpen, withUnreadPorts } from "./ports.ts";

/** They lead to components, which need not be pods. */
const componentServices: readonly string[] = [
  "default/kubernetes",
  "kube-system/kube-controller-manager",
  "kube-system/kube-scheduler",
];

export const isBuiltIn = (service: core.Service): boolean =>
  componentServices.includes(keyOf(service)) ||
  service.metadata.labels?.[GATEWAY_SERVICE_LABEL] !== undefined;

/** One port of one address of a Service. */
interface Endpoint extends AskedPort {
  readonly portName: string;
  readonly isReady: boolean;
  readonly pod: core.Pod | undefined;
  readonly sockets: readonly ListeningSocket[] | undefined;
}

function endpointsOf(observed: Observations, service: core.Service): Endpoint[] {
  const { namespace } = service.metadata;
  return observed.slicesOf(service).flatMap(({ endpoints, ports }) =>
    (endpoints ?? []).flatMap(({ addresses: [address = ""], conditions, targetRef }) => {
      const name = targetRef?.name ?? "";
      const pod = observed.find<core.Pod>({ group: "", kind: "Pod", namespace, name });
      // The slice lags behind a pod that is stopping or gone.
      const isGone = targetRef?.kind === "Pod" && observed.snapshot.objects.has("/Pod") && !pod;
      if (isGone || pod?.metadata.deletionTimestamp) return [];
      const sockets = observed.snapshot.sockets?.[pod?.metadata.uid ?? ""];
      const common = { address, pod, sockets, isReady: conditions?.ready !== false };
      // A headless Service may have no ports.
      return (ports?.length ? ports : [{}]).map(({ name = "", port = 0, protocol = "TCP" }) => ({
        ...common,
        portName: name,
        port,
        protocol,
      }));
    }),
  );
}

const listens = (endpoint: Endpoint): boolean => isOpen(endpoint.sockets ?? [], endpoint);

/** The Ingresses and routes that lead to a Service, or to the port with this name. */
function routesTo(observed: Observations, service: core.Service, portName?: string): KubeObject[] {
  const number = service.spec.ports?.find(({ name = "" }) => name === portName)?.port;
  const routes = observed
    .linksTo(service)
    .filter(({ port }) => portName === undefined || port === portName || port === number)
    .map(({ source }) => source)
    .filter((source) => routeKinds.includes(groupKindOf(source)));
  return [...new Set(routes)];
}

/** Charts often declare a port that is switched off, so one without a route counts only if all are. */
function listenerFacts(observed: Observations, service: core.Service, all: Endpoint[]): Fact[] {
  const serving = new Set(all.filter(listens).map(({ pod }) => pod));
  const facts = new Map<number, Fact>();
  for (const endpoint of all) {
    const { pod, sockets, port, protocol, portName, isReady } = endpoint;
    if (!pod || !sockets || !port || protocol === "SCTP" || listens(endpoint)) continue;
    // The pod's own explanation has this.
    if (!isReady && sockets.length === 0) continue;
    if (serving.has(pod) && routesTo(observed, service, portName).length === 0) continue;
    const text = `Service ${service.metadata.name} sends to ${protocol} port ${port}, but pod ${pod.metadata.name} ${describeSockets(pod, sockets, endpoint)}`;
    if (!facts.has(port)) facts.set(port, { reason: "NotListening", text });
  }
  return [...facts.values()];
}

/** A policy often closes one port on purpose, so one without a route counts only if all are. */
function policyFacts(observed: Observations, service: core.Service): Fact[] {
  const blocked = (observed.snapshot.blockedPorts ?? []).filter(
    (each) => `${each.namespace}/${each.service}` === keyOf(service),
  );
  const closed = new Set(blocked.filter((each) => each.closedToPods).map((each) => each.portName));
  return blocked.flatMap(({ portName = "", port, closedToPods, ...proxy }): Fact[] => {
    const routes = routesTo(observed, service, portName);
    if (proxy.closedToGateway && routes.some((route) => isManagedByGateway(route, "status"))) {
      const text = `The Ingress proxy at ${proxy.gatewayAddress} may not reach port ${port}`;
      return [{ reason: "Blocked", text, report: proxy.closedToGateway }];
    }
    const matters = routes.length > 0 || closed.size === service.spec.ports?.length;
    const text = `No workload may reach port ${port}`;
    return closedToPods && matters ? [{ reason: "Blocked", text, report: closedToPods }] : [];
  });
}

const ranAt = ({ status }: core.Pod, event: core.Event): boolean =>
  (status?.containerStatuses ?? []).every(
    ({ state }) => state?.running && isSeenSince(event, state.running.startedAt),
  );

/** Whether a route leads to a port without a ready endpoint. That of an ExternalName never has one. */
function hasEmptyPort(observed: Observations, service: core.Service, ready: Endpoint[]): boolean {
  const served = new Set(ready.filter(({ port }) => port).map(({ portName }) => portName));
  const isEmpty = ({ name = "" }: core.ServicePort): boolean =>
    !served.has(name) && routesTo(observed, service, name).length > 0;
  return ready.length === 0 || (service.spec.ports ?? []).some(isEmpty);
}

/** The Ingress proxy's last failure, until it reaches the endpoint or the endpoint changes. */
function requestFacts(observed: Observations, service: core.Service, ready: Endpoint[]): Fact[] {
  const events = routesTo(observed, service)
    .flatMap((route) => observed.eventsOf(route))
    .filter(({ reason }) => reason === BACKEND_UNREACHABLE || reason === BACKEND_REACHABLE);
  const reached = new Set<string | undefined>();
  for (const event of newestFirst(events)) {
    const { service: key, address, cause } = parseBackendReport(event.message ?? "") ?? {};
    if (key !== keyOf(service) || !isSeenSince(event, service.metadata.creationTimestamp)) continue;
    if (cause === undefined) reached.add(address).add(undefined);
    if (cause === undefined || reached.has(address)) continue;
    const [, host, port] = /^\[?(.*?)\]?:(\d+)$/.exec(address ?? "") ?? [];
    const endpoint = ready.find((each) => each.address === host && each.port === Number(port));
    const isRefused = cause.includes("connection refused");
    const holds = endpoint
      ? (!endpoint.pod || ranAt(endpoint.pod, event)) && !(isRefused && listens(endpoint))
      : host === service.spec.externalName && hasEmptyPort(observed, service, ready);
    if (!holds) continue;
    // The proxy takes a refused request to the next endpoint.
    const isRetried =
      isRefused && ready.some((each) => each.portName === endpoint?.portName && listens(each));
    const text = `The Ingress proxy's last request${address ? ` to ${address}` : ""} failed`;
    const fact = { reason: BACKEND_UNREACHABLE, text, report: cause, isFailure: !isRetried };
    return withUnreadPorts(observed.snapshot, endpoint?.pod, [fact]);
  }
  return [];
}

/** The workloads whose templates match, or else the pods. Jobs often share a server's labels. */
function backendsOf({ objects }: Selection): KubeObject[] {
  const workloads = objects.filter(({ apiVersion }) => apiVersion === "apps/v1");
  return workloads.length > 0 ? workloads : objects.filter(({ kind }) => kind !== "Job");
}

function selectorFacts(service: core.Service, { selector, faults }: Selection): Fact[] {
  const labels = labelSelectorAsSelector(selector).toString().replaceAll(",", ", ");
  return faults.flatMap(({ type, message }): Fact[] => {
    const title = `Service ${service.metadata.name}`;
    if (type === "port") return [{ reason: "WrongPort", text: `${title}'s ${message}` }];
    const text = `${title} has no ready endpoints: no pod has the labels ${labels}`;
    return type === "pods" ? [{ reason: "NoEndpoints", text }] : [];
  });
}

export function explainService(
  observed: Observations,
  service: core.Service,
  explain: (object: KubeObject) => Explanation | undefined,
): Explanation | undefined {
  if (isBuiltIn(service)) return undefined;
  const selection = observed.selectionOf(service);
  const endpoints = endpointsOf(observed, service);
  const ready = endpoints.filter(({ isReady }) => isReady);
  const isEmpty =
    ready.length === 0 &&
    service.spec.type !== "ExternalName" &&
    observed.snapshot.objects.has(ENDPOINT_SLICE);
  const backends = selection && isEmpty ? backendsOf(selection) : [];
  const causes = backends.flatMap((backend) => explain(backend) ?? []);
  const facts = [
    ...(selection ? selectorFacts(service, selection) : []),
    ...listenerFacts(observed, service, endpoints),
    ...policyFacts(observed, service),
  ];
  const requests = requestFacts(observed, service, ready);
  // A workload may rest on purpose, so that counts only once a request has failed.
  const isUnexplained = isEmpty && facts.length + causes.length === 0;
  if (isUnexplained && (!selection || requests.length > 0)) {
    const [idle] = backends.map(({ kind = "", metadata: { name = "" } }) =>
      titleOf({ kind, name }),
    );
    const why = selection ? `${idle ?? "its workload"} has no ready pods` : "it has no selector";
    const text = `Service ${service.metadata.name} has no ready endpoints: ${why}`;
    facts.push({ reason: "NoEndpoints", text });
  }
  if (facts.length + requests.length + causes.length === 0) return undefined;
  const summary = isEmpty ? "no ready endpoints" : "not reachable";
  return explanationOf(service, summary, [...facts, ...requests], causes);
}
