// Attaches routes to Gateways, and derives the frontends and the statuses of both.
import { type Collection, keyOf } from "../../client/resources.ts";
import {
  type Gateway,
  type GatewayClass,
  GROUP,
  gateways,
  grpcRoutes,
  httpRoutes,
  type ParentRef,
  type ParentStatus,
  type Route,
} from "../model/api.ts";
import { type Problem, type Verdict, verdict, withVerdicts } from "../model/conditions.ts";
import { CONTROLLER } from "../model/ownership.ts";
import type { Frontend } from "../model/table.ts";
import { addressesOf, gatewayExposure } from "./exposure.ts";
import { GatewayListener } from "./listener.ts";
import { grpcMatch, httpMatch, type RankedMatch } from "./matches.ts";
import { byAge, type Plan, type Snapshot } from "./model.ts";
import { checkAnnotations } from "./refusal.ts";
import { type CompiledRoute, compileRoute } from "./route.ts";

interface Parent {
  readonly gateway: Gateway;
  readonly listeners: readonly GatewayListener[];
  /** Why the Gateway is not accepted. */
  readonly rejected: Problem | undefined;
}

function rejection({ spec }: Gateway, gatewayClass: GatewayClass, listeners: readonly GatewayListener[]): Problem | undefined {
  if (gatewayClass.spec.parametersRef || spec.infrastructure?.parametersRef)
    return { reason: "InvalidParameters", message: "parametersRef is not supported, on the Gateway or on its class" };
  if (spec.addresses?.some(({ type, value }) => value || type !== "IPAddress"))
    return { reason: "UnsupportedAddress", message: "Addresses are assigned automatically: remove spec.addresses" };
  if (spec.tls?.backend) return { reason: "Invalid", message: "Client certificates for backends (spec.tls.backend) are not supported" };
  if (listeners.every(({ rejected }) => rejected)) return { reason: "ListenersNotValid", message: "No listener is accepted" };
  return undefined;
}

/** Attaches a route to the listeners that `ref` selects. Returns the problem if it attaches to none. */
function attach(route: CompiledRoute, ref: ParentRef, { listeners }: Parent): Problem | undefined {
  const selected = listeners.filter(({ spec }) => (ref.sectionName ?? spec.name) === spec.name && (ref.port ?? spec.port) === spec.port);
  if (selected.length === 0) return { reason: "NoMatchingParent", message: "No listener has this sectionName and port" };
  const allowing = selected.filter((listener) => listener.allows(route.source));
  if (allowing.length === 0)
    return { reason: "NotAllowedByListeners", message: "No listener allows routes of this kind from this namespace" };
  const matching = allowing.filter((listener) => listener.hostnamesOf(route).length > 0);
  if (matching.length === 0) return { reason: "NoMatchingListenerHostname", message: "No listener serves any of the route's hostnames" };
  if (!route.unsupported) for (const listener of matching) listener.routes.add(route);
  return route.unsupported;
}

const refKey = ({ group, kind, namespace, name, sectionName, port }: ParentRef) =>
  [group, kind, namespace, name, sectionName, port].join("/");

function planRoute<M extends object>(
  of: Collection,
  route: Route<M>,
  rank: (match: M) => RankedMatch,
  parents: ReadonlyMap<string, Parent>,
  snapshot: Snapshot,
  plan: Plan,
): void {
  const before = route.status?.parents ?? [];
  const ours = new Map<string, ParentStatus>();
  let compiled: CompiledRoute | undefined;
  for (const parentRef of route.spec.parentRefs ?? []) {
    const parent = parents.get(`${parentRef.namespace ?? route.metadata.namespace}/${parentRef.name}`);
    if (!parent || parentRef.group !== GROUP || parentRef.kind !== "Gateway") continue;
    compiled ??= compileRoute(snapshot, of.kind, route, rank, checkAnnotations(snapshot, plan, of, route));
    const key = refKey(parentRef);
    const old = before.find((entry) => entry.controllerName === CONTROLLER && refKey(entry.parentRef) === key);
    const verdicts = [verdict("Accepted", attach(compiled, parentRef, parent)), verdict("ResolvedRefs", compiled.unresolved)];
    ours.set(key, { parentRef, controllerName: CONTROLLER, conditions: withVerdicts(old?.conditions, verdicts, route, snapshot.now) });
  }
  if (ours.size === 0 && !before.some(({ controllerName }) => controllerName === CONTROLLER)) return;
  // Preserve the order of the entries, or two controllers would keep reordering them.
  const kept = before.flatMap((entry) => (entry.controllerName === CONTROLLER ? (ours.get(refKey(entry.parentRef)) ?? []) : entry));
  plan.statuses.push({ of, object: route, status: { parents: [...new Set([...kept, ...ours.values()])] } });
}

function frontend(service: string, port: number, listeners: readonly GatewayListener[]): Frontend {
  const tls = listeners[0]!.spec.protocol === "HTTPS";
  const certificates = new Map(tls ? listeners.map(({ spec, certificates }) => [spec.hostname ?? "", certificates]) : []);
  return { service, port, tls, listeners: listeners.map((listener) => listener.table()), certificates };
}

function listenerVerdicts({ rejected, unresolved, invalid, conflict }: GatewayListener, pending: Problem | undefined): Verdict[] {
  return [
    verdict("Accepted", rejected),
    verdict("ResolvedRefs", unresolved),
    verdict(
      "Programmed",
      invalid ?? (pending && { reason: pending.reason === "Invalid" ? "Invalid" : "Pending", message: pending.message }),
    ),
    conflict ? { type: "Conflicted", status: "True", ...conflict } : verdict("Conflicted", { reason: "NoConflicts", message: "" }),
  ];
}

function planGateway(snapshot: Snapshot, { gateway, listeners, rejected }: Parent, plan: Plan): void {
  const byPort = Map.groupBy(rejected ? [] : listeners.filter(({ invalid }) => !invalid), ({ spec }) => spec.port);
  let pending: Problem | undefined = { reason: "Invalid", message: rejected?.message ?? "No listener is valid" };
  let addresses: { type: string; value: string }[] = [];
  if (byPort.size > 0) {
    const exposure = gatewayExposure(gateway, [...byPort.keys()]);
    plan.exposures.push(exposure);
    for (const [port, sharing] of byPort) plan.frontends.push(frontend(keyOf(exposure), port, sharing));
    const found = addressesOf(snapshot, exposure);
    pending = typeof found === "string" ? { reason: "AddressNotAssigned", message: found } : undefined;
    if (typeof found !== "string")
      addresses = found.map(({ ip, hostname }) => ({ type: ip ? "IPAddress" : "Hostname", value: ip ?? hostname! }));
  }
  const invalid = listeners.filter((listener) => listener.invalid).map(({ spec }) => spec.name);
  const accepted: Verdict =
    rejected || invalid.length === 0
      ? verdict("Accepted", rejected)
      : { type: "Accepted", status: "True", reason: "ListenersNotValid", message: `Invalid listeners: ${invalid.join(", ")}` };
  const { addresses: _, ...before } = gateway.status ?? {};
  const status: Gateway["status"] = {
    ...before,
    ...(addresses.length > 0 && { addresses }),
    conditions: withVerdicts(before.conditions, [accepted, verdict("Programmed", pending)], gateway, snapshot.now),
    listeners: listeners.map((listener) => {
      const { name } = listener.spec;
      const old = before.listeners?.find((entry) => entry.name === name);
      const conditions = withVerdicts(old?.conditions, listenerVerdicts(listener, pending), gateway, snapshot.now);
      return { name, supportedKinds: listener.kinds, attachedRoutes: listener.routes.size, conditions };
    }),
  };
  plan.statuses.push({ of: gateways, object: gateway, status });
}

export function planGateways(snapshot: Snapshot, plan: Plan): void {
  const parents = new Map<string, Parent>();
  for (const gateway of snapshot.gateways.toSorted(byAge)) {
    const gatewayClass = snapshot.gatewayClasses.find(({ metadata }) => metadata.name === gateway.spec.gatewayClassName);
    if (gatewayClass?.spec.controllerName !== CONTROLLER || gateway.metadata.deletionTimestamp) continue;
    const listeners = gateway.spec.listeners.map((spec) => new GatewayListener(snapshot, gateway, spec));
    parents.set(keyOf(gateway), { gateway, listeners, rejected: rejection(gateway, gatewayClass, listeners) });
  }
  for (const route of snapshot.httpRoutes.toSorted(byAge)) planRoute(httpRoutes, route, httpMatch, parents, snapshot, plan);
  for (const route of snapshot.grpcRoutes.toSorted(byAge)) planRoute(grpcRoutes, route, grpcMatch, parents, snapshot, plan);
  for (const parent of parents.values()) planGateway(snapshot, parent, plan);
}
