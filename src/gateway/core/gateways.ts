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
import {
  type ConditionUpdate,
  mergeConditions,
  newCondition,
  type Problem,
} from "../model/conditions.ts";
import { CONTROLLER } from "../model/ownership.ts";
import type { Frontend } from "../model/table.ts";
import { addressesOf, gatewayFrontendService } from "./exposure.ts";
import { GatewayListener } from "./listener.ts";
import { grpcMatch, httpMatch, type RankedMatch } from "./matches.ts";
import { byAge, type Plan, type Snapshot } from "./model.ts";
import { checkAnnotations } from "./refusal.ts";
import { type CompiledRoute, compileRoute } from "./route.ts";

interface Parent {
  readonly gateway: Gateway;
  readonly listeners: readonly GatewayListener[];
  /** Why the Gateway is not accepted. */
  readonly notAccepted: Problem | undefined;
}

function validateGateway(
  { spec }: Gateway,
  gatewayClass: GatewayClass,
  listeners: readonly GatewayListener[],
): Problem | undefined {
  if (gatewayClass.spec.parametersRef || spec.infrastructure?.parametersRef)
    return {
      reason: "InvalidParameters",
      message: "parametersRef is not supported, on the Gateway or on its class",
    };
  if (spec.addresses?.some(({ type, value }) => value || type !== "IPAddress"))
    return {
      reason: "UnsupportedAddress",
      message: "Addresses are assigned automatically: remove spec.addresses",
    };
  if (spec.tls?.backend)
    return {
      reason: "Invalid",
      message: "Client certificates for backends (spec.tls.backend) are not supported",
    };
  if (listeners.every(({ notAccepted }) => notAccepted))
    return { reason: "ListenersNotValid", message: "No listener is accepted" };
  return undefined;
}

/**
 * Attaches a route to the listeners that `ref` selects. Returns the problem if it attaches to none.
 */
function attach(route: CompiledRoute, ref: ParentRef, { listeners }: Parent): Problem | undefined {
  const selected = listeners.filter(
    ({ spec }) =>
      (ref.sectionName ?? spec.name) === spec.name && (ref.port ?? spec.port) === spec.port,
  );
  if (selected.length === 0)
    return { reason: "NoMatchingParent", message: "No listener has this sectionName and port" };
  const allowing = selected.filter((listener) => listener.allows(route.source));
  if (allowing.length === 0)
    return {
      reason: "NotAllowedByListeners",
      message: "No listener allows routes of this kind from this namespace",
    };
  const matching = allowing.filter((listener) => listener.hostnamesOf(route).length > 0);
  if (matching.length === 0)
    return {
      reason: "NoMatchingListenerHostname",
      message: "No listener serves any of the route's hostnames",
    };
  if (!route.notAccepted) for (const listener of matching) listener.routes.add(route);
  return route.notAccepted;
}

const refKey = ({ group, kind, namespace, name, sectionName, port }: ParentRef) =>
  [group, kind, namespace, name, sectionName, port].join("/");

function planRoute<M extends object>(
  collection: Collection,
  route: Route<M>,
  rank: (match: M) => RankedMatch,
  parents: ReadonlyMap<string, Parent>,
  snapshot: Snapshot,
  plan: Plan,
): void {
  const before = route.status?.parents ?? [];
  const ownStatuses = new Map<string, ParentStatus>();
  let compiled: CompiledRoute | undefined;
  for (const parentRef of route.spec.parentRefs ?? []) {
    const parent = parents.get(
      `${parentRef.namespace ?? route.metadata.namespace}/${parentRef.name}`,
    );
    if (!parent || parentRef.group !== GROUP || parentRef.kind !== "Gateway") continue;
    compiled ??= compileRoute(
      snapshot,
      collection.kind,
      route,
      rank,
      checkAnnotations(snapshot, plan, collection, route),
    );
    const key = refKey(parentRef);
    const old = before.find(
      (entry) => entry.controllerName === CONTROLLER && refKey(entry.parentRef) === key,
    );
    const updates = [
      newCondition("Accepted", attach(compiled, parentRef, parent)),
      newCondition("ResolvedRefs", compiled.unresolvedRefs),
    ];
    ownStatuses.set(key, {
      parentRef,
      controllerName: CONTROLLER,
      conditions: mergeConditions(old?.conditions, updates, route, snapshot.now),
    });
  }
  if (ownStatuses.size === 0 && !before.some(({ controllerName }) => controllerName === CONTROLLER))
    return;
  // Preserve the order of the entries, or two controllers would keep reordering them.
  const kept = before.flatMap((entry) =>
    entry.controllerName === CONTROLLER ? (ownStatuses.get(refKey(entry.parentRef)) ?? []) : entry,
  );
  plan.statuses.push({
    collection,
    object: route,
    status: { parents: [...new Set([...kept, ...ownStatuses.values()])] },
  });
}

function frontend(service: string, port: number, listeners: readonly GatewayListener[]): Frontend {
  const tls = listeners[0]!.spec.protocol === "HTTPS";
  const certificates = new Map(
    tls ? listeners.map(({ spec, certificates }) => [spec.hostname ?? "", certificates]) : [],
  );
  return {
    service,
    port,
    tls,
    listeners: listeners.map((listener) => listener.toRoutingTable()),
    certificates,
  };
}

function listenerConditions(
  { notAccepted, unresolvedRefs, notProgrammed, conflict }: GatewayListener,
  pending: Problem | undefined,
): ConditionUpdate[] {
  return [
    newCondition("Accepted", notAccepted),
    newCondition("ResolvedRefs", unresolvedRefs),
    newCondition(
      "Programmed",
      notProgrammed ??
        (pending && {
          reason: pending.reason === "Invalid" ? "Invalid" : "Pending",
          message: pending.message,
        }),
    ),
    conflict
      ? { type: "Conflicted", status: "True", ...conflict }
      : newCondition("Conflicted", { reason: "NoConflicts", message: "" }),
  ];
}

function planGateway(
  snapshot: Snapshot,
  { gateway, listeners, notAccepted }: Parent,
  plan: Plan,
): void {
  const byPort = Map.groupBy(
    notAccepted ? [] : listeners.filter(({ notProgrammed }) => !notProgrammed),
    ({ spec }) => spec.port,
  );
  let pending: Problem | undefined = {
    reason: "Invalid",
    message: notAccepted?.message ?? "No listener is valid",
  };
  let addresses: { type: string; value: string }[] = [];
  if (byPort.size > 0) {
    const frontendService = gatewayFrontendService(gateway, [...byPort.keys()]);
    plan.frontendServices.push(frontendService);
    for (const [port, portListeners] of byPort)
      plan.frontends.push(frontend(keyOf(frontendService), port, portListeners));
    const found = addressesOf(snapshot, frontendService);
    pending =
      typeof found === "string" ? { reason: "AddressNotAssigned", message: found } : undefined;
    if (typeof found !== "string")
      addresses = found.map(({ ip, hostname }) => ({
        type: ip ? "IPAddress" : "Hostname",
        value: ip ?? hostname!,
      }));
  }
  const invalidNames = listeners
    .filter((listener) => listener.notProgrammed)
    .map(({ spec }) => spec.name);
  const accepted: ConditionUpdate =
    notAccepted || invalidNames.length === 0
      ? newCondition("Accepted", notAccepted)
      : {
          type: "Accepted",
          status: "True",
          reason: "ListenersNotValid",
          message: `Invalid listeners: ${invalidNames.join(", ")}`,
        };
  const { addresses: _, ...before } = gateway.status ?? {};
  const status: Gateway["status"] = {
    ...before,
    ...(addresses.length > 0 && { addresses }),
    conditions: mergeConditions(
      before.conditions,
      [accepted, newCondition("Programmed", pending)],
      gateway,
      snapshot.now,
    ),
    listeners: listeners.map((listener) => {
      const { name } = listener.spec;
      const old = before.listeners?.find((entry) => entry.name === name);
      const conditions = mergeConditions(
        old?.conditions,
        listenerConditions(listener, pending),
        gateway,
        snapshot.now,
      );
      return {
        name,
        supportedKinds: listener.supportedKinds,
        attachedRoutes: listener.routes.size,
        conditions,
      };
    }),
  };
  plan.statuses.push({ collection: gateways, object: gateway, status });
}

export function planGateways(snapshot: Snapshot, plan: Plan): void {
  const parents = new Map<string, Parent>();
  for (const gateway of snapshot.gateways.toSorted(byAge)) {
    const gatewayClass = snapshot.gatewayClasses.find(
      ({ metadata }) => metadata.name === gateway.spec.gatewayClassName,
    );
    if (gatewayClass?.spec.controllerName !== CONTROLLER || gateway.metadata.deletionTimestamp)
      continue;
    const listeners = gateway.spec.listeners.map(
      (spec) => new GatewayListener(snapshot, gateway, spec),
    );
    parents.set(keyOf(gateway), {
      gateway,
      listeners,
      notAccepted: validateGateway(gateway, gatewayClass, listeners),
    });
  }
  for (const route of snapshot.httpRoutes.toSorted(byAge))
    planRoute(httpRoutes, route, httpMatch, parents, snapshot, plan);
  for (const route of snapshot.grpcRoutes.toSorted(byAge))
    planRoute(grpcRoutes, route, grpcMatch, parents, snapshot, plan);
  for (const parent of parents.values()) planGateway(snapshot, parent, plan);
}
