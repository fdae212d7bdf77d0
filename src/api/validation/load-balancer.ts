// Validates the load balancer status of a Service or an Ingress.
import { dns1123Subdomain } from "../names.ts";
import { isAddress, validateIP } from "./addresses.ts";
import type { Errors } from "./errors.ts";

export const INGRESS_FIELD = "status.loadBalancer.ingress";

interface Status {
  loadBalancer?: { ingress?: readonly { ip?: string; hostname?: string; ipMode?: string }[] };
}

export function validateLoadBalancerStatus(
  status: Status | undefined,
  errors: Errors,
  { requiresMode = false } = {},
): void {
  status?.loadBalancer?.ingress?.forEach(({ ip, hostname, ipMode }, i) => {
    const at = `${INGRESS_FIELD}[${i}]`;
    if (ip) validateIP(ip, `${at}.ip`, errors);
    if (ipMode !== undefined) {
      if (!ip) errors.forbidden(`${at}.ipMode`, "may not be specified when `ip` is not set");
      else if (ipMode !== "VIP" && ipMode !== "Proxy")
        errors.notSupported(`${at}.ipMode`, ipMode, ["Proxy", "VIP"]);
    } else if (ip && requiresMode)
      errors.required(`${at}.ipMode`, "must be specified when `ip` is set");
    if (!hostname) return;
    errors.invalidEach(`${at}.hostname`, hostname, dns1123Subdomain(hostname));
    if (isAddress(hostname))
      errors.invalid(`${at}.hostname`, hostname, "must be a DNS name, not an IP address");
  });
}
