// Audit logging: applies the policy, and sends events to the log and webhook backends.
import { internalError } from "../../api/status.ts";
import { stringifyJson } from "../../platform/bigint-json.ts";
import { logger } from "../../platform/log.ts";
import { labelText, MetricSet } from "../../platform/metrics.ts";
import { waitAtMost } from "../../platform/time/wait.ts";
import { LogFile, type LogFileOptions } from "./file.ts";
import { legacyLine } from "./legacy.ts";
import { evaluatePolicy, type Policy } from "./policy.ts";
import { AuditRecord, type AuditRequestInfo, type Event } from "./record.ts";
import { AuditWebhook, type AuditWebhookOptions } from "./webhook.ts";

export { parsePolicy } from "./policy.ts";
export type { AuditRecord, AuditRequestInfo } from "./record.ts";

const log = logger("kube-apiserver");
/** Milliseconds to send buffered events at shutdown. */
const FLUSH_TIMEOUT = 5000;
const logLabels = labelText({ plugin: "log" });
const webhookLabels = labelText({ plugin: "webhook" });

export interface AuditOptions extends LogFileOptions {
  readonly policy: Policy;
  /** A file, "-" for standard output, or empty to use only the webhook. */
  readonly path: string;
  readonly webhook?: AuditWebhookOptions | undefined;
  /** Per backend, the event size in bytes above which bodies are omitted. Unlimited by default. */
  readonly maxEventSize?: {
    readonly log?: number | undefined;
    readonly webhook?: number | undefined;
  };
  readonly format: "json" | "legacy";
  /** Rejects requests that cannot be audited. */
  readonly strict: boolean;
}

export class Audit {
  readonly #options: AuditOptions;
  readonly #file: LogFile | undefined;
  readonly #webhook: AuditWebhook | undefined;
  readonly #metrics = new MetricSet();
  readonly #events = this.#metrics.counter(
    "apiserver_audit_event_total",
    "Number of audit events generated and sent to the audit backend.",
  );
  readonly #levels = this.#metrics.counter(
    "apiserver_audit_level_total",
    "Number of requests by audit policy level.",
  );
  readonly #errors = this.#metrics.counter(
    "apiserver_audit_error_total",
    "Number of audit events that failed to be delivered, by backend.",
  );
  readonly #rejected = this.#metrics.counter(
    "apiserver_audit_requests_rejected_total",
    "Number of requests rejected because of an error in the audit backend.",
  );

  /** Throws if the log file cannot be opened. */
  constructor(options: AuditOptions) {
    this.#options = options;
    if (options.path && options.path !== "-") this.#file = new LogFile(options);
    if (options.webhook)
      this.#webhook = new AuditWebhook(options.webhook, (events) =>
        this.#errors.inc(events, webhookLabels),
      );
  }

  /** Starts a request's record. Returns undefined if the policy does not audit it. */
  begin(received: AuditRequestInfo): AuditRecord | undefined {
    const auditConfig = evaluatePolicy(this.#options.policy, received.attributes);
    this.#levels.inc(1, labelText({ level: auditConfig.level }));
    if (auditConfig.level === "None") return undefined;
    const record: AuditRecord = new AuditRecord(received, auditConfig, (event) =>
      this.#write(event, record),
    );
    // Unauthenticated requests are rejected anyway.
    if (received.isUnauthenticated || record.emitStage("RequestReceived") || !this.#options.strict)
      return record;
    throw this.#rejectRequest();
  }

  /**
   * In the blocking modes, resolves once the RequestReceived event is sent. In strict mode, it
   * rejects if that fails.
   */
  waitForDelivery(record: AuditRecord): Promise<void> | undefined {
    return record.delivery?.then((isDelivered) => {
      record.isRejected = !isDelivered && this.#options.webhook?.mode === "blocking-strict";
      if (record.isRejected) throw this.#rejectRequest();
    });
  }

  #rejectRequest(): Error {
    this.#rejected.inc();
    return internalError("failed to store audit event");
  }

  metrics(): string {
    return this.#metrics.text();
  }

  #write(event: Event, record: AuditRecord): boolean {
    this.#events.inc();
    if (this.#webhook) this.#send(this.#webhook, event, record);
    return !this.#options.path || this.#writeLine(event);
  }

  #send(webhook: AuditWebhook, event: Event, record: AuditRecord): void {
    const { maxEventSize, webhook: { mode = "batch" } = {} } = this.#options;
    const payload = truncated(event, maxEventSize?.webhook)?.trimEnd();
    if (!payload) this.#errors.inc(1, webhookLabels);
    else if (mode === "batch") webhook.enqueue(payload);
    else {
      const deliver = (): Promise<boolean> => webhook.deliver(payload);
      record.delivery = record.delivery?.then(deliver) ?? deliver();
    }
  }

  #writeLine(event: Event): boolean {
    const json = truncated(event, this.#options.maxEventSize?.log);
    if (json === undefined) {
      this.#errors.inc(1, logLabels);
      return false;
    }
    const line = this.#options.format === "json" ? json : legacyLine(event);
    try {
      if (this.#file) this.#file.write(line);
      else process.stdout.write(line);
      return true;
    } catch (error) {
      this.#errors.inc(1, logLabels);
      log.error("Failed to write audit event", error, { path: this.#options.path });
      return false;
    }
  }

  /** Closes the file, and flushes the webhook with a timeout. */
  async close(): Promise<void> {
    await this.#file?.close();
    if (this.#webhook) await waitAtMost(this.#webhook.flush(), FLUSH_TIMEOUT);
  }
}

/** Drops the bodies of an oversized event. Returns undefined if it is still too large. */
function truncated(
  { json, fields }: Event,
  maxSize = Number.POSITIVE_INFINITY,
): string | undefined {
  if (maxSize === Number.POSITIVE_INFINITY || Buffer.byteLength(json) <= maxSize) return json;
  const annotations = {
    ...(fields.annotations as object | undefined),
    "audit.k8s.io/truncated": "true",
  };
  const short = `${stringifyJson({ ...fields, annotations })}\n`;
  return Buffer.byteLength(short) <= maxSize ? short : undefined;
}
