// Metrics and the access log.
import { logger } from "../../platform/log.ts";
import { labelText, MetricSet } from "../../platform/metrics.ts";
import type { RuleSource } from "../model/table.ts";

const log = logger("gateway");

/** A request that has ended. */
export interface CompletedRequest {
  /** Undefined if no rule matched. */
  readonly source: RuleSource | undefined;
  /** 499 if the client left before the response, as in nginx. */
  readonly status: number;
  /** The start time, from performance.now(). */
  readonly startedAt: number;
  /** Returns the fields for the access log. */
  accessLogFields(): Record<string, unknown>;
}

interface Labels {
  readonly route: string;
  readonly byStatus: Map<number, string>;
}

const unmatched: RuleSource = { kind: "", namespace: "", name: "" };

export class Telemetry {
  readonly metrics = new MetricSet();
  /** Requests and upgraded connections in flight. */
  activeRequests = 0;
  readonly #requests = this.metrics.counter(
    "gateway_requests_total",
    "Requests, by Ingress or route and status code.",
  );
  readonly #bytes = this.metrics.counter(
    "gateway_response_bytes_total",
    "Bytes of response bodies, by Ingress or route.",
  );
  readonly #retries = this.metrics.counter(
    "gateway_retries_total",
    "Attempts after the first, by Ingress or route.",
  );
  readonly #duration = this.metrics.histogram(
    "gateway_request_duration_seconds",
    "Time from a request's header to the end of its response, by Ingress or route.",
    [0.001, 0.005, 0.025, 0.1, 0.5, 2.5, 10, 60],
  );
  readonly #inFlight = this.metrics.gauge(
    "gateway_requests_in_flight",
    "Requests and upgraded connections that are being served.",
  );
  readonly #labels = new WeakMap<RuleSource, Labels>();
  accessLog: boolean;

  constructor(accessLog: boolean) {
    this.accessLog = accessLog;
  }

  text(): string {
    this.#inFlight.set(this.activeRequests);
    return this.metrics.text();
  }

  recordRetry(source: RuleSource | undefined): void {
    this.#retries.inc(1, this.#labelsOf(source).route);
  }

  record(outcome: CompletedRequest, bytes: number, error?: Error): void {
    const { source, status } = outcome;
    const { route, byStatus } = this.#labelsOf(source);
    const elapsed = performance.now() - outcome.startedAt;
    const labels = byStatus.getOrInsertComputed(status, () => `${route},code="${status}"`);
    this.#requests.inc(1, labels);
    this.#bytes.inc(bytes, route);
    this.#duration.observe(elapsed / 1000, route);
    if (!this.accessLog) return;
    log.info("Request", {
      ...outcome.accessLogFields(),
      status,
      bytes,
      latency: `${elapsed.toFixed(1)}ms`,
      ...(source && { route: `${source.kind}/${source.namespace}/${source.name}` }),
      ...(error && { err: error.message }),
    });
  }

  #labelsOf(source = unmatched): Labels {
    return this.#labels.getOrInsertComputed(source, () => ({
      route: labelText({ ...source }),
      byStatus: new Map(),
    }));
  }
}
