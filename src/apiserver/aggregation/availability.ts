// Computes the Available condition of an APIService, with upstream's messages.
import type * as apiregistration from "../../api/gen/apiregistration/v1.ts";
import type * as core from "../../api/gen/core/v1.ts";
import type * as discovery from "../../api/gen/discovery/v1.ts";
import { serviceKeyOf, usablePort } from "../../api/rules/endpoint-slices.ts";
import { objectKey } from "../storage/keys.ts";
import type { ServiceResolverSource } from "../webhooks/client.ts";
import { type RemoteService, SIMULATED_REASON } from "./service-resolver.ts";

type Condition = apiregistration.APIServiceCondition;
export type Availability = Omit<Condition, "type" | "lastTransitionTime">;

export const localAvailability: Availability = {
  status: "True",
  reason: "Local",
  message: "Local APIServices are always available",
};
export const allChecksPassed: Availability = {
  status: "True",
  reason: "Passed",
  message: "all checks passed",
};

const unavailable = (reason: string, message: string): Availability => ({
  status: "False",
  reason,
  message,
});

export const simulatedEndpoints: Availability = unavailable(
  SIMULATED_REASON,
  "the pods of its Service are simulated and cannot answer, so this APIService is ignored",
);

export const failedCheck = (why: string): Availability => unavailable("FailedDiscoveryCheck", why);

/** Checks the Service and its endpoints, before any request is sent. */
export function serviceProblem(
  collections: ServiceResolverSource,
  { spec }: RemoteService,
): Availability | undefined {
  const { namespace, name, port = 443 } = spec.service;
  const where = `service/${name} in ${JSON.stringify(namespace)}`;
  const found = collections
    .mustFind("", "v1", "services")
    .watchCache.get(objectKey(namespace, name))?.object as core.Service | undefined;
  if (!found) return unavailable("ServiceNotFound", `${where} is not present`);
  if ((found.spec.type ?? "ClusterIP") !== "ClusterIP") return undefined;
  const servicePort = found.spec.ports?.find((p) => p.port === port);
  if (!servicePort)
    return unavailable("ServicePortError", `${where} is not listening on port ${port}`);
  const slices = collections
    .mustFind("discovery.k8s.io", "v1", "endpointslices")
    .watchCache.inNamespace(namespace)
    .map(({ object }) => object as discovery.EndpointSlice)
    .filter((slice) => serviceKeyOf(slice) === `${namespace}/${name}`);
  if (slices.length === 0)
    return unavailable("EndpointsNotFound", `cannot find endpointslices for ${where}`);
  const portName = servicePort.name ?? "";
  const hasEndpoints = (slice: discovery.EndpointSlice) =>
    slice.endpoints?.some((e) => e.conditions?.ready !== false) &&
    usablePort(slice, portName) !== undefined;
  if (slices.some(hasEndpoints)) return undefined;
  return unavailable(
    "MissingEndpoints",
    `endpointslices for ${where} have no addresses with port name ${JSON.stringify(portName)}`,
  );
}

/** Sets the Available condition. Returns the same array if nothing changes. */
export function withAvailable(
  conditions: readonly Condition[],
  availability: Availability,
  now: string,
): readonly Condition[] {
  const before = conditions.find((c) => c.type === "Available");
  if (
    before?.status === availability.status &&
    before.reason === availability.reason &&
    before.message === availability.message
  )
    return conditions;
  const lastTransitionTime =
    before?.status === availability.status ? (before.lastTransitionTime ?? now) : now;
  const { status, ...why } = availability;
  const next: Condition = { type: "Available", status, lastTransitionTime, ...why };
  return before ? conditions.map((c) => (c === before ? next : c)) : [...conditions, next];
}
