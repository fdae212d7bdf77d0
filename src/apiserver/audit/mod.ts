// The audit log: who asked for what, and what came of it, as far as a policy
// wants it kept.
import { internalError } from "../../api/status.ts";
import { logger } from "../../platform/log.ts";
import { labelText, MetricSet } from "../../platform/metrics.ts";
import { waitAtMost } from "../../platform/wait.ts";
import { LogFile, type LogFileOptions } from "./file.ts";
import { legacyLine } from "./legacy.ts";
import { keptOf, type Policy } from "./policy.ts";
import { AuditRecord, type Event, type Received } from "./record.ts";
import { AuditWebhook, type AuditWebhookOptions } from "./webhook.ts";

export { parsePolicy } from "./policy.ts";
export type { AuditRecord, Received } from "./record.ts";

const log = logger("kube-apiserver");
/** Milliseconds that the last events may take when the server ends. */
const PATIENCE = 5000;
const logLabels = labelText({ plugin: "log" });
const webhookLabels = labelText({ plugin: "webhook" });

export interface AuditOptions extends LogFileOptions {
  readonly policy: Policy;
  /** A file, "-" for the standard output, or nothing where only the webhook is told. */
  readonly path: string;
  readonly webhook?: AuditWebhookOptions | undefined;
  /** Bytes of an event from where on its bodies are left out, in the log and for the webhook; none by default. */
  readonly largest?: { readonly log?: number | undefined; readonly webhook?: number | undefined };
  readonly format: "json" | "legacy";
  /** Requests that can't be told of are refused. */
  readonly strict: boolean;
}

export class Audit {
  readonly #options: AuditOptions;
  readonly #file: LogFile | undefined;
  readonly #webhook: AuditWebhook | undefined;
  /** Whether the webhook has taken that a request has come. */
  readonly #deliveries = new WeakMap<AuditRecord, Promise<boolean>>();
  readonly #metrics = new MetricSet();
  readonly #events = this.#metrics.counter(
    "apiserver_audit_event_total",
    "Number of audit events generated and sent to the audit backend.",
  );
  readonly #levels = this.#metrics.counter("apiserver_audit_level_total", "Number of requests by audit policy level.");
  readonly #errors = this.#metrics.counter(
    "apiserver_audit_error_total",
    "Number of audit events that failed to be delivered, by backend.",
  );
  readonly #rejected = this.#metrics.counter(
    "apiserver_audit_requests_rejected_total",
    "Number of requests rejected because of an error in the audit backend.",
  );

  /** Throws what the system says where the file can't be written. */
  constructor(options: AuditOptions) {
    this.#options = options;
    if (options.path && options.path !== "-") this.#file = new LogFile(options);
    if (options.webhook) this.#webhook = new AuditWebhook(options.webhook, (events) => this.#errors.inc(events, webhookLabels));
  }

  /** A request that is to be told of, which has been received; undefined for others. */
  begin(received: Received): AuditRecord | undefined {
    const kept = keptOf(this.#options.policy, received.attributes);
    this.#levels.inc(1, labelText({ level: kept.level }));
    if (kept.level === "None") return undefined;
    const record: AuditRecord = new AuditRecord(received, kept, (event) => this.#write(event, record));
    // Whoever is not known has no request worked on.
    if (received.isUnknown || record.reach("RequestReceived") || !this.#options.strict) return record;
    throw this.#refusal();
  }

  /** Where a request has to wait until the webhook has been told of it: rejects where that fails. */
  confirmed(record: AuditRecord): Promise<void> | undefined {
    return this.#deliveries.get(record)?.then((isTaken) => {
      if (!isTaken) throw this.#refusal();
    });
  }

  #refusal(): Error {
    this.#rejected.inc();
    return internalError("failed to store audit event");
  }

  metrics(): string {
    return this.#metrics.text();
  }

  #write(event: Event, record: AuditRecord): boolean {
    this.#events.inc();
    const { webhook: most } = this.#options.largest ?? {};
    const told = this.#webhook && shortened(event, most);
    if (told && this.#options.webhook?.strict && event.fields.stage === "RequestReceived")
      this.#deliveries.set(record, this.#webhook!.deliver(told.trimEnd()));
    else if (told) this.#webhook?.tell(told.trimEnd());
    else if (this.#webhook) this.#errors.inc(1, webhookLabels);
    return !this.#options.path || this.#writeLine(event);
  }

  #writeLine(event: Event): boolean {
    const json = shortened(event, this.#options.largest?.log);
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

  /** Resolves when the webhook has been told of all, or takes too long. */
  async close(): Promise<void> {
    this.#file?.close();
    if (this.#webhook) await waitAtMost(this.#webhook.flush(), PATIENCE);
  }
}

/** The event's line, without bodies where it would be too long with them; undefined where it is even so. */
function shortened({ json, fields }: Event, most = Number.POSITIVE_INFINITY): string | undefined {
  if (json.length <= most) return json;
  const annotations = { ...(fields.annotations as object | undefined), "audit.k8s.io/truncated": "true" };
  const short = `${JSON.stringify({ ...fields, annotations })}\n`;
  return short.length <= most ? short : undefined;
}
