// /healthz, /livez, /readyz, /metrics and /metrics/slis of a component that serves nothing else.
import { HealthResults } from "./health-results.ts";
import { type Histogram, METRICS_CONTENT_TYPE } from "./metrics.ts";

export interface MonitoredComponent {
  /** Paths that report only that the process runs. Default /livez. */
  livenessPaths?: readonly string[];
  /** Why the component is not ready. */
  notReady(): string | undefined;
  /** Why its view may be stale. /readyz then fails, and /healthz passes, since a restart is no help. */
  apiProblem?(): string | undefined;
  /** Prometheus text format. */
  metrics?(): string;
  /** The body of /metrics/resources, which only the scheduler has. */
  resourceMetrics?(): string | undefined;
  /** Why the configuration forbids serving metrics here, if it does. */
  metricsForbidden?(): string | undefined;
  /** The histograms in `metrics` that have native buckets. */
  nativeHistograms?(): readonly Histogram[] | undefined;
}

export const healthPaths: readonly string[] = ["/healthz", "/livez", "/readyz"];

const metricsResponse = (text: string): Response =>
  new Response(text, { headers: { "content-type": METRICS_CONTENT_TYPE } });

/** Returns the function that answers a request for a path. */
export function healthEndpoints(component: MonitoredComponent): (path: string) => Response {
  const results = new HealthResults();
  const check = (path: string): string | undefined => {
    const isPing = (component.livenessPaths ?? ["/livez"]).includes(path);
    const stale = component.apiProblem?.();
    const passes = isPing || (path === "/healthz" && stale !== undefined);
    const problem = passes ? undefined : (component.notReady() ?? stale);
    results.add(isPing ? "ping" : "ready", path.slice(1), problem === undefined);
    return problem;
  };
  return (path) => {
    const metricsForbidden = path.startsWith("/metrics") && component.metricsForbidden?.();
    if (metricsForbidden) return new Response(`${metricsForbidden}\n`, { status: 403 });
    if (path === "/metrics" && component.metrics) return metricsResponse(component.metrics());
    const resources = path === "/metrics/resources" ? component.resourceMetrics?.() : undefined;
    if (resources !== undefined) return metricsResponse(resources);
    if (path === "/metrics/slis" && component.metrics) {
      // Run the check now so that the metrics are not empty. Upstream relies on kubelet probes, but
      // this process may never be probed.
      check("/healthz");
      return metricsResponse(results.text());
    }
    if (!healthPaths.includes(path)) return new Response("404 page not found\n", { status: 404 });
    const problem = check(path);
    return problem === undefined
      ? new Response("ok")
      : new Response(`[-]${problem}\n`, { status: 500 });
  };
}
