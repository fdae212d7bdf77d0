import { createHash } from "node:crypto";
import {
  exponentialBuckets,
  type Histogram,
  MetricSet,
  type ScalarMetric,
} from "../../platform/metrics.ts";

const PREFIX = "apiserver_envelope_encryption";

export const keyIdHash = (keyId: string): string =>
  `sha256:${createHash("sha256").update(keyId).digest("hex")}`;

export class EncryptionMetrics extends MetricSet {
  readonly latency: Histogram = this.histogram(
    `${PREFIX}_kms_operations_latency_seconds`,
    "Duration of calls to KMS plugins, by gRPC status code.",
    exponentialBuckets(0.0001, 2, 20),
  );
  readonly keyIdHashTotal: ScalarMetric = this.counter(
    `${PREFIX}_key_id_hash_total`,
    "Number of values encrypted or decrypted under a key ID.",
  );
  readonly keyLastUsedTime: ScalarMetric = this.gauge(
    `${PREFIX}_key_id_hash_last_timestamp_seconds`,
    "Time at which a key ID was last used.",
  );
  readonly keyLastStatusTime: ScalarMetric = this.gauge(
    `${PREFIX}_key_id_hash_status_last_timestamp_seconds`,
    "Time at which a plugin's status last had a key ID.",
  );
  readonly cacheSize: ScalarMetric = this.gauge(
    `${PREFIX}_dek_source_cache_size`,
    "Number of decrypted DEK sources in memory.",
  );
}
