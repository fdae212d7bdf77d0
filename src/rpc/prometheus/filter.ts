// --disabled-metrics and --allow-metric-labels, applied to metrics in the text format.

export interface MetricFilter {
  /** The names of the families to leave out. */
  readonly disabled: ReadonlySet<string>;
  /** The allowed values, by family and label. Any other value becomes "unexpected". */
  readonly allowedValues: ReadonlyMap<string, ReadonlyMap<string, ReadonlySet<string>>>;
}

const FAMILY = /^# (?:HELP|TYPE) (\S+)/;
const SAMPLE = /^([^{]+\{.*\}) (\S+)/;
const LABEL = /(\w+)="((?:[^"\\]|\\.)*)"/g;

export function filterMetrics(text: string, { disabled, allowedValues }: MetricFilter): string {
  const lines: string[] = [];
  /** Series that differed only in unexpected values are added up, in the line of the first. */
  const merged = new Map<string, { line: number; sum: number }>();
  let family = "";
  for (const line of text.split("\n")) {
    family = FAMILY.exec(line)?.[1] ?? family;
    if (line === "" || disabled.has(family)) continue;
    const allowed = allowedValues.get(family);
    const sample = allowed && !line.startsWith("#") && SAMPLE.exec(line);
    if (!sample) {
      lines.push(line);
      continue;
    }
    const series = sample[1]!.replace(LABEL, (pair, label: string, value: string) =>
      allowed.get(label)?.has(value) === false ? `${label}="unexpected"` : pair,
    );
    const total = merged.get(series) ?? { line: lines.length, sum: 0 };
    total.sum += Number(sample[2]);
    merged.set(series, total);
    lines[total.line] = `${series} ${total.sum}`;
  }
  return `${lines.join("\n")}\n`;
}
