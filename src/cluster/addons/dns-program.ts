// The entry point of the DNS process.
import { metricsPorts } from "../../api/rules/metrics-ports.ts";
import { DnsServer } from "../../dns/mod.ts";
import type { Component } from "../../platform/component.ts";
import { readText, writeAtomic } from "../../platform/files.ts";
import { healthEndpoints } from "../../platform/health-endpoints.ts";
import { logger } from "../../platform/log.ts";
import { type HttpServer, serveHttp } from "../../platform/runtime/serve-http.ts";
import { urlPort } from "../../platform/url-port.ts";
import { type ApiAccess, transportOf } from "../processes/api-access.ts";

export interface DnsProgramSettings {
  api: ApiAccess;
  /** The address to listen on. */
  ip: string;
  domain: string;
  /**
   * The file that stores the DNS port. The first start picks a free port. Restarts reuse it,
   * because the kube-dns Service targets it.
   */
  portFile: string;
}

class StablePortDnsServer extends DnsServer {
  readonly #portFile: string;
  readonly #ip: string;
  #metrics: HttpServer | undefined;

  constructor({ api, ip, domain, portFile }: DnsProgramSettings) {
    super({
      transport: transportOf(api),
      domain,
      listen: [{ host: ip, port: Number(readText(portFile) ?? 0) }],
      resolvConf: "/etc/resolv.conf",
      corefile: { namespace: "kube-system", name: "coredns" },
    });
    this.#portFile = portFile;
    this.#ip = ip;
  }

  override async start(): Promise<void> {
    await super.start();
    writeAtomic(this.#portFile, String(urlPort(this.address)), 0o600);
    this.#serveMetrics();
  }

  override async stop(): Promise<void> {
    await Promise.all([this.#metrics?.stop(), super.stop()]);
  }

  #serveMetrics(): void {
    const metricsForbidden = (): string | undefined =>
      this.hasLocalMetrics ? "the Corefile limits prometheus to a loopback address" : undefined;
    const answer = healthEndpoints({
      notReady: () => this.notReady(),
      metrics: () => this.metrics.text(),
      metricsForbidden,
    });
    const [host, port] = [this.#ip, metricsPorts["kube-dns"]];
    try {
      this.#metrics = serveHttp({ host, port }, ({ url }) => answer(new URL(url).pathname));
    } catch (error) {
      logger(this.name).warn("Failed to listen for metrics", {
        address: `${host}:${port}`,
        err: error,
      });
    }
  }
}

export default (settings: DnsProgramSettings): Component => new StablePortDnsServer(settings);
