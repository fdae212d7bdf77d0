// The entry point of the gateway's process.
import { Gateway } from "../../../gateway/gateway.ts";
import { type GatewaySettings, METRICS_PORT } from "../../../gateway/settings.ts";
import type { Component } from "../../../platform/component.ts";
import type { KeyPair } from "../../../platform/crypto/certificate.ts";
import { logger } from "../../../platform/log.ts";
import { METRICS_CONTENT_TYPE } from "../../../platform/metrics.ts";
import { type HttpServer, serveHttp } from "../../../platform/runtime/serve-http.ts";
import { type ApiAccess, transportOf } from "../../processes/api-access.ts";

const log = logger("gateway");

export interface GatewayProgramSettings extends GatewaySettings {
  api: ApiAccess;
  advertiseAddress: string;
  nodeName: string;
  clientRecordDir?: string;
  localhostCa?: KeyPair;
}

/** Serves /metrics on the node's address, where pods can scrape it. */
class GatewayWithMetrics extends Gateway {
  readonly #host: string;
  #server: HttpServer | undefined;

  constructor({ api, ...options }: GatewayProgramSettings) {
    super({
      ...options,
      isAddon: true,
      transport: transportOf(api, { stripManagedFields: false }),
    });
    this.#host = options.advertiseAddress;
  }

  override async start(): Promise<void> {
    await super.start();
    try {
      this.#server = serveHttp({ host: this.#host, port: METRICS_PORT }, ({ url }) =>
        new URL(url).pathname === "/metrics"
          ? new Response(this.metrics(), { headers: { "content-type": METRICS_CONTENT_TYPE } })
          : new Response("404 page not found\n", { status: 404 }),
      );
    } catch (error) {
      log.error("Failed to serve metrics", error, { port: METRICS_PORT });
    }
  }

  override async stop(): Promise<void> {
    await Promise.all([super.stop(), this.#server?.stop()]);
  }
}

export default (settings: GatewayProgramSettings): Component => new GatewayWithMetrics(settings);
