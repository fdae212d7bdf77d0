// The API server's request metrics, with upstream's names.

import { X509Certificate } from "../../platform/crypto/x509/keys.ts";
import { exponentialBuckets, labelText, MetricSet, type Series } from "../../platform/metrics.ts";

const sizes = exponentialBuckets(1000, 10, 7);
const durations = [
  0.005, 0.025, 0.05, 0.1, 0.2, 0.4, 0.6, 0.8, 1, 1.25, 1.5, 2, 3, 4, 5, 6, 8, 10, 15, 20, 30, 45,
  60,
];
const sliDurations = durations.filter((seconds) => seconds >= 0.05);
const lifetimes = [
  0, 1800, 3600, 7200, 21_600, 43_200, 86_400, 172_800, 345_600, 604_800, 2_592_000, 7_776_000,
  15_552_000, 31_104_000,
];

/** Caches the expiry of each connection's client certificate, in milliseconds since the epoch. */
const expiries = new WeakMap<Uint8Array, number>();

export interface RequestLabels {
  verb: string;
  group: string;
  version: string;
  resource: string;
  subresource: string;
  scope: string;
}

const areSameLabels = (a: RequestLabels, b: RequestLabels): boolean =>
  a.verb === b.verb &&
  a.group === b.group &&
  a.version === b.version &&
  a.resource === b.resource &&
  a.subresource === b.subresource &&
  a.scope === b.scope;

/** The series in which a completed request is recorded. */
interface RequestSeries {
  labels: RequestLabels;
  code: number;
  dryRun: string;
  counterLabels: string;
  duration: Series;
  sli: Series;
  size: Series | undefined;
}

/** The metrics of one apiserver. */
export class ApiMetrics {
  readonly #set = new MetricSet();
  readonly histograms = this.#set.histograms;
  readonly #requests = this.#set.counter(
    "apiserver_request_total",
    "Requests by verb, dry run, group, version, resource, scope, component and code.",
  );
  readonly #duration = this.#set.histogram(
    "apiserver_request_duration_seconds",
    "Request latency in seconds, until the response was sent.",
    durations,
  );
  readonly #sliDuration = this.#set.histogram(
    "apiserver_request_sli_duration_seconds",
    "Request latency in seconds, without the time spent in admission webhooks and in priority and fairness queues.",
    sliDurations,
  );
  readonly #terminations = this.#set.counter(
    "apiserver_request_terminations_total",
    "Requests that the API server rejected because of load, or ended because of a timeout.",
  );
  readonly #certificates = this.#set
    .histogram(
      "apiserver_client_certificate_expiration_seconds",
      "Remaining lifetime in seconds of the client certificate of each request.",
      lifetimes,
    )
    .series();
  readonly #sizes = this.#set.histogram(
    "apiserver_response_sizes",
    "Size in bytes of responses to read requests.",
    sizes,
  );
  readonly #handshakes = this.#set.counter(
    "apiserver_tls_handshake_errors_total",
    "Number of failed TLS handshakes.",
  );
  readonly #inflight = this.#set.gauge(
    "apiserver_current_inflight_requests",
    "Number of requests in flight, by request kind.",
  );
  readonly #longRunning = this.#set.gauge(
    "apiserver_longrunning_requests",
    "Number of open long-running requests: watches, logs, proxies and streams.",
  );
  readonly #deprecated = this.#set.gauge(
    "apiserver_requested_deprecated_apis",
    "1 for each deprecated API that has been requested.",
  );
  readonly #objects = this.#set.gauge(
    "apiserver_storage_objects",
    "Number of stored objects at the last check, by resource.",
  );
  readonly #size = this.#set.gauge(
    "apiserver_storage_size_bytes",
    "Size of the storage database file physically allocated in bytes.",
  );
  readonly #seriesByResource = new Map<string, RequestSeries[]>();

  /** The count and total duration of completed requests, except long-running ones. */
  readonly total = { count: 0, seconds: 0 };

  /**
   * Records a completed request.
   * @param waited the part of `seconds` that it spent in webhooks and queues
   */
  observe(
    labels: RequestLabels,
    code: number,
    seconds: number,
    bytes: number,
    waited: number,
    dryRun = "",
  ): void {
    if (labels.verb !== "WATCH" && labels.verb !== "CONNECT") {
      this.total.count++;
      this.total.seconds += seconds;
    }
    const series = this.#seriesOf(labels, code, dryRun);
    this.#requests.inc(1, series.counterLabels);
    series.duration.observe(seconds);
    series.sli.observe(Math.max(0, seconds - waited));
    series.size?.observe(bytes);
  }

  /** Cached, because formatting the labels is a measurable part of a small request. */
  #seriesOf(labels: RequestLabels, code: number, dryRun: string): RequestSeries {
    const { verb, resource } = labels;
    const known = this.#seriesByResource.get(resource) ?? [];
    const cached = known.find(
      (series) =>
        series.code === code && series.dryRun === dryRun && areSameLabels(series.labels, labels),
    );
    if (cached) return cached;
    const all = labelText({ ...labels, component: "apiserver" });
    const withDryRun = `${all},dry_run="${dryRun}"`;
    const series = {
      labels,
      code,
      dryRun,
      counterLabels: `${withDryRun},code="${code}"`,
      duration: this.#duration.series(withDryRun),
      sli: this.#sliDuration.series(all),
      size: verb === "GET" || verb === "LIST" ? this.#sizes.series(all) : undefined,
    };
    this.#seriesByResource.set(resource, [...known, series]);
    return series;
  }

  /**
   * Records the use of a deprecated API. removed_release is empty, since none that kubun serves by
   * default has a removal date.
   */
  recordDeprecatedRequest({ group, version, resource, subresource }: RequestLabels): void {
    this.#deprecated.set(1, { group, removed_release: "", resource, subresource, version });
  }

  recordTermination(labels: RequestLabels, code: number): void {
    this.#terminations.inc(1, { ...labels, component: "apiserver", code: String(code) });
  }

  /** @param certificate the client certificate of a request in DER, which may be malformed */
  observeClientCertificate(certificate: Uint8Array): void {
    const expiry = expiries.getOrInsertComputed(certificate, expiryOf);
    if (!Number.isNaN(expiry)) this.#certificates.observe((expiry - Date.now()) / 1000);
  }

  /** Drops the series of a resource that is no longer served. */
  deleteResourceSeries(labels: Pick<RequestLabels, "group" | "version" | "resource">): void {
    this.#set.delete(labels);
    this.#seriesByResource.clear();
  }

  handshakeFailed(): void {
    this.#handshakes.inc();
  }

  /** Counts an open long-running request. Returns a function to call when it ends. */
  trackLongRunning(labels: RequestLabels): () => void {
    const all = { ...labels, component: "apiserver" };
    this.#longRunning.inc(1, all);
    return () => {
      // A watch can end after `deleteResourceSeries` deleted its resource's series. Do not recreate
      // the series with a negative value.
      if (this.#longRunning.get(all) > 0) this.#longRunning.inc(-1, all);
    };
  }

  text(
    inflight: { readOnly: number; mutating: number },
    objects: Iterable<[resource: string, count: number]>,
    sizes: Iterable<[store: string, bytes: number]>,
  ): string {
    this.#inflight.set(inflight.readOnly, { request_kind: "readOnly" });
    this.#inflight.set(inflight.mutating, { request_kind: "mutating" });
    this.#handshakes.inc(0);
    this.#objects.delete({});
    for (const [resource, count] of objects) this.#objects.set(count, { resource });
    for (const [id, bytes] of sizes) this.#size.set(bytes, { storage_cluster_id: id });
    return this.#set.text();
  }
}

/** Milliseconds since the epoch, or NaN for a malformed certificate. */
function expiryOf(certificate: Uint8Array): number {
  try {
    return new X509Certificate(certificate).validToDate.getTime();
  } catch {
    return Number.NaN;
  }
}
