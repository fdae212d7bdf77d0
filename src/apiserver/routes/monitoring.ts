// Health checks, metrics and z-pages.

import { componentMetrics, enableNativeHistograms } from "../../api/features/component-metrics.ts";
import { type ComponentInfo, enabledZPagePaths, renderZPage } from "../../api/features/z-pages.ts";
import { WEBHOOK_FAILURES_PATH } from "../../api/rules/webhook-failures.ts";
import { HealthResults } from "../../platform/health-results.ts";
import { METRICS_CONTENT_TYPE } from "../../platform/metrics.ts";
import { scrape } from "../../rpc/prometheus/scrape.ts";
import type { AggregationProxy } from "../aggregation/proxy.ts";
import type { Audit } from "../audit/mod.ts";
import type { FlowController } from "../fairness/fairness.ts";
import { type HealthChecks, health } from "../http/health.ts";
import type { InFlight } from "../http/inflight.ts";
import type { ApiMetrics } from "../http/metrics.ts";
import { jsonReply, Reply } from "../http/reply.ts";
import type { StallMonitor } from "../http/stalls.ts";
import type { StorageSizes } from "../storage/sizes.ts";
import type { Api } from "../verbs/api.ts";
import { createRoutes, type RouteContext, type Routes } from "./routes.ts";

export interface MonitoringOptions {
  api: Api;
  health: HealthChecks;
  componentInfo: ComponentInfo;
  inflight: InFlight;
  /** API Priority and Fairness. Without it, only `inflight` limits requests. */
  fairness: FlowController | undefined;
  /** Undefined if auditing is off. */
  audit: Audit | undefined;
  aggregation: AggregationProxy;
  stalls: StallMonitor;
  metrics: { countObjects: boolean; sizes: StorageSizes };
  /** The optional components that have their own metrics. */
  metricsSources: readonly ({ metrics(): string } | undefined)[];
}

function metricsText(options: MonitoringOptions, metrics: ApiMetrics): string {
  const { registry } = options.api;
  const { countObjects, sizes } = options.metrics;
  const objects = new Map<string, number>();
  if (countObjects)
    for (const { info, storageKind, watchCache } of registry.resources.all())
      if (info === storageKind)
        objects.set(info.group ? `${info.plural}.${info.group}` : info.plural, watchCache.size);
  return (
    metrics.text(options.inflight, objects, sizes.all()) +
    (options.audit?.metrics() ?? "") +
    (options.fairness?.metrics.text(options.fairness.levels) ?? "") +
    componentMetrics(registry.gates) +
    registry.metrics.text() +
    options.aggregation.metrics() +
    options.stalls.metrics() +
    options.metricsSources.map((source) => source?.metrics() ?? "").join("")
  );
}

export function monitoringRoutes(options: MonitoringOptions, metrics: ApiMetrics): Routes {
  const { componentInfo } = options;
  const { registry } = options.api;
  const native = enableNativeHistograms(
    registry.gates,
    metrics,
    options.fairness?.metrics,
    registry.metrics.queues,
  );
  registry.resources.onChange((removed) => {
    if (!removed) return;
    const { group, version, plural: resource } = removed;
    metrics.deleteResourceSeries({ group, version, resource });
    options.stalls.deleteResourceSeries({ group, resource });
  });

  const results = new HealthResults();
  async function checkHealth(c: RouteContext): Promise<Response> {
    const { path, query } = c.env.state.requestInfo;
    return (await health(path, query, options.health, results)) ?? c.notFound();
  }

  const routes = createRoutes();
  for (const path of ["/healthz", "/livez", "/readyz"])
    routes.get(path, checkHealth).get(`${path}/*`, checkHealth);
  for (const path of enabledZPagePaths(componentInfo.gates))
    routes.get(path, async (c) => {
      const { status, headers, body } = await renderZPage(
        componentInfo,
        path,
        c.env.header("accept"),
      );
      return new Reply(status, headers, body);
    });
  routes.get("/metrics", async (c) => {
    const { type, body } = await scrape(
      { text: () => metricsText(options, metrics), native },
      c.env.header("accept"),
    );
    return new Reply(200, { "content-type": type }, body);
  });
  routes.get(
    "/metrics/slis",
    () => new Reply(200, { "content-type": METRICS_CONTENT_TYPE }, results.text()),
  );
  routes.get(WEBHOOK_FAILURES_PATH, () =>
    jsonReply(200, registry.metrics.admission.webhookFailures.list()),
  );
  return routes;
}
