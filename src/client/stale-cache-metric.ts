// The metric of a component that keeps serving from its caches while their source is down.
import { metricFamily } from "../platform/metrics.ts";

/** @param trouble why a list or watch fails, as `InformerFactory.trouble` reports it */
export const staleCacheMetric = (trouble: string | undefined): string =>
  metricFamily(
    "kubun_cache_stale",
    "1 while a list or watch fails, so that the component serves from what it last saw.",
    "gauge",
    [[{}, trouble === undefined ? 0 : 1]],
  );
