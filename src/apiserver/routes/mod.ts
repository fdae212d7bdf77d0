// Everything that an authenticated request can reach.

import type { FaultInjector } from "../faults/injector.ts";
import type { DiscoveryDocuments } from "../http/documents.ts";
import type { ApiMetrics } from "../http/metrics.ts";
import { jsonReply } from "../http/reply.ts";
import type { ConnectHandler } from "../kubelet/connect.ts";
import { withAggregator } from "./aggregator.ts";
import { discoveryRoutes } from "./discovery.ts";
import { type MonitoringOptions, monitoringRoutes } from "./monitoring.ts";
import { resourceRoutes } from "./resources.ts";
import { createRoutes, type Routes } from "./routes.ts";
import { upgradeRoutes } from "./upgrades.ts";

export interface RouteOptions extends MonitoringOptions {
  documents: DiscoveryDocuments;
  connect: ConnectHandler;
  /** Absent unless the cluster was started for testing. */
  faults?: FaultInjector | undefined;
}

export function apiRoutes(options: RouteOptions, metrics: ApiMetrics): Routes {
  const { api, connect } = options;
  const testing = (): Response => jsonReply(200, { enabled: options.faults !== undefined });
  const routes = createRoutes()
    .use(withAggregator(options.aggregation))
    .route("/", resourceRoutes(api, connect))
    .route("/", upgradeRoutes(api, connect))
    .route("/", discoveryRoutes(options.documents, api))
    .route("/", monitoringRoutes(options, metrics));
  // The calls of proto/kubun/test are authorized and audited as requests for these paths.
  for (const path of ["/testing/clock", "/testing/faults"])
    routes.get(path, testing).post(path, testing);
  return routes;
}
