// /healthz, /livez, /readyz and /metrics of a component that serves nothing else.

import { healthEndpoints, type MonitoredComponent } from "../../platform/health-endpoints.ts";
import { logger } from "../../platform/log.ts";
import { serveHttp } from "../../platform/runtime/serve-http.ts";
import { serveOnceFree } from "../../platform/serve-once-free.ts";
import { scrapeResponse } from "../../rpc/prometheus/scrape.ts";
import { type FlagAddress, handleListenError } from "./listen-error.ts";

export interface HealthOptions extends MonitoredComponent, FlagAddress {
  /** Replaces the default handler. */
  handler?(request: Request): Response | Promise<Response>;
  /** Replaces the UsageError, for a component that works without this port. */
  onListenError?(error: unknown): void;
  /** Logs a failure to listen instead, and keeps trying. */
  retries?: boolean;
}

/** Starts the health server. Throws a UsageError if it cannot listen. */
export function serveHealth(o: HealthOptions): { stop(): Promise<void> } {
  if (o.port === 0) return { stop: async () => {} };
  const endpoints = healthEndpoints(o);
  const defaultHandler = async ({ url, headers }: Request): Promise<Response> => {
    const { pathname: path } = new URL(url);
    if (path === "/metrics" && o.metrics && !o.metricsForbidden?.())
      return scrapeResponse(
        { text: o.metrics, native: o.nativeHistograms?.() },
        headers.get("accept"),
      );
    return endpoints(path);
  };
  const listen = () => serveHttp(o, o.handler ?? defaultHandler);
  try {
    return listen();
  } catch (error) {
    if (o.retries) {
      logger("kubun").error(`Failed to listen on --${o.flag}; retrying`, error);
      return serveOnceFree(listen);
    }
    if (o.onListenError) o.onListenError(error);
    else handleListenError(o, error);
    return { stop: async () => {} };
  }
}
