// Explains why a Service's port has no endpoints although its pods are ready.
import type * as coreV1 from "../gen/core/v1.ts";
import type * as discoveryV1 from "../gen/discovery/v1.ts";

/** Names the targetPorts that no ready pod has. Undefined if there is none, or no ready pod. */
export function explainMissingPorts(
  ports: readonly coreV1.ServicePort[],
  slices: readonly discoveryV1.EndpointSlice[],
): string | undefined {
  const ready = slices.filter(({ endpoints }) =>
    endpoints?.some(({ conditions }) => conditions?.ready !== false),
  );
  const served = new Set(
    ready.flatMap((slice) => (slice.ports ?? []).map(({ name = "" }) => name)),
  );
  const missing = ports
    .filter(({ name = "", targetPort }) => typeof targetPort === "string" && !served.has(name))
    .map(({ targetPort }) => JSON.stringify(targetPort));
  return ready.length > 0 && missing.length > 0
    ? `no ready pod has a port named ${missing.join(" or ")}: check the Service's targetPort`
    : undefined;
}
