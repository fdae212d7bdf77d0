// Parsers for Prometheus' text (version 0.0.4) and protobuf exposition formats. The text parser is
// as strict as Prometheus.
import { sizeDelimitedDecodeStream } from "@bufbuild/protobuf/wire";
import { type MetricFamily, MetricFamilySchema } from "../rpc/gen/prometheus/metrics_pb.ts";

export interface Family {
  type: string;
  help: string;
  /** The values by sample name and label text. */
  samples: Map<string, number>;
}

const NAME = /^[a-zA-Z_:][a-zA-Z0-9_:]*$/;
const SAMPLE =
  /^([a-zA-Z_:][a-zA-Z0-9_:]*)(\{(?:[a-zA-Z_][a-zA-Z0-9_]*="(?:[^"\\\n]|\\["\\n])*"(?:,|(?=\})))*\})? (\S+)(?: \d+)?$/;
const VALUE = /^([+-]?(\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?|[+-]?Inf|NaN)$/;
const types = new Set(["counter", "gauge", "histogram", "summary", "untyped"]);
/** The sample name suffixes of each type. */
const suffixes: Record<string, readonly string[]> = {
  histogram: ["_bucket", "_sum", "_count"],
  summary: ["", "_sum", "_count"],
};

/** The families by name. Throws an Error that says which line is wrong. */
export function parseMetrics(text: string): Map<string, Family> {
  if (!text.endsWith("\n")) throw new Error("the last line does not end");
  const families = new Map<string, Family>();
  let current: { name: string; family: Family } | undefined;
  for (const [i, line] of text.slice(0, -1).split("\n").entries()) {
    const syntaxError = (reason: string) => new Error(`line ${i + 1}: ${reason}: ${line}`);
    const [, comment, name = "", rest = ""] = /^# (HELP|TYPE) (\S+) (.*)$/.exec(line) ?? [];
    if (comment) {
      if (!NAME.test(name)) throw syntaxError("not a name");
      if (current?.name !== name) {
        if (families.has(name)) throw syntaxError("a family in two places");
        current = { name, family: { type: "", help: "", samples: new Map() } };
        families.set(name, current.family);
      }
      if (comment === "HELP") current.family.help = rest;
      else if (!types.has(rest)) throw syntaxError("not a type");
      else current.family.type = rest;
      continue;
    }
    const [, sample, labels = "", value] = SAMPLE.exec(line) ?? [];
    if (!sample || !value || !VALUE.test(value)) throw syntaxError("not a sample");
    const { name: family = "", family: { type, samples } = { type: "", samples: new Map() } } =
      current ?? {};
    if (!(suffixes[type] ?? [""]).some((s) => sample === family + s))
      throw syntaxError(`a sample of another family than ${family}`);
    if (samples.has(sample + labels)) throw syntaxError("a sample twice");
    if (type === "counter" && Number(value) < 0) throw syntaxError("a counter below 0");
    samples.set(sample + labels, Number(value));
  }
  for (const [name, { type, help }] of families)
    if (!type || !help) throw new Error(`${name} has no type or no help`);
  return families;
}

/** The Accept header of a scraper that wants native histograms. */
export const PROTOBUF_ACCEPT =
  "application/vnd.google.protobuf;proto=io.prometheus.client.MetricFamily;encoding=delimited;q=0.6,application/openmetrics-text;version=1.0.0;q=0.5,text/plain;version=0.0.4;q=0.2,*/*;q=0.1";

/** The families of a scrape in protobuf, by name. */
export async function decodeFamilies(body: Uint8Array): Promise<Map<string, MetricFamily>> {
  async function* chunks(): AsyncIterable<Uint8Array> {
    yield body;
  }
  const families = await Array.fromAsync(sizeDelimitedDecodeStream(MetricFamilySchema, chunks()));
  return new Map(families.map((family) => [family.name, family]));
}
