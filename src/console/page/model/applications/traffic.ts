// What keeps connections from a Service's ready pods: a policy, or a failure that the proxy has met.
import type * as core from "../../../../api/gen/core/v1.ts";
import type { KubeObject } from "../../../../api/object.ts";
import {
  BACKEND_REACHABLE,
  BACKEND_UNREACHABLE,
  BLOCKED_BY_POLICY,
  isConnectTimeout,
  parseBackendReport,
} from "../../../../api/rules/backend-events.ts";
import { isManagedByGateway } from "../../../../api/rules/ingress-classes.ts";
import { groupKindOf } from "../../../../api/rules/references/objects.ts";
import { type Reference, valuesAt } from "../../../../api/rules/references/references.ts";
import { readyEndpoints } from "../endpoints.ts";
import { isRecent, latestOf, startOfContainers } from "../settling.ts";
import { type Context, keyOf } from "./context.ts";
import type { Finding } from "./diagram.ts";
import { INGRESS, routeKinds } from "./snapshot.ts";

/** Milliseconds. While a failure lasts, its Event is renewed at least every five minutes. */
const FAILURE_LIFETIME = 400_000;
/** Milliseconds after which a failure that was not renewed no longer shows that requests fail. */
const FAILURE_CERTAINTY = 90_000;
/** Milliseconds in which the endpoints catch up with a pod that has just stopped. */
const ENDPOINT_DELAY = 4000;

/** Milliseconds for which a pod that is stopping stays in its EndpointSlice, by default. */
const STOPPING_TIME = 30_000;

export interface TrafficProblem extends Finding {
  readonly pod?: KubeObject | undefined;
  /** Of the Service. */
  readonly portName?: string | undefined;
  /** The proxy met this failure while the pod was starting. */
  readonly isEarly?: boolean;
}

/** Such a backend of a route gets no requests, like the idle half of a blue-green deployment. */
export const hasNoWeight = ({ source, field }: Reference): boolean =>
  valuesAt(source, "spec.rules.backendRefs.weight").some(
    (weight) => weight.value === 0 && weight.field === `${field}.weight`,
  );

/** The Ingresses and routes that lead to a Service, or to one of its ports. */
export const routesTo = (
  context: Context,
  service: core.Service,
  port?: core.ServicePort,
): KubeObject[] =>
  context
    .linksTo(service)
    .filter((link) => !port || link.port === port.port || link.port === port.name)
    .filter((link) => !hasNoWeight(link))
    .map(({ source }) => source)
    .filter((source) => [INGRESS, ...routeKinds].includes(groupKindOf(source)));

export const podNamed = (
  context: Context,
  { metadata }: core.Service,
  name = "",
): KubeObject | undefined =>
  context.find({ group: "", kind: "Pod", namespace: metadata.namespace, name });

export function policyProblems(context: Context, service: core.Service): TrafficProblem[] {
  const { ports = [] } = service.spec;
  const blocked = context.blockedPortsOf(service);
  const closed = new Set(blocked.filter((each) => each.closedToPods).map((each) => each.portName));
  const problems = blocked.flatMap((each): TrafficProblem[] => {
    const { portName = "", port, closedToPods, closedToGateway, gatewayAddress } = each;
    const servicePort = ports.find(({ name = "" }) => name === portName);
    const routes = servicePort ? routesTo(context, service, servicePort) : [];
    const usesProxy = routes.some((route) => isManagedByGateway(route, "status"));
    const common = { label: "Blocked", pod: podNamed(context, service, each.pod) };
    if (usesProxy && closedToGateway) {
      const message = `The Ingress proxy at ${gatewayAddress} may not reach port ${port}: ${closedToGateway}`;
      return [{ ...common, tone: "bad", message, cause: `${port} ${closedToGateway}` }];
    }
    // A policy often closes one port on purpose, such as that for metrics.
    if (!closedToPods || (routes.length === 0 && closed.size < ports.length)) return [];
    const message = `No workload may reach port ${port}: ${closedToPods}`;
    return [{ ...common, tone: "busy", message, cause: `${port} ${closedToPods}` }];
  });
  return problems.sort((a, b) => Number(b.tone === "bad") - Number(a.tone === "bad"));
}

/** Undefined if the address is no longer one of the Service's. */
function endpointAt(
  context: Context,
  service: core.Service,
  address: string,
): Pick<TrafficProblem, "pod" | "portName"> | undefined {
  const [, host = "", number] = /^\[?(.*?)\]?:(\d+)$/.exec(address) ?? [];
  if (service.spec.externalName === host) return {};
  for (const slice of context.slicesOf(service)) {
    const port = slice.ports?.find((each) => each.port === Number(number));
    const endpoint = readyEndpoints(slice).find(({ addresses }) => addresses.includes(host));
    if (!port || !endpoint) continue;
    const pod = podNamed(context, service, endpoint.targetRef?.name);
    // The slice lags behind a pod that is gone or has stopped, as after a restart of the cluster.
    if (endpoint.targetRef && !(pod && startOfContainers(pod as core.Pod))) return undefined;
    return { pod, portName: port.name ?? "" };
  }
  return undefined;
}

/** The proxy's failures since it last reached the Service. */
function recentFailures(context: Context, service: core.Service) {
  const reports = [...new Set(routesTo(context, service))]
    .flatMap((route) => context.eventsOf(route))
    .filter(({ reason }) => reason === BACKEND_UNREACHABLE || reason === BACKEND_REACHABLE)
    .map(({ message = "", firstTimestamp, lastTimestamp }) => ({
      ...parseBackendReport(message),
      firstAt: Date.parse(firstTimestamp ?? ""),
      at: Date.parse(lastTimestamp ?? ""),
    }))
    .filter((report) => report.service === keyOf(service));
  const recoveries = reports.filter(({ cause }) => cause === undefined).map(({ at }) => at);
  const { now } = context.snapshot;
  const since = Math.max(now - FAILURE_LIFETIME, ...recoveries);
  return reports.filter(({ cause, at }) => cause !== undefined && at > since);
}

/** Whether a request from outside has found the Service without endpoints, or would do so unseen. */
export function isMissed(context: Context, service: core.Service): boolean {
  const routes = routesTo(context, service);
  const isWatched =
    routes.length > 0 && routes.every((route) => isManagedByGateway(route, "status"));
  if (!isWatched) return isExposed(context, service);
  const lastChange = latestOf(
    context
      .slicesOf(service)
      .flatMap(({ metadata }) => metadata.managedFields ?? [])
      .map(({ time }) => time),
  );
  // An older failure is from before the pods went, such as from their start.
  const since = (Date.parse(lastChange) || 0) - STOPPING_TIME;
  return recentFailures(context, service).some(({ address, at }) => !address && at > since);
}

/** The proxy's latest failure at a current endpoint, unless it has reached the Service since. */
export function proxyProblem(context: Context, service: core.Service): TrafficProblem | undefined {
  const { now, blockedPorts } = context.snapshot;
  for (const { address, cause, firstAt, at } of recentFailures(context, service)) {
    const endpoint = address && cause && endpointAt(context, service, address);
    if (!endpoint || now - firstAt < ENDPOINT_DELAY) continue;
    // A new container can have the address of the one that failed.
    const startedAt = endpoint.pod && startOfContainers(endpoint.pod as core.Pod);
    if (Date.parse(startedAt ?? "") > at) continue;
    // A policy drops packets. Its own mark goes when it is repaired, and this one would stay. So
    // the Event counts only for a user who cannot evaluate the policies.
    const isBlocked = cause.includes(BLOCKED_BY_POLICY);
    if (endpoint.pod && (isBlocked ? blockedPorts : isConnectTimeout(cause))) continue;
    const message = `The Ingress proxy's last request to ${address} failed: ${cause}`;
    const tone = now - at < FAILURE_CERTAINTY ? "bad" : "busy";
    const label = isBlocked ? "Blocked" : "Unreachable";
    return { ...endpoint, tone, label, message, isEarly: isRecent(startedAt, at) };
  }
  return undefined;
}

/** Whether requests from outside the cluster are led to the Service, or to this port of it. */
export const isExposed = (
  context: Context,
  service: core.Service,
  port?: core.ServicePort,
): boolean =>
  service.spec.type === "NodePort" ||
  service.spec.type === "LoadBalancer" ||
  Boolean(service.spec.externalIPs?.length) ||
  routesTo(context, service, port).length > 0;
