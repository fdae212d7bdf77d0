// Parses the subset of the Prometheus text format that a kubelet's /metrics/resource uses.
import type { MetricsBatch, MetricsPoint } from "./history.ts";

const LINE = /^([a-z_]+)(?:\{(.*)\})? (\S+)(?: (-?\d+))?$/;
const LABELS = /([a-z_]+)="((?:[^"\\]|\\.)*)"/g;

const fields: Readonly<Record<string, "cpu" | "memory" | "start">> = {
  node_cpu_usage_seconds_total: "cpu",
  node_memory_working_set_bytes: "memory",
  container_cpu_usage_seconds_total: "cpu",
  container_memory_working_set_bytes: "memory",
  container_start_time_seconds: "start",
};

/** @param now the default timestamp, in milliseconds since the epoch */
export function parseResourceMetrics(text: string, now: number): MetricsBatch {
  const found = new Map<string, Partial<Record<keyof MetricsPoint, number>>>();
  for (const row of text.split("\n")) {
    const [, family = "", labelText = "", value = "", time] = LINE.exec(row) ?? [];
    const field = fields[family];
    if (!field) continue;
    const labels = Object.fromEntries(
      [...labelText.matchAll(LABELS)].map(([, name, text]) => [name, text]),
    );
    const key = family.startsWith("node_")
      ? ""
      : `${labels.namespace}/${labels.pod}/${labels.container}`;
    const point = found.getOrInsert(key, {});
    point[field] = field === "start" ? Number(value) * 1000 : Number(value);
    // The CPU sample's timestamp determines the rate. Memory may have been sampled later.
    if (field === "cpu") point.time = time === undefined ? now : Number(time);
  }
  return new Map(
    [...found].filter((entry): entry is [string, MetricsPoint] => isComplete(entry[1])),
  );
}

const isComplete = ({ time, cpu, memory }: Partial<MetricsPoint>): boolean =>
  [time, cpu, memory].every((value) => value !== undefined && Number.isFinite(value));
