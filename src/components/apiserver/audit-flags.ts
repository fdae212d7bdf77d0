// The API server's audit flags.

import type { FeatureGates } from "../../api/features/gates.ts";
import { bool, choice, duration, integer, optionalText } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import { UsageError } from "../../api/options/usage-error.ts";
import type { AuditOptions } from "../../apiserver/audit/mod.ts";
import { ReviewClient } from "../../apiserver/auth/webhooks/review-client.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { sleep } from "../../platform/time/timers.ts";
import { TokenBucket } from "../../platform/time/token-bucket.ts";
import { withUsageError } from "../model/flag-errors.ts";

const MAX_INT32 = 2 ** 31 - 1;
const DAY = 86_400_000;
const MEBIBYTE = 1024 * 1024;
/** The log file size that applies when the flag is 0. */
const DEFAULT_SIZE = 100;

const EVENT_VERSION = "audit.k8s.io/v1";
const DEFAULT_BATCH_RATE = 10;

export const auditFlags = {
  "audit-policy-file": optionalText(
    "FILE",
    "audit policy file (a Policy of audit.k8s.io/v1): which requests are audited, and at which level",
  ),
  "audit-log-path": optionalText("FILE", "audit log file; - for standard output"),
  "audit-log-format": choice(
    ["json", "legacy"],
    "json",
    "audit log format: json, or legacy for one line of text per event",
  ),
  "audit-log-maxsize": integer(
    "MB",
    0,
    "size in megabytes at which the audit log is rotated; 0 means 100",
    [0, MAX_INT32],
  ),
  "audit-log-maxage": integer("DAYS", 0, "days to keep rotated audit logs; 0 keeps them forever", [
    0,
    MAX_INT32,
  ]),
  "audit-log-maxbackup": integer("N", 0, "number of rotated audit logs to keep; 0 keeps all", [
    0,
    MAX_INT32,
  ]),
  "audit-log-compress": bool(false, "compress rotated audit logs with gzip"),
  "audit-log-mode": choice(
    ["batch", "blocking", "blocking-strict"],
    "blocking",
    "audit log mode; events are always written immediately, and blocking-strict also rejects requests that cannot be logged",
  ),
  "audit-log-truncate-enabled": bool(
    false,
    "drop request and response bodies from audit log events larger than --audit-log-truncate-max-event-size",
  ),
  "audit-log-truncate-max-event-size": integer(
    "BYTES",
    102_400,
    "maximum event size in bytes, with --audit-log-truncate-enabled",
    [1, MAX_INT32],
  ),
  "audit-webhook-config-file": optionalText(
    "KUBECONFIG",
    "kubeconfig file of the webhook that receives audit events",
  ),
  "audit-webhook-mode": choice(
    ["batch", "blocking", "blocking-strict"],
    "batch",
    "audit webhook mode: batch buffers events, blocking makes each request wait for its events, and blocking-strict also rejects it if sending fails",
  ),
  "audit-webhook-batch-buffer-size": integer(
    "N",
    10_000,
    "maximum number of audit events buffered for the webhook",
    [1, MAX_INT32],
  ),
  "audit-webhook-batch-max-size": integer(
    "N",
    400,
    "maximum number of audit events in one webhook batch",
    [1, MAX_INT32],
  ),
  "audit-webhook-batch-max-wait": duration(
    30_000,
    "maximum time to wait before sending an incomplete batch to the audit webhook",
  ),
  "audit-webhook-batch-throttle-enable": {
    ...bool(false, "limit the rate of batches to the audit webhook (default: if a rate is set)"),
    fallback: undefined as boolean | undefined,
  },
  "audit-webhook-batch-throttle-qps": {
    placeholder: "N",
    fallback: undefined as number | undefined,
    help: "batches per second to the audit webhook (default: 10)",
    parse(text: string): number | undefined {
      if (!(Number(text) >= 0)) throw new Error("must be a number of 0 or more");
      return Number(text);
    },
  },
  "audit-webhook-batch-throttle-burst": integer(
    "N",
    15,
    "batches that the audit webhook may get at once, if their rate is limited",
    [0, MAX_INT32],
  ),
  "audit-log-version": choice([EVENT_VERSION], EVENT_VERSION, "API version of logged events"),
  "audit-webhook-version": choice([EVENT_VERSION], EVENT_VERSION, "API version of sent events"),
  "audit-webhook-initial-backoff": duration(
    500,
    "time to wait before the first of four retries of a failed request to the audit webhook",
  ),
  "audit-webhook-truncate-enabled": bool(
    false,
    "drop request and response bodies from webhook events larger than --audit-webhook-truncate-max-event-size",
  ),
  "audit-webhook-truncate-max-event-size": integer(
    "BYTES",
    102_400,
    "maximum event size in bytes, with --audit-webhook-truncate-enabled",
    [1, MAX_INT32],
  ),
  "audit-webhook-truncate-max-batch-size": integer(
    "BYTES",
    10_485_760,
    "maximum size of an audit webhook batch in bytes, if truncation is enabled",
    [1, MAX_INT32],
  ),
};

/** Returns undefined if auditing is off. Throws a UsageError for an invalid policy. */
export async function auditOptions(
  o: Settings<typeof auditFlags>,
  warn: (text: string) => void,
  gates: FeatureGates,
): Promise<AuditOptions | undefined> {
  const { "audit-policy-file": file, "audit-log-path": path } = o;
  let policy: AuditOptions["policy"] | undefined;
  if (file) {
    const { parsePolicy } = await import("../../apiserver/audit/mod.ts");
    const subject = `--audit-policy-file=${file}`;
    policy = withUsageError(subject, () =>
      parsePolicy(readTextFile(file), (text) => warn(`${subject}: ${text}`), gates),
    );
  }
  const { "audit-webhook-config-file": webhook } = o;
  if (!path && !webhook) return undefined;
  if (!policy) {
    warn(
      `--${path ? "audit-log-path" : "audit-webhook-config-file"} has no effect without --audit-policy-file`,
    );
    return undefined;
  }
  return {
    policy,
    path: path ?? "",
    webhook: webhook ? await webhookOptions(o, webhook) : undefined,
    maxEventSize: {
      log: o["audit-log-truncate-enabled"] ? o["audit-log-truncate-max-event-size"] : undefined,
      webhook: o["audit-webhook-truncate-enabled"]
        ? o["audit-webhook-truncate-max-event-size"]
        : undefined,
    },
    format: o["audit-log-format"],
    maxSize: (o["audit-log-maxsize"] || DEFAULT_SIZE) * MEBIBYTE,
    maxAge: o["audit-log-maxage"] * DAY,
    maxBackups: o["audit-log-maxbackup"],
    compress: o["audit-log-compress"],
    strict: o["audit-log-mode"] === "blocking-strict",
  };
}

function throttled(
  client: ReviewClient,
  o: Settings<typeof auditFlags>,
): Pick<ReviewClient, "send"> {
  const qps = o["audit-webhook-batch-throttle-qps"];
  const isEnabled = o["audit-webhook-batch-throttle-enable"] ?? qps !== undefined;
  if (!isEnabled || qps === 0 || o["audit-webhook-mode"] !== "batch") return client;
  const bucket = new TokenBucket(
    qps ?? DEFAULT_BATCH_RATE,
    o["audit-webhook-batch-throttle-burst"],
  );
  return {
    async send(...args) {
      await sleep(bucket.reserve(performance.now()));
      return client.send(...args);
    },
  };
}

async function webhookOptions(
  o: Settings<typeof auditFlags>,
  path: string,
): Promise<AuditOptions["webhook"]> {
  const client = await ReviewClient.open(path, {
    retriesUnreachable: true,
    backoff: o["audit-webhook-initial-backoff"],
  }).catch((error: Error) => {
    throw new UsageError(`--audit-webhook-config-file: ${error.message}`);
  });
  return {
    client: throttled(client, o),
    bufferSize: o["audit-webhook-batch-buffer-size"],
    batchSize: o["audit-webhook-batch-max-size"],
    batchBytes: o["audit-webhook-truncate-enabled"]
      ? o["audit-webhook-truncate-max-batch-size"]
      : Number.POSITIVE_INFINITY,
    maxBatchWait: o["audit-webhook-batch-max-wait"],
    mode: o["audit-webhook-mode"],
  };
}
