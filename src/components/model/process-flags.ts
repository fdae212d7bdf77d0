// The flags for logs and metrics that all Kubernetes components share. They apply to a whole
// process, so a component that shares its process with others ignores them.
import { isObject } from "../../api/equal.ts";
import { bool, choice, list, type Option, optionalText } from "../../api/options/option.ts";
import type { Settings } from "../../api/options/settings.ts";
import {
  jsonLogLine,
  type LogEntry,
  logger,
  setLogFormat,
  setLogWriter,
  setVerbosityByPattern,
} from "../../platform/log.ts";
import { writeLogLine } from "../../platform/log-output.ts";
import { readTextFile } from "../../platform/text-file.ts";
import { forFlags, ignoredBoolean, ignoredFlag, type UnusedFlags } from "./unused-flags.ts";

/** Comma-separated label values, by "metric,label". */
type AllowedLabels = Readonly<Record<string, string>>;

function checkLabelKeys(labels: AllowedLabels): AllowedLabels {
  for (const key of Object.keys(labels))
    if (!/^[\w:]+,\w+$/.test(key)) throw new Error(`${JSON.stringify(key)} must be METRIC,LABEL`);
  return labels;
}

const allowMetricLabels: Option<AllowedLabels> = {
  placeholder: "METRIC,LABEL=VALUES",
  fallback: {},
  help: 'comma-separated values that a label may have, with any other reported as "unexpected"; may be repeated',
  show: () => "",
  isUnsetIfEmpty: true,
  parse(text) {
    // Several pairs in one flag are CSV, so each is in double quotes.
    const pairs = text.startsWith('"') ? text.slice(1, -1).split('","') : [text];
    const entries = pairs.map((pair) => pair.split("="));
    if (entries.some((entry) => entry.length !== 2)) throw new Error("must be METRIC,LABEL=VALUES");
    return checkLabelKeys(Object.fromEntries(entries));
  },
  merge: (before, next) => ({ ...before, ...next }),
};

const vmodule: Option<readonly (readonly [RegExp, number])[]> = {
  placeholder: "PATTERN=N,…",
  fallback: [],
  help: "log verbosity by the name before the ] in a line, which may have the wildcards * and ?",
  show: () => "",
  isUnsetIfEmpty: true,
  parse: (text) =>
    text
      .split(",")
      .filter(Boolean)
      .map((pair) => {
        const [, glob, level] = /^([^=]+)=(\d+)$/.exec(pair) ?? [];
        if (!glob) throw new Error("must be PATTERN=N");
        const source = glob.replace(/\W/g, (c) =>
          c === "*" ? ".*" : c === "?" ? "." : RegExp.escape(c),
        );
        return [new RegExp(`^${source}$`), Number(level)] as const;
      }),
  merge: (before, next) => [...before, ...next],
};

export const processFlags = {
  vmodule,
  "logging-format": choice(["text", "json"], "text", "format of the log"),
  "log-text-split-stream": bool(false, "in the text format, write all but errors to stdout"),
  "log-json-split-stream": bool(false, "in the JSON format, write all but errors to stdout"),
  "disabled-metrics": list("NAMES", [], "metrics to leave out of /metrics"),
  "allow-metric-labels": allowMetricLabels,
  "allow-metric-labels-manifest": optionalText(
    "FILE",
    'YAML file with "METRIC,LABEL: VALUES" lines, used if --allow-metric-labels is not set',
  ),
};

const SHARED_LOG = "the cluster's components share one log, in klog's text format";

/** What a component in a cluster of `up` or kind says about these flags. */
export const ignoredProcessFlags: UnusedFlags = {
  vmodule: ignoredFlag("use -v of 'kubun up'"),
  "logging-format": ignoredFlag(SHARED_LOG, "text"),
  ...forFlags("log-text-split-stream log-json-split-stream", ignoredBoolean(SHARED_LOG, "false")),
  ...forFlags(
    "disabled-metrics allow-metric-labels allow-metric-labels-manifest",
    ignoredFlag(
      "in a cluster's shared process, all metrics are served; filter them in the scraper",
    ),
  ),
};

/** The fields of a component's configuration file for these flags and for -v. */
export const loggingFields: Readonly<Record<string, string>> = {
  "logging.flushFrequency": "log-flush-frequency",
  "logging.verbosity": "v",
  "logging.vmodule": "vmodule",
  "logging.options.text.splitStream": "log-text-split-stream",
  "logging.options.json.splitStream": "log-json-split-stream",
};

type Values = Settings<typeof processFlags>;

/** As upstream, a warning is an entry of level 0, and only an error has no level. */
function jsonLine({ severity, name, level, message, fields }: LogEntry): string {
  const header = { ts: Date.now(), caller: name, msg: message };
  return jsonLogLine(severity === "E" ? header : { ...header, v: level }, fields);
}

export function applyLogFlags(values: Values): void {
  setVerbosityByPattern(values.vmodule);
  const format = values["logging-format"];
  if (format === "json") setLogFormat(jsonLine);
  if (values[`log-${format}-split-stream`])
    setLogWriter((line, severity) =>
      severity === "E" ? writeLogLine(line) : void process.stdout.write(line),
    );
}

async function allowedLabelsOf(values: Values): Promise<AllowedLabels> {
  const { "allow-metric-labels": fromFlag, "allow-metric-labels-manifest": file } = values;
  if (!file || Object.keys(fromFlag).length > 0) return fromFlag;
  const { parseDocument } = await import("../../api/config/documents.ts");
  try {
    const document = parseDocument(readTextFile(file), {}) ?? {};
    if (!isObject(document)) throw new Error("must be a map");
    const entries = Object.entries(document).map(([key, value]) => [key, String(value)]);
    return checkLabelKeys(Object.fromEntries(entries));
  } catch (error) {
    // As upstream, the component starts anyway.
    logger("kubun").error("Failed to read --allow-metric-labels-manifest", error, { file });
    return {};
  }
}

export async function applyMetricFlags(values: Values): Promise<void> {
  const allowedValues = new Map<string, Map<string, Set<string>>>();
  for (const [key, allowed] of Object.entries(await allowedLabelsOf(values))) {
    const [metric, label] = key.split(",") as [string, string];
    allowedValues
      .getOrInsertComputed(metric, () => new Map())
      .set(label, new Set(allowed.split(",")));
  }
  const disabled = new Set(values["disabled-metrics"]);
  if (disabled.size === 0 && allowedValues.size === 0) return;
  const { setMetricFilter } = await import("../../rpc/prometheus/scrape.ts");
  setMetricFilter({ disabled, allowedValues });
}
