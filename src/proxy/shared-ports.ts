// Claims the NodePorts and external IPs of Services, which a component or another cluster on the
// machine may also use.
import type * as coreV1 from "../api/gen/core/v1.ts";
import { GATEWAY_SERVICE_LABEL } from "../api/rules/well-known.ts";
import { isLocal, type PortClaims } from "../network/guard/port-claims.ts";
import {
  describeClaim,
  type Endpoint,
  INGRESS_CONTROLLER,
  type PortClaim,
  servingListener,
} from "../network/model/ports.ts";
import { addressesOf } from "./family.ts";
import { isProxied, type ServicePort } from "./service-ports.ts";

function claimsOf(service: coreV1.Service | undefined): PortClaim[] {
  if (!service || !isProxied(service)) return [];
  const { ports = [], externalIPs = [] } = service.spec ?? {};
  const balancerIPs = (service.status?.loadBalancer?.ingress ?? []).flatMap(({ ip }) => ip ?? []);
  // Most load balancer IPs are the cluster's own, and there can be thousands.
  const own = balancerIPs.filter(isLocal);
  const addresses = (["IPv4", "IPv6"] as const).flatMap((family) =>
    addressesOf(family, [...externalIPs, ...own]),
  );
  return ports.flatMap(({ port, nodePort, protocol: name = "TCP" }) => {
    const protocol = name.toLowerCase();
    return [
      ...(nodePort ? [{ protocol, port: nodePort }] : []),
      ...addresses.map((address) => ({ protocol, port, address })),
    ];
  });
}

export type ServiceClaims = Pick<PortClaims, "claim" | "listen" | "listeners">;

export class SharedPorts {
  readonly #claims: ServiceClaims;
  readonly #onConflict: (key: string, message: string) => void;
  /** The desired claims, by Service key. */
  readonly #desired = new Map<string, PortClaim[]>();
  /**
   * Maps a Service key to its port claims that were refused because the port has an owner
   * (see `describeClaim`).
   */
  #refused = new Map<string, string[]>();
  /** The keys of the Services of Ingresses and Gateways. */
  readonly #ofGateway = new Set<string>();
  /** True at first, to drop the claims of Services that were deleted while the proxy was down. */
  #changed = true;
  /** The components' ports at the last claim. A machine that joins brings new ones. */
  #listeners = "";

  /** @param onConflict called once for each port that a Service is refused */
  constructor(claims: ServiceClaims, onConflict: (key: string, message: string) => void) {
    this.#claims = claims;
    this.#onConflict = onConflict;
  }

  set(key: string, service: coreV1.Service | undefined): void {
    const desired = claimsOf(service);
    if (service?.metadata.labels?.[GATEWAY_SERVICE_LABEL] === undefined)
      this.#ofGateway.delete(key);
    else this.#ofGateway.add(key);
    if (JSON.stringify(desired) === JSON.stringify(this.#desired.get(key) ?? [])) return;
    this.#changed = true;
    if (desired.length > 0) this.#desired.set(key, desired);
    else this.#desired.delete(key);
  }

  /** The keys of the Services that wait for a port. */
  get conflictingServices(): string[] {
    return [...this.#refused.keys()];
  }

  /**
   * Claims the Services' ports, and retries rejected claims. Returns the Services whose rules may
   * have to change.
   */
  syncClaims(): string[] {
    const listeners = this.#desired.size > 0 ? JSON.stringify(this.#claims.listeners()) : "";
    if (!this.#changed && this.#refused.size === 0 && listeners === this.#listeners) return [];
    this.#listeners = listeners;
    const owners = this.#claims.claim("services", [...this.#desired.values()].flat());
    const before = this.#refused;
    this.#changed = false;
    this.#refused = new Map();
    for (const [key, desired] of this.#desired) {
      const refused = desired.filter((claim) => owners.has(claim));
      if (refused.length > 0) this.#refused.set(key, refused.map(describeClaim));
      for (const claim of refused.filter((c) => !before.get(key)?.includes(describeClaim(c)))) {
        // The controller serves its own Service there already.
        if (this.#ofGateway.has(key) && owners.get(claim) === INGRESS_CONTROLLER) continue;
        const what = `${claim.address ? "External IP" : "Node port"} ${describeClaim(claim)}`;
        this.#onConflict(
          key,
          `${what} is in use by ${owners.get(claim)}; this Service gets it when it is free`,
        );
      }
    }
    return [...before.keys(), ...this.#refused.keys()];
  }

  /** Records the sockets of the userspace mode, for which the machine's firewall must be open. */
  setSockets(sockets: readonly Endpoint[]): void {
    this.#claims.listen(
      "services",
      sockets.map((socket) => servingListener("a Service", "relayed", socket)),
    );
  }

  /** Removes the node ports and external IPs that others hold from a Service port. */
  withoutConflicts(key: string, p: ServicePort): ServicePort {
    const refused = this.#refused.get(key);
    if (!refused) return p;
    const isClaimed = (port: number, address?: string) =>
      !refused.includes(
        describeClaim({ protocol: p.protocol, port, ...(address ? { address } : {}) }),
      );
    return {
      ...p,
      nodePort: isClaimed(p.nodePort) ? p.nodePort : 0,
      externalIPs: p.externalIPs.filter((ip) => isClaimed(p.port, ip)),
      loadBalancerVIPs: p.loadBalancerVIPs.filter((ip) => isClaimed(p.port, ip)),
    };
  }
}
