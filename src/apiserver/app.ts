// The API server as a Hono app: the filters of upstream's DefaultBuildHandlerChain, from the
// outermost in, and then the routes.

import { Impersonation } from "./auth/impersonation.ts";
import type { KubectlDeletions } from "./faults/kubectl-deletions.ts";
import { withAudit, withFailedAuthenticationAudit } from "./filters/audit.ts";
import { withAuditInit } from "./filters/audit-init.ts";
import { type AuthenticationOptions, withAuthentication } from "./filters/authentication.ts";
import { withAuthorization } from "./filters/authorization.ts";
import { withFaultInjection, withKubectlDeletions } from "./filters/faults.ts";
import { withFlowControlExit } from "./filters/flow-control-exit.ts";
import { withImpersonation } from "./filters/impersonation.ts";
import { withMaxInFlightLimit } from "./filters/max-in-flight.ts";
import { withPanicRecovery } from "./filters/panic-recovery.ts";
import { withPriorityAndFairness } from "./filters/priority-and-fairness.ts";
import { withRequestDeadline } from "./filters/request-deadline.ts";
import { withRequestInfo } from "./filters/request-info.ts";
import { withRequestMetrics } from "./filters/request-metrics.ts";
import { withStallAttribution } from "./filters/stall-attribution.ts";
import { withTimeoutForNonLongRunningRequests } from "./filters/timeout.ts";
import { ApiMetrics } from "./http/metrics.ts";
import { type ConsoleHandler, consoleRoutes } from "./routes/console.ts";
import { grantRoutes } from "./routes/grants.ts";
import { apiRoutes, type RouteOptions } from "./routes/mod.ts";
import { App, Router } from "./routes/router.ts";
import { canUpgrade } from "./routes/upgrades.ts";

export interface AppOptions extends AuthenticationOptions, RouteOptions {
  /** Milliseconds for a request that is not long-running. */
  requestTimeout: number;
  console?: ConsoleHandler | undefined;
  kubectlDeletions?: KubectlDeletions | undefined;
}

export function createApp(options: AppOptions): App {
  const { api, audit, connect, aggregation, fairness, faults, kubectlDeletions } = options;
  const { gates, resources } = api.registry;
  const metrics = new ApiMetrics();
  const impersonation = new Impersonation(
    (attributes) => api.authorizeAttributes(attributes),
    gates.enabled("ConstrainedImpersonation"),
  );
  const routes = apiRoutes(options, metrics);

  const chain = new Router(connect);
  const app = chain.routes;
  app.use(withRequestMetrics(metrics, api));
  app.use(withAuditInit);
  app.use(withPanicRecovery);
  app.use(withRequestInfo(connect, aggregation));
  if (audit) app.use(withFailedAuthenticationAudit(audit));
  app.use(withRequestDeadline);
  app.use(withTimeoutForNonLongRunningRequests(options.requestTimeout));
  if (options.console) app.route("/", consoleRoutes(options.console));
  app.use(withAuthentication(options, metrics));
  if (audit) app.use(withAudit(audit));
  app.use(withImpersonation(impersonation));
  app.route("/", grantRoutes(api, impersonation));
  if (kubectlDeletions) app.use(withKubectlDeletions(kubectlDeletions));
  if (faults) app.use(withFaultInjection(faults, aggregation));
  app.use(withMaxInFlightLimit(options.inflight));
  if (fairness) app.use(withPriorityAndFairness(fairness, resources));
  app.use(withFlowControlExit);
  app.use(withStallAttribution(options.stalls, api));
  app.use(withAuthorization(api));
  app.route("/", routes);

  // In-process clients call `Api` directly. They come here only for discovery and aggregated APIs.
  const inProcess = new Router(connect);
  inProcess.routes.use(withRequestInfo(connect, aggregation));
  inProcess.routes.use(withAuthorization(api));
  inProcess.routes.route("/", routes);

  return new App(chain, inProcess, metrics, (incoming) =>
    canUpgrade(incoming, connect, aggregation),
  );
}
