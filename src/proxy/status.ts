// kube-proxy's health and metrics endpoints, at upstream's paths.

import { existsSync } from "node:fs";
import { type ComponentInfo, enabledZPagePaths, zPageResponse } from "../api/features/z-pages.ts";
import type * as coreV1 from "../api/gen/core/v1.ts";
import type { ProxyMode } from "../api/rules/proxy-mode.ts";
import { HealthResults } from "../platform/health-results.ts";
import type { Logger } from "../platform/log.ts";
import { METRICS_CONTENT_TYPE } from "../platform/metrics.ts";
import { type HttpServer, serveHttp } from "../platform/runtime/serve-http.ts";
import { serveOnceFree } from "../platform/serve-once-free.ts";
import type { HostPort } from "../platform/sockets.ts";
import { type MetricSource, scrapeResponse } from "../rpc/prometheus/scrape.ts";
import type { Metrics } from "./metrics.ts";
import type { SyncHealth } from "./sync-health.ts";

export interface ProxyStatus {
  readonly mode: ProxyMode;
  notReady(): string | undefined;
  readonly syncHealth: Pick<SyncHealth, "isStuck" | "lastUpdated">;
  /** Whether the node is about to be deleted, and should get no new connections. */
  readonly isNodeTerminating: boolean;
  readonly metrics: MetricSource & Pick<Metrics, "recordHealthCheck">;
  readonly componentInfo: ComponentInfo;
}

/** The cluster autoscaler sets this on nodes that it is about to delete. */
const TO_BE_DELETED_TAINT = "ToBeDeletedByClusterAutoscaler";
export const isNodeTerminating = ({ metadata, spec }: coreV1.Node): boolean =>
  metadata.deletionTimestamp !== undefined ||
  (spec?.taints ?? []).some((t) => t.key === TO_BE_DELETED_TAINT);

const noSniff = { "x-content-type-options": "nosniff" };
const plain = { "content-type": "text/plain; charset=utf-8", ...noSniff };

/** Only /readyz depends on the API server, whose restart must not take nodes off a load balancer. */
const checks = {
  "/healthz": ({ syncHealth, isNodeTerminating }: ProxyStatus): boolean =>
    syncHealth.lastUpdated !== undefined && !syncHealth.isStuck && !isNodeTerminating,
  "/livez": ({ syncHealth }: ProxyStatus): boolean => !syncHealth.isStuck,
  "/readyz": (status: ProxyStatus): boolean =>
    status.notReady() === undefined && !status.syncHealth.isStuck,
};
type HealthPath = keyof typeof checks;

function health(status: ProxyStatus, path: HealthPath): Response {
  const now = Date.now();
  const healthy = checks[path](status);
  const code = healthy ? 200 : 503;
  if (path !== "/readyz") status.metrics.recordHealthCheck(path, code);
  // The body describes the proxy, whether or not its node is eligible.
  const isWorking =
    path === "/healthz" && status.isNodeTerminating ? !status.syncHealth.isStuck : healthy;
  const { lastUpdated, isStuck } = status.syncHealth;
  // One sync covers both families.
  const ofFamily = { lastUpdated: new Date(lastUpdated ?? now).toISOString(), healthy: !isStuck };
  const body = {
    lastUpdated: new Date(healthy ? now : (lastUpdated ?? now)).toISOString(),
    currentTime: new Date(now).toISOString(),
    ...(path === "/healthz" ? { nodeEligible: !status.isNodeTerminating } : {}),
    healthy: isWorking,
    ...(lastUpdated === undefined ? {} : { status: { IPv4: ofFamily, IPv6: ofFamily } }),
  };
  const headers = { "content-type": "application/json", ...noSniff };
  return new Response(JSON.stringify(body), { status: code, headers });
}

/** Handles requests on the healthz address. */
export function handleHealthRequest(status: ProxyStatus, { url }: Request): Response {
  const { pathname } = new URL(url);
  if (Object.hasOwn(checks, pathname)) return health(status, pathname as HealthPath);
  return new Response("404 page not found\n", { status: 404, headers: plain });
}

const pings = new HealthResults();

/** The only check that upstream has on its metrics address. */
function ping(): Response {
  pings.add("ping", "healthz", true);
  return new Response("ok", { headers: plain });
}

/** Handles requests on the metrics address, which also serves the health checks. */
export function handleStatusRequest(
  status: ProxyStatus,
  request: Request,
): Response | Promise<Response> {
  const { pathname } = new URL(request.url);
  if (enabledZPagePaths(status.componentInfo.gates).includes(pathname))
    return zPageResponse(status.componentInfo, pathname, request.headers.get("accept"));
  if (pathname === "/proxyMode") return new Response(status.mode, { headers: plain });
  if (pathname === "/healthz/ping") return ping();
  if (pathname === "/healthz") pings.add("ping", "healthz", true);
  if (pathname === "/metrics/slis")
    return new Response(pings.text(), { headers: { "content-type": METRICS_CONTENT_TYPE } });
  if (pathname !== "/metrics") return handleHealthRequest(status, request);
  return scrapeResponse(status.metrics, request.headers.get("accept"));
}

export interface StatusAddress extends HostPort {
  /** The flag by which the user has asked for this address. */
  flag?: string;
}

export interface StatusAddresses {
  health: readonly StatusAddress[];
  status: readonly StatusAddress[];
}

export interface StatusServer extends Pick<HttpServer, "stop"> {
  /** Why it does not listen yet. */
  problem?(): string | undefined;
}

/** As in Go, 0.0.0.0 stands for every address of both families, where the kernel has IPv6. */
export const dualStackHost = (host: string): string =>
  host === "0.0.0.0" && existsSync("/proc/net/if_inet6") ? "::" : host;

/**
 * Skips a default address that is in use, for example by another cluster's proxy. One that the user
 * has asked for is served once it is free.
 */
export function serveStatus(
  proxy: ProxyStatus,
  addresses: StatusAddresses,
  log: Logger,
): StatusServer[] {
  const serve = (
    { flag, host, port }: StatusAddress,
    answer: typeof handleStatusRequest,
  ): StatusServer[] => {
    const listen = () =>
      serveHttp({ host: dualStackHost(host), port }, (request) => answer(proxy, request));
    try {
      return [listen()];
    } catch (error) {
      const address = `${host}:${port}`;
      if (flag) {
        log.error(`Failed to listen on --${flag}; retrying`, error, { address });
        let problem: string | undefined = `--${flag}=${address}: ${(error as Error).message}`;
        const retried = serveOnceFree(() => {
          const server = listen();
          problem = undefined;
          return server;
        });
        return [{ ...retried, problem: () => problem }];
      }
      const err = (error as Error).message;
      log.info("Failed to listen for healthz or metrics", { address, err }, 2);
      return [];
    }
  };
  return [
    ...addresses.health.flatMap((a) => serve(a, handleHealthRequest)),
    ...addresses.status.flatMap((a) => serve(a, handleStatusRequest)),
  ];
}
