// Serves each Service's healthCheckNodePort, from which external load balancers learn whether this
// node has endpoints (k8s.io/kubernetes/pkg/proxy/healthcheck).

import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as discoveryV1 from "../api/gen/discovery/v1.ts";
import { usablePorts } from "../api/rules/endpoint-slices.ts";
import { type HttpServer, serveHttp } from "../platform/runtime/serve-http.ts";
import { selectedAddresses } from "./node-port-addresses.ts";
import { ownAddresses } from "./own-addresses.ts";
import { isProxied, isSkipped } from "./service-ports.ts";

export interface HealthCheck {
  port: number;
  /** Ready endpoints on this node. */
  endpoints: number;
}

/** Returns a Service's health check, or undefined if it has none. */
export function healthCheckOf(
  service: coreV1.Service | undefined,
  slices: readonly discoveryV1.EndpointSlice[],
  node: string,
): HealthCheck | undefined {
  const { type, externalTrafficPolicy, healthCheckNodePort: port } = service?.spec ?? {};
  if (
    !service ||
    !port ||
    type !== "LoadBalancer" ||
    externalTrafficPolicy !== "Local" ||
    !isProxied(service)
  )
    return undefined;
  // A dual-stack Service lists each pod once per family.
  const counts = ["IPv4", "IPv6"].map((family) => {
    const local = slices
      .filter((s) => s.addressType === family && !isSkipped(s) && usablePorts(s).length > 0)
      .flatMap((s) => s.endpoints ?? [])
      .filter((e) => e.nodeName === node && (e.conditions?.ready ?? true));
    return new Set(local.map((e) => e.addresses[0])).size;
  });
  return { port, endpoints: Math.max(...counts) };
}

const ALL_ADDRESSES = "::";

/**
 * The addresses on which health checks listen.
 * @param listed the value of --nodeport-addresses
 */
export function healthCheckHosts(listed: readonly string[], nodeIPs?: readonly string[]): string[] {
  if (listed.length === 0) return [ALL_ADDRESSES];
  return selectedAddresses(listed, ownAddresses(), nodeIPs);
}

interface ServedHealthCheck extends HealthCheck {
  service: coreV1.Service;
  /** By address. One is missing while another program has the port there. */
  servers: Map<string, HttpServer>;
}

export interface HealthChecksOptions {
  isHealthy(): boolean;
  hosts(): readonly string[];
  /** Called once when a port cannot be opened. */
  onListenError(service: coreV1.Service, port: number, reason: string): void;
}

/** On a host without IPv6, all addresses are those of IPv4. */
function listen(host: string, port: number, answer: () => Response): HttpServer {
  try {
    return serveHttp({ host, port }, answer);
  } catch (error) {
    const isInUse = (error as NodeJS.ErrnoException).code === "EADDRINUSE";
    if (isInUse || host !== ALL_ADDRESSES) throw error;
    return serveHttp({ host: "0.0.0.0", port }, answer);
  }
}

const close = ({ servers }: ServedHealthCheck): Promise<unknown> =>
  Promise.all(Array.from(servers.values(), (server) => server.stop()));

export class HealthChecks {
  readonly #options: HealthChecksOptions;
  readonly #served = new Map<string, ServedHealthCheck>();
  readonly #pending = new Map<string, Omit<ServedHealthCheck, "servers"> | undefined>();

  constructor(options: HealthChecksOptions) {
    this.#options = options;
  }

  /** Starts, updates or stops a Service's health check with the next `apply`. */
  set(key: string, service: coreV1.Service | undefined, desired: HealthCheck | undefined): void {
    this.#pending.set(key, service && desired && { ...desired, service });
  }

  /** Call it once the rules are in effect, because a load balancer sends traffic at the first 200. */
  apply(): void {
    // Close first, because a port may pass from one Service to another.
    for (const [key, desired] of this.#pending) {
      const before = this.#served.get(key);
      if (!before || before.port === desired?.port) continue;
      void close(before);
      this.#served.delete(key);
    }
    for (const [key, desired] of this.#pending) if (desired) this.#serve(key, desired);
    this.#pending.clear();
  }

  #serve(key: string, desired: Omit<ServedHealthCheck, "servers">): void {
    const before = this.#served.get(key);
    if (before) {
      before.endpoints = desired.endpoints;
      return;
    }

    const served: ServedHealthCheck = { ...desired, servers: new Map() };
    this.#served.set(key, served);
    const reason = this.#open(served, this.#options.hosts());
    if (reason !== undefined) this.#options.onListenError(desired.service, desired.port, reason);
  }

  /** Retries the ports that could not be opened, and follows the node's addresses. */
  retry(): void {
    if (this.#served.size === 0) return;
    const hosts = this.#options.hosts();
    for (const served of this.#served.values()) this.#open(served, hosts);
  }

  async stop(): Promise<void> {
    await Promise.all(Array.from(this.#served.values(), close));
    this.#served.clear();
  }

  /** Listens on exactly these hosts. Returns the error message if the port cannot be opened on one. */
  #open(served: ServedHealthCheck, hosts: readonly string[]): string | undefined {
    const { servers, port } = served;
    for (const [host, server] of servers) {
      if (hosts.includes(host)) continue;
      void server.stop();
      servers.delete(host);
    }
    let reason: string | undefined;
    for (const host of hosts) {
      if (servers.has(host)) continue;
      try {
        const server = listen(host, port, () => this.#answer(served));
        servers.set(host, server);
      } catch (error) {
        reason = (error as Error).message;
      }
    }
    return reason;
  }

  #answer({ service, endpoints: localEndpoints }: ServedHealthCheck): Response {
    const { namespace, name } = service.metadata;
    const serviceProxyHealthy = this.#options.isHealthy();
    return Response.json(
      { service: { namespace, name }, localEndpoints, serviceProxyHealthy },
      {
        status: localEndpoints > 0 && serviceProxyHealthy ? 200 : 503,
        headers: {
          "X-Content-Type-Options": "nosniff",
          "X-Load-Balancing-Endpoint-Weight": String(localEndpoints),
        },
      },
    );
  }
}
