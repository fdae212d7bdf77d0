// The DNS server's metrics, under CoreDNS's names.

import { staleCacheMetric } from "../client/stale-cache-metric.ts";
import { bucketOf, exponentialBuckets, type Histogram, MetricSet } from "../platform/metrics.ts";
import { processMetrics } from "../platform/process-metrics.ts";
import type { Answer } from "./model/answer.ts";
import { countAnswer, drainCounts, isIPv6Client, newCounts } from "./model/counts.ts";
import { typeText } from "./model/types.ts";
import { RecordType, rcodeName } from "./wire.ts";

const SERVER = "dns://:53";

/**
 * The maximum number of distinct `Series` values, which is not reached in practice. Any excess
 * shares the last counter slot.
 */
const MAX_SERIES = 4096;
const sizeBounds = [
  0, 100, 200, 300, 400, 511, 1023, 2047, 4095, 8291, 16_000, 32_000, 48_000, 64_000,
];
/** Any other type is counted as "other", which limits the number of series. */
const countedTypes = new Set(
  "A AAAA ANY AXFR CNAME DNSKEY DS HINFO HTTPS IXFR MX NS NSEC NSEC3 PTR RRSIG SOA SRV TXT".split(
    " ",
  ),
);

const typeName = (type: number): string =>
  countedTypes.has(typeText(type)) ? typeText(type) : "other";

/** Bytes of an OPT record without options. */
const OPT_RECORD_SIZE = 11;

/**
 * A combination of metric labels and size buckets. All responses of one series share a set of
 * counters.
 */
interface Series {
  index: number;
  proto: "udp" | "tcp";
  type: string;
  rcode: number;
  dnssecOk: boolean;
  queryBucket: number;
  responseBucket: number;
}

/**
 * The DO bit of an OPT record that directly follows the question, which is where clients put it.
 */
function isDnssecOk(query: Uint8Array): boolean {
  let at = 12;
  while (query[at]) at += query[at]! + 1;
  const opt = at + 5;
  return (
    query.length >= opt + OPT_RECORD_SIZE &&
    query[opt + 2] === RecordType.OPT &&
    (query[opt + 7]! & 0x80) !== 0
  );
}

function addSizes(
  histogram: Histogram,
  proto: string,
  bucket: number,
  count: number,
  bytes: number,
): void {
  const series = histogram.series({ server: SERVER, zone: ".", proto });
  series.counts[bucket]! += count;
  series.sum += bytes;
}

export class Metrics {
  readonly #apiProblem: (() => string | undefined) | undefined;
  readonly #set = new MetricSet();
  readonly #requests = this.#set.counter(
    "coredns_dns_requests_total",
    "Counter of DNS requests made per zone, protocol and family.",
  );
  readonly #responses = this.#set.counter(
    "coredns_dns_responses_total",
    "Counter of response status codes.",
  );
  readonly #duration = this.#set.histogram(
    "coredns_dns_request_duration_seconds",
    "Histogram of the time (in seconds) each request took per zone.",
    exponentialBuckets(0.00025, 2, 16),
  );
  readonly #dnssec = this.#set.counter(
    "coredns_dns_do_requests_total",
    "Number of requests with the DO bit set.",
  );
  readonly #querySizes = this.#set.histogram(
    "coredns_dns_request_size_bytes",
    "Size of requests in bytes, by protocol.",
    sizeBounds,
  );
  readonly #responseSizes = this.#set.histogram(
    "coredns_dns_response_size_bytes",
    "Size of responses in bytes, by protocol.",
    sizeBounds,
  );
  readonly #entries = this.#set.gauge(
    "coredns_cache_entries",
    "Number of cached responses of upstream servers, by success or denial.",
  );
  readonly #hits = this.#set.counter("coredns_cache_hits_total", "The count of cache hits.");
  readonly #misses = this.#set.counter("coredns_cache_misses_total", "The count of cache misses.");
  readonly #stale = this.#set.counter(
    "coredns_cache_served_stale_total",
    "The number of requests served from stale cache entries.",
  );
  readonly #upstream = this.#set.histogram(
    "coredns_proxy_request_duration_seconds",
    "Histogram of the time each request took.",
    exponentialBuckets(0.00025, 2, 16),
  );
  readonly #upstreamFailures = this.#set.counter(
    "coredns_proxy_healthcheck_failures_total",
    "Counter of the number of failed healthchecks.",
  );
  readonly #rejects = this.#set.counter(
    "coredns_forward_max_concurrent_rejects_total",
    "Counter of the number of queries rejected because the concurrent queries were at maximum.",
  );
  /** The responses since the last scrape, by series. The UDP thread also writes to these. */
  readonly counts = newCounts(MAX_SERIES);
  readonly #series = new Map<string, Series>();
  /** The caches of the current configuration. */
  caches: readonly { readonly sizes: { success: number; denial: number } }[] = [];

  constructor(apiProblem?: () => string | undefined) {
    this.#apiProblem = apiProblem;
  }

  /** The index of the response's series in `counts`. */
  seriesIndexOf(
    proto: "udp" | "tcp",
    query: Uint8Array,
    { type: code, rcode, bytes }: Answer,
  ): number {
    const [type, dnssecOk] = [typeName(code), isDnssecOk(query)];
    const [queryBucket, responseBucket] = [
      bucketOf(sizeBounds, query.length),
      bucketOf(sizeBounds, bytes.length),
    ];
    const key = `${proto} ${type} ${rcode} ${dnssecOk} ${queryBucket} ${responseBucket}`;
    const index = this.#series.get(key)?.index ?? this.#series.size;
    if (index === MAX_SERIES) return MAX_SERIES - 1;
    if (index === this.#series.size)
      this.#series.set(key, { index, proto, type, rcode, dnssecOk, queryBucket, responseBucket });
    return index;
  }
  recordResponse(proto: "udp" | "tcp", query: Uint8Array, answer: Answer, from: string): void {
    countAnswer(
      this.counts,
      this.seriesIndexOf(proto, query, answer),
      query.length,
      answer.bytes.length,
      isIPv6Client(from),
    );
  }
  observeDuration(ms: number): void {
    this.#duration.observe(ms / 1000, { server: SERVER, zone: "." });
  }
  recordCacheHit(negative: boolean): void {
    this.#hits.inc(1, { server: SERVER, type: negative ? "denial" : "success" });
  }
  recordCacheMiss(): void {
    this.#misses.inc(1, { server: SERVER });
  }
  recordServedStale(): void {
    this.#stale.inc(1, { server: SERVER });
  }
  observeUpstreamDuration(to: string, ms: number): void {
    this.#upstream.observe(ms / 1000, { proxy_name: "forward", to });
  }
  recordUpstreamFailure(to: string): void {
    this.#upstreamFailures.inc(1, { proxy_name: "forward", to });
  }
  recordMaxConcurrentReject(): void {
    this.#rejects.inc();
  }

  text(): string {
    for (const {
      index,
      proto,
      type,
      rcode,
      dnssecOk,
      queryBucket,
      responseBucket,
    } of this.#series.values()) {
      const { answers, overIPv6, queryBytes, responseBytes } = drainCounts(this.counts, index);
      for (const [family, count] of Object.entries({ 1: answers - overIPv6, 2: overIPv6 }))
        if (count > 0)
          this.#requests.inc(count, { server: SERVER, zone: ".", proto, family, type });
      this.#responses.inc(answers, { server: SERVER, zone: ".", rcode: rcodeName(rcode) });
      this.#dnssec.inc(dnssecOk ? answers : 0, { server: SERVER, zone: "." });
      addSizes(this.#querySizes, proto, queryBucket, answers, queryBytes);
      addSizes(this.#responseSizes, proto, responseBucket, answers, responseBytes);
    }
    for (const type of ["success", "denial"] as const) {
      const entries = this.caches.reduce((sum, { sizes }) => sum + sizes[type], 0);
      this.#entries.set(entries, { server: SERVER, type });
    }
    return this.#set.text() + staleCacheMetric(this.#apiProblem?.()) + processMetrics();
  }
}
