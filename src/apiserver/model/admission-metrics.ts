// The metrics of admission and of CEL rules, with upstream's names, labels and buckets.
import { celSet } from "../../api/structural/metrics.ts";
import { type Labels, MetricSet, type ScalarMetric, type Series } from "../../platform/metrics.ts";
import { WebhookFailures } from "./webhook-failures.ts";

export type Phase = "admit" | "validate";

/** @param started a value of `performance.now()` */
export const secondsSince = (started: number): number => (performance.now() - started) / 1000;

const bounds = [0.005, 0.025, 0.1, 0.5, 1, 2.5];
/** Caps the code label, because a webhook can return any status code. */
const MAX_CODE = 600;

export type Observer = (seconds: number, operation: string, isRejected: boolean) => void;

export interface WebhookCall {
  readonly name: string;
  readonly type: "admit" | "validating";
  readonly operation: string;
  readonly started: number;
}

export class AdmissionMetrics {
  readonly webhookFailures: WebhookFailures = new WebhookFailures();
  readonly #set = new MetricSet();
  readonly #steps = this.#set.histogram(
    "apiserver_admission_step_admission_duration_seconds",
    "Latency in seconds of the mutating or validating phase of admission.",
    bounds,
  );
  readonly #plugins = this.#set.histogram(
    "apiserver_admission_controller_admission_duration_seconds",
    "Latency in seconds of each admission plugin.",
    bounds,
  );
  readonly #webhooks = this.#set.histogram(
    "apiserver_admission_webhook_admission_duration_seconds",
    "Latency in seconds of each admission webhook.",
    [...bounds, 10, 25],
  );
  readonly #calls = this.#set.counter(
    "apiserver_admission_webhook_request_total",
    "Calls of each admission webhook, by status code.",
  );
  readonly #rejections = this.#set.counter(
    "apiserver_admission_webhook_rejection_count",
    "Requests that an admission webhook denied, or that failed with it.",
  );
  readonly #failedOpen = this.#set.counter(
    "apiserver_admission_webhook_fail_open_count",
    "Failed calls of an admission webhook that were ignored.",
  );
  readonly #checks = this.#set.counter(
    "apiserver_validating_admission_policy_check_total",
    "Failed validations of admission policies, by enforcement action.",
  );
  readonly #checkDurations = this.#set.histogram(
    "apiserver_validating_admission_policy_check_duration_seconds",
    "Latency in seconds of admission policies whose validations failed.",
    [0.0000005, 0.001, 0.01, 0.1, 1],
  );
  readonly podSecurityEvaluations: ScalarMetric = this.#set.counter(
    "pod_security_evaluations_total",
    "Decisions of Pod Security. The modes audit and warn count only violations.",
  );
  readonly podSecurityExemptions: ScalarMetric = this.#set.counter(
    "pod_security_exemptions_total",
    "Requests whose namespace, user or RuntimeClass is exempt from Pod Security.",
  );
  readonly podSecurityErrors: ScalarMetric = this.#set.counter(
    "pod_security_errors_total",
    "Requests that Pod Security checked in a namespace with invalid labels.",
  );

  /** @param name a plugin's name; without it, the observer measures the whole phase */
  observer(type: Phase, name?: string): Observer {
    const seriesOf = (operation: string, isRejected: boolean): Series =>
      (name ? this.#plugins : this.#steps).series({
        ...(name && { name }),
        operation: operation.toUpperCase(),
        rejected: String(isRejected),
        type,
      });
    // This runs for every plugin on every write, so cache the series to avoid formatting the labels
    // each time.
    const admitted: Record<string, Series> = {};
    return (seconds, operation, isRejected) => {
      if (isRejected) return seriesOf(operation, true).observe(seconds);
      admitted[operation] ??= seriesOf(operation, false);
      admitted[operation].observe(seconds);
    };
  }

  observeWebhook(
    { name, type, operation, started }: WebhookCall,
    outcome: "allowed" | "denied" | "failed" | "ignored",
    status: number,
  ): void {
    const code = String(Math.min(status, MAX_CODE));
    const isRejected = outcome === "denied" || outcome === "failed";
    const labels = { name, operation, rejected: String(isRejected), type };
    this.#webhooks.observe(secondsSince(started), labels);
    this.#calls.inc(1, { code, ...labels });
    if (outcome === "ignored") this.#failedOpen.inc(1, { name, type });
    if (isRejected)
      this.#rejections.inc(1, {
        error_type: outcome === "denied" ? "no_error" : "calling_webhook_error",
        name,
        operation,
        rejection_code: code,
        type,
      });
  }

  observePolicyCheck(started: number, labels: Labels): void {
    this.#checks.inc(1, labels);
    this.#checkDurations.observe(secondsSince(started), labels);
  }

  text(): string {
    return this.#set.text() + celSet.text();
  }
}
