// Answers a request for /metrics in the format that the scraper prefers.

import { parseAccept } from "../../api/codec/media.ts";
import { type Histogram, METRICS_CONTENT_TYPE } from "../../platform/metrics.ts";
import { filterMetrics, type MetricFilter } from "./filter.ts";

const PROTOBUF = "application/vnd.google.protobuf";
const MESSAGE = "io.prometheus.client.MetricFamily";

export interface MetricSource {
  text(): string;
  /**
   * The source's histograms that have native buckets. If this is omitted, only the text format is
   * served.
   */
  readonly native?: readonly Histogram[] | undefined;
}

export interface Scrape {
  readonly type: string;
  readonly body: string | Uint8Array<ArrayBuffer>;
}

function prefersProtobuf(accept: string): boolean {
  for (const { type, parameters } of parseAccept(accept)) {
    if (type === PROTOBUF && parameters.proto === MESSAGE && parameters.encoding === "delimited")
      return true;
    if (type === "text/plain" && (parameters.version ?? "0.0.4") === "0.0.4") return false;
  }
  return false;
}

let filter: MetricFilter | undefined;

/** Applies to everything that this process serves, which is one component. */
export function setMetricFilter(next: MetricFilter | undefined): void {
  filter = next;
}

export async function scrape(
  source: MetricSource,
  accept: string | null | undefined,
): Promise<Scrape> {
  const text = (): string => (filter ? filterMetrics(source.text(), filter) : source.text());
  // Native buckets belong to the series as they were before labels were merged.
  if (!source.native || filter?.allowedValues.size || !prefersProtobuf(accept ?? ""))
    return { type: METRICS_CONTENT_TYPE, body: text() };
  const { toProtobuf } = await import("./protobuf.ts");
  // The text and the native buckets are read in one turn of the event loop, because Prometheus
  // rejects a histogram whose buckets do not add up to its count.
  return {
    type: `${PROTOBUF}; proto=${MESSAGE}; encoding=delimited`,
    body: toProtobuf(text(), source.native),
  };
}

export async function scrapeResponse(
  source: MetricSource,
  accept: string | null | undefined,
): Promise<Response> {
  const { type, body } = await scrape(source, accept);
  return new Response(body, { headers: { "content-type": type } });
}
