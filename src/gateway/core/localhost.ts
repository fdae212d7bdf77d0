// Makes URLs that work on the host, such as http://app.localhost:8880, work from pods too.
// For example, an OIDC issuer must have the same URL for the user's browser and for pods.
import { localhostService } from "../../api/rules/localhost-service.ts";
import { keyOf } from "../../client/resources.ts";
import { isOnLocalhost } from "../model/host-ports.ts";
import type { Plan } from "./model.ts";

/** @param hostPorts maps 80 and 443 to the ports that the machine uses for them */
export function withLocalhostService(plan: Plan, hostPorts: ReadonlyMap<number, number>): Plan {
  const service = keyOf({ metadata: localhostService });
  const frontends = plan.frontends.filter(isOnLocalhost).flatMap((frontend) => {
    const ports = new Set([frontend.port, hostPorts.get(frontend.port) ?? frontend.port]);
    return [...ports].map((port) => ({ ...frontend, service, port }));
  });
  if (frontends.length === 0) return plan;
  const frontendService = {
    metadata: localhostService,
    ports: [...new Set(frontends.map(({ port }) => port))],
    isInternal: true,
  };
  return {
    ...plan,
    frontends: [...plan.frontends, ...frontends],
    frontendServices: [...plan.frontendServices, frontendService],
  };
}
