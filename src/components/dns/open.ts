import { DnsServer } from "../../dns/mod.ts";
import { healthEndpoints, type MonitoredComponent } from "../../platform/health-endpoints.ts";
import type { HttpServer } from "../../platform/runtime/serve-http.ts";

type DnsOptions = ConstructorParameters<typeof DnsServer>[0];

/** Opens the health and metrics ports of a server that has started, and yields each. */
type ServePages = (server: DnsServer, answer: (path: string) => Response) => Iterable<HttpServer>;

/** As CoreDNS's /health, /healthz passes for as long as the process runs. */
export const monitoringOf = (server: DnsServer): MonitoredComponent => ({
  livenessPaths: ["/healthz", "/livez"],
  notReady: () => server.notReady(),
  apiProblem: () => server.apiProblem(),
  metrics: () => server.metrics.text(),
});

class DnsWithPages extends DnsServer {
  readonly #serve: ServePages | undefined;
  readonly #ports: HttpServer[] = [];

  constructor(options: DnsOptions, serve: ServePages | undefined) {
    super(options);
    this.#serve = serve;
  }

  override async start(): Promise<void> {
    await super.start();
    const answer = healthEndpoints({
      ...monitoringOf(this),
      metricsForbidden: () =>
        this.hasLocalMetrics ? "the Corefile limits prometheus to a loopback address" : undefined,
    });
    for (const port of this.#serve?.(this, answer) ?? []) this.#ports.push(port);
  }

  override async stop(): Promise<void> {
    await Promise.all([super.stop(), ...this.#ports.splice(0).map((port) => port.stop())]);
  }
}

/** Returns a DNS server that has not started. */
export const openDns = (options: DnsOptions, serve?: ServePages): DnsServer =>
  new DnsWithPages(options, serve);
