// The addresses of frontends. Each Gateway, and all Ingresses together, get a LoadBalancer Service
// whose endpoint is the controller, so any number of them can use port 80.
import { createHash } from "node:crypto";
import type * as core from "../../api/gen/core/v1.ts";
import { keyOf } from "../../client/resources.ts";
import { type Gateway, GROUP } from "../model/api.ts";
import { isManagedByGateway } from "../model/ownership.ts";
import type { FrontendService, Snapshot } from "./model.ts";

const SERVICE_NAME = /^[a-z][-a-z0-9]{0,62}$/;
const MAX_LABEL = 63;

export const ingressFrontendService: FrontendService = {
  metadata: { namespace: "kube-system", name: "kubun-ingress" },
  ports: [80, 443],
};

export const portName = (port: number): string => `port-${port}`;

function serviceName(gateway: string): string {
  const name = `${gateway}-kubun`;
  if (SERVICE_NAME.test(name)) return name;
  return `gw-${gateway.slice(0, 40).replaceAll(".", "-")}-${createHash("sha256").update(gateway).digest("hex").slice(0, 10)}`;
}

export function gatewayFrontendService(
  { metadata, spec }: Gateway,
  ports: readonly number[],
): FrontendService {
  const name = metadata.name!;
  return {
    metadata: {
      namespace: metadata.namespace!,
      name: serviceName(name),
      labels: {
        ...spec.infrastructure?.labels,
        ...(name.length <= MAX_LABEL && { [`${GROUP}/gateway-name`]: name }),
      },
      annotations: { ...spec.infrastructure?.annotations },
      ownerReferences: [
        { apiVersion: `${GROUP}/v1`, kind: "Gateway", name, uid: metadata.uid!, controller: true },
      ],
    },
    ports,
  };
}

/**
 * Returns the addresses of a frontend Service, or the reason why it has none yet. Uses the cluster
 * IP if there is no load balancer.
 */
export function addressesOf(
  snapshot: Snapshot,
  frontendService: FrontendService,
): core.LoadBalancerIngress[] | string {
  const key = keyOf(frontendService);
  const failure = snapshot.serviceErrors.get(key);
  if (failure !== undefined) return failure;
  const service = snapshot.services.get(key);
  const slicePorts = snapshot.endpointSlices.get(key)?.ports ?? [];
  const isSetUp = (port: number) =>
    service?.spec.ports?.some((p) => p.port === port) &&
    slicePorts.some((p) => p.name === portName(port));
  if (!service || !isManagedByGateway(service) || !frontendService.ports.every(isSetUp))
    return `Waiting for Service ${key}`;
  const loadBalancerIngress = service.status?.loadBalancer?.ingress ?? [];
  return loadBalancerIngress.length > 0
    ? loadBalancerIngress.map(({ ip, hostname }) => (ip ? { ip } : { hostname: hostname! }))
    : [{ ip: service.spec.clusterIP! }];
}
