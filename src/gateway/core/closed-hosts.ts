// The hosts that are not served, because one Ingress restricts the whole host in a way that kubun
// does not enforce.
import type * as networking from "../../api/gen/networking/v1.ts";
import { hostRestrictingAnnotations, isClientCertificateAnnotation } from "./annotations.ts";

export interface ClosedHost {
  /** The oldest Ingress that restricts the host. */
  readonly ingress: networking.Ingress;
  readonly unavailableReason: string;
  /** ACME challenges arrive over plain HTTP, where nginx asks for no client certificate. */
  readonly allowsAcme: boolean;
}

/**
 * Returns the closed hosts by name, with "" for the rules without a host. `served` has the oldest
 * Ingress first.
 */
export function closedHosts(served: readonly networking.Ingress[]): Map<string, ClosedHost> {
  const closed = new Map<string, ClosedHost>();
  for (const ingress of served) {
    const keys = hostRestrictingAnnotations(ingress);
    if (keys.length === 0) continue;
    const unavailableReason = `the host has access restrictions that kubun does not enforce: ${keys.join(", ")}`;
    const allowsAcme = keys.every(isClientCertificateAnnotation);
    for (const { host = "" } of ingress.spec?.rules ?? []) {
      const first = closed.get(host) ?? { ingress, unavailableReason, allowsAcme };
      closed.set(host, { ...first, allowsAcme: first.allowsAcme && allowsAcme });
    }
  }
  return closed;
}
