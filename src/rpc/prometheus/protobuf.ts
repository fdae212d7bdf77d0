// Converts metrics from Prometheus' text exposition format to its protobuf format, and adds native
// histogram buckets. Converting the text guarantees that both formats report the same samples.

import type { MessageInitShape } from "@bufbuild/protobuf";
import { sizeDelimitedEncode } from "@bufbuild/protobuf/wire";
import { Buffer } from "../../platform/buffer.ts";
import type { Histogram } from "../../platform/metrics.ts";
import {
  type BucketCounts,
  type NativeBuckets,
  ZERO_THRESHOLD,
} from "../../platform/native-buckets.ts";
import {
  type HistogramSchema,
  MetricFamilySchema,
  type MetricSchema,
  MetricType,
} from "../gen/prometheus/metrics_pb.ts";
import { create } from "../model/protobuf.ts";

type Metric = MessageInitShape<typeof MetricSchema>;

const HEAD = /^(\S+) (.*)\n# TYPE \S+ (\S+)$/m;
const SAMPLE = /^([^{ ]+)(?:\{(.*)\})? (\S+)(?: (\S+))?$/s;
const LABEL = /(\w+)="((?:[^"\\]|\\.)*)"/g;

interface Sample {
  name: string;
  /** The labels, in the format of `labelText`. */
  labels: string;
  value: number;
  timestamp: string | undefined;
}

function parseSample(line: string): Sample {
  const [, name = "", labels = "", value, timestamp] = SAMPLE.exec(line)!;
  return { name, labels, value: Number(value), timestamp };
}

const labelPairs = (labels: string): Metric["label"] =>
  Array.from(labels.matchAll(LABEL), ([, name, value]) => ({
    name,
    value: value!.replace(/\\(.)/g, (_, c) => (c === "n" ? "\n" : c)),
  }));

function spansOf(counts: BucketCounts = new Map()): {
  spans: { offset: number; length: number }[];
  deltas: bigint[];
} {
  const spans: { offset: number; length: number }[] = [];
  const deltas: bigint[] = [];
  let [next, previous] = [0, 0];
  for (const [index, count] of [...counts].sort(([a], [b]) => a - b)) {
    if (spans.length === 0 || index > next) spans.push({ offset: index - next, length: 0 });
    spans.at(-1)!.length++;
    deltas.push(BigInt(count - previous));
    [next, previous] = [index + 1, count];
  }
  return { spans, deltas };
}

interface Classic {
  sampleCount: bigint;
  sampleSum: number;
  bucket: { upperBound: number; cumulativeCount: bigint }[];
}

function withNative(
  classic: Classic,
  buckets: NativeBuckets | undefined,
): MessageInitShape<typeof HistogramSchema> {
  if (!buckets) return classic;
  const [positive, negative] = [spansOf(buckets.positive), spansOf(buckets.negative)];
  return {
    ...classic,
    schema: buckets.schema,
    zeroThreshold: ZERO_THRESHOLD,
    zeroCount: BigInt(buckets.zero),
    positiveSpan: positive.spans,
    positiveDelta: positive.deltas,
    negativeSpan: negative.spans,
    negativeDelta: negative.deltas,
  };
}

/**
 * The samples of each series are its buckets, whose last label is `le`, then its sum, then its
 * count.
 */
function histogramMetrics(samples: readonly Sample[], native: Histogram | undefined): Metric[] {
  const metrics: Metric[] = [];
  let bucket: Classic["bucket"] = [];
  let sampleSum = 0;
  for (const { name, labels, value } of samples) {
    if (name.endsWith("_bucket")) {
      const bound = labels.slice(labels.lastIndexOf('="') + 2, -1);
      if (bound !== "+Inf")
        bucket.push({ upperBound: Number(bound), cumulativeCount: BigInt(value) });
    } else if (name.endsWith("_sum")) sampleSum = value;
    else {
      const histogram = withNative(
        { sampleCount: BigInt(value), sampleSum, bucket },
        native?.series(labels).native,
      );
      metrics.push({ label: labelPairs(labels), histogram });
      bucket = [];
    }
  }
  return metrics;
}

const valueMetric = (type: string, { labels, value, timestamp }: Sample): Metric => ({
  label: labelPairs(labels),
  ...(type === "counter" ? { counter: { value } } : { gauge: { value } }),
  ...(timestamp === undefined ? {} : { timestampMs: BigInt(timestamp) }),
});

const types: Record<string, MetricType> = {
  counter: MetricType.COUNTER,
  gauge: MetricType.GAUGE,
  histogram: MetricType.HISTOGRAM,
};

/**
 * Length-delimited MetricFamily messages. A family without samples is left out.
 * @param text as platform/metrics.ts writes it
 * @param native the histograms in `text` that have native buckets
 */
export function toProtobuf(text: string, native: readonly Histogram[]): Uint8Array<ArrayBuffer> {
  const byName = new Map(native.map((histogram) => [histogram.name, histogram]));
  const messages = `\n${text}`.split("\n# HELP ").flatMap((block) => {
    const samples = block.split("\n").slice(2).filter(Boolean).map(parseSample);
    if (samples.length === 0) return [];
    const [, name = "", help, type = ""] = HEAD.exec(block)!;
    const metric =
      type === "histogram"
        ? histogramMetrics(samples, byName.get(name))
        : samples.map((sample) => valueMetric(type, sample));
    return [
      sizeDelimitedEncode(
        MetricFamilySchema,
        create(MetricFamilySchema, { name, help, type: types[type], metric }),
      ),
    ];
  });
  return Buffer.concat(messages);
}
