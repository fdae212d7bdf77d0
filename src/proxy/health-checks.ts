// Serves each Service's healthCheckNodePort, from which external load balancers learn whether this
// node has endpoints (k8s.io/kubernetes/pkg/proxy/healthcheck).
import type * as coreV1 from "../api/gen/core/v1.ts";
import type * as discoveryV1 from "../api/gen/discovery/v1.ts";
import { type HttpServer, serveHttp } from "../platform/runtime/serve-http.ts";
import { isProxied } from "./service-ports.ts";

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
      .filter((s) => s.addressType === family)
      .flatMap((s) => s.endpoints ?? [])
      .filter((e) => e.nodeName === node && (e.conditions?.ready ?? true));
    return new Set(local.map((e) => e.addresses[0])).size;
  });
  return { port, endpoints: Math.max(...counts) };
}

interface ServedHealthCheck extends HealthCheck {
  service: coreV1.Service;
  /** Undefined while another program has the port. */
  server: HttpServer | undefined;
}

export interface HealthChecksOptions {
  isHealthy(): boolean;
  /** Called once when a port cannot be opened. */
  onListenError(service: coreV1.Service, port: number, reason: string): void;
}

/** Listens on all addresses, falling back to IPv4 on a host without IPv6. */
function listen(port: number, answer: () => Response): HttpServer {
  try {
    return serveHttp({ host: "::", port }, answer);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "EADDRINUSE") throw error;
    return serveHttp({ host: "0.0.0.0", port }, answer);
  }
}

export class HealthChecks {
  readonly #options: HealthChecksOptions;
  readonly #served = new Map<string, ServedHealthCheck>();

  constructor(options: HealthChecksOptions) {
    this.#options = options;
  }

  /** Starts, updates or stops a Service's health check. */
  set(key: string, service: coreV1.Service | undefined, desired: HealthCheck | undefined): void {
    const before = this.#served.get(key);
    if (before && before.port === desired?.port) {
      before.endpoints = desired.endpoints;
      return;
    }
    void before?.server?.stop();
    this.#served.delete(key);
    if (!service || !desired) return;
    const served: ServedHealthCheck = { ...desired, service, server: undefined };
    this.#served.set(key, served);
    const reason = this.#open(served);
    if (reason !== undefined) this.#options.onListenError(service, desired.port, reason);
  }

  /** Retries the ports that could not be opened. */
  retry(): void {
    for (const served of this.#served.values()) if (!served.server) this.#open(served);
  }

  async stop(): Promise<void> {
    await Promise.all([...this.#served.values()].map((s) => s.server?.stop()));
    this.#served.clear();
  }

  /** Returns the error message if the port cannot be opened. */
  #open(served: ServedHealthCheck): string | undefined {
    try {
      served.server = listen(served.port, () => this.#answer(served));
      return undefined;
    } catch (error) {
      return (error as Error).message;
    }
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
