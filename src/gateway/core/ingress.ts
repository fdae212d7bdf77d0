// Turns the Ingresses into two frontends, for HTTP and HTTPS, with the same rules.

import { loadBalancerSourceRanges } from "../../api/rules/source-ranges.ts";
import { keyOf } from "../../client/resources.ts";
import { ingresses, ingressFilter, isManagedByGateway } from "../model/ownership.ts";
import { addressesOf, ingressFrontendService } from "./exposure.ts";
import { IngressTable } from "./ingress-table.ts";
import { byAge, type Plan, type Snapshot } from "./model.ts";

export function planIngresses(snapshot: Snapshot, plan: Plan): void {
  const isOurs = ingressFilter(snapshot.ingressClasses, snapshot.adoptedClasses);
  const served = snapshot.ingresses.filter(isOurs).sort(byAge);
  for (const object of snapshot.ingresses)
    if (
      !isOurs(object) &&
      isManagedByGateway(object, "status") &&
      object.status?.loadBalancer?.ingress?.length
    )
      plan.statuses.push({ collection: ingresses, object, status: { loadBalancer: {} } });
  const service = keyOf(ingressFrontendService);
  // A new Service for the next Ingress would lack the source ranges that the user has set.
  const existing = snapshot.services.get(service);
  if (served.length === 0 && !(existing && loadBalancerSourceRanges(existing).length > 0)) return;

  const table = new IngressTable(snapshot, plan, served);
  const addresses = addressesOf(snapshot, ingressFrontendService);
  const failure = snapshot.serviceErrors.get(service);
  for (const object of served) {
    if (typeof addresses !== "string")
      plan.statuses.push({
        collection: ingresses,
        object,
        status: { loadBalancer: { ingress: addresses } },
      });
    if (failure) table.warn(object, "AddressNotAssigned", failure);
  }
  const listeners = [table.listener()];
  plan.frontendServices.push(ingressFrontendService);
  plan.frontends.push(
    { service, port: 80, tls: false, listeners, certificates: new Map() },
    {
      service,
      port: 443,
      tls: true,
      listeners,
      certificates: table.certificates.byHost,
      singleLabelWildcard: true,
    },
  );
}
