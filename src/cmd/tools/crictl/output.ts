// crictl's output formats.
import { type DescMessage, type JsonObject, type MessageShape, toJson } from "@bufbuild/protobuf";
import { encodeYaml } from "../../../api/codec/yaml.ts";
import { compileGoTemplate } from "../../../api/template/run.ts";
import { formatColumns } from "../../../platform/text-table.ts";
import { bool, choice, type FlagValues, text } from "../../model/flags.ts";
import { printLine, withShort } from "../../model/stand-in.ts";

export const listFlags = {
  output: withShort("o", choice(["table", "json", "yaml"], "table", "the output format")),
  quiet: withShort("q", bool(false, "print only IDs")),
  "no-trunc": bool(false, "do not shorten IDs"),
};

export const statusFlags = {
  output: withShort("o", choice(["json", "yaml", "go-template"], "json", "the output format")),
  template: text("TEMPLATE", "", "the Go template of --output go-template"),
  quiet: withShort("q", bool(false, "leave out the runtime's own details")),
};

type ListFlags = FlagValues<typeof listFlags>;

export const jsonOf = <D extends DescMessage>(schema: D, message: MessageShape<D>): JsonObject =>
  toJson(schema, message, { alwaysEmitImplicit: true }) as JsonObject;

const printValue = (value: unknown, format: string): void =>
  printLine(format === "yaml" ? encodeYaml(value) : JSON.stringify(value, null, 2));

const MIN_COLUMN_WIDTH = 17;

export interface Listing {
  /** The runtime's response, for JSON and YAML. */
  json: JsonObject;
  ids: readonly string[];
  table: readonly string[][];
}

export function printListing({ json, ids, table }: Listing, { output, quiet }: ListFlags): void {
  if (output !== "table") printValue(json, output);
  else if (quiet) ids.forEach(printLine);
  else printLine(formatColumns(table, MIN_COLUMN_WIDTH));
}

export function formatId(id: string, flags: Pick<ListFlags, "no-trunc">): string {
  const isHash = /^(sha256:)?[0-9a-f]+$/.test(id);
  return flags["no-trunc"] || !isHash ? id : id.replace("sha256:", "").slice(0, 13);
}

/** Merges a status with the runtime's details, which are JSON in strings. */
export function withInfo(status: JsonObject, info: Record<string, string> = {}): JsonObject {
  const details = Object.entries(info).map(([key, value]) => [
    key,
    value.startsWith("{") ? JSON.parse(value) : value.replace(/^"+|"+$/g, ""),
  ]);
  return { ...Object.fromEntries(details), status };
}

const templateFunctions = { json: (value: unknown): string => JSON.stringify(value, null, 2) };

/** Prints one status as an object, and several as a list. */
export function printStatuses(
  statuses: readonly JsonObject[],
  { output, template }: Omit<FlagValues<typeof statusFlags>, "quiet">,
): void {
  const value = statuses.length === 1 ? statuses[0] : statuses;
  if (output === "go-template") printLine(compileGoTemplate(template, templateFunctions)(value));
  else printValue(value, output);
}

/** RFC 3339 with nanoseconds. Zero is Go's zero time. */
export function formatNanos(nanos: bigint): string {
  if (nanos === 0n) return "0001-01-01T00:00:00Z";
  const seconds = new Date(Number(nanos / 1_000_000n)).toISOString().slice(0, 19);
  const fraction = `.${String(nanos % 1_000_000_000n).padStart(9, "0")}`.replace(/\.?0*$/, "");
  return `${seconds}${fraction}Z`;
}

function formatElapsed(seconds: number): string {
  const minutes = Math.floor(seconds / 60);
  const hours = Math.round(seconds / 3600);
  if (seconds < 1) return "Less than a second";
  if (seconds < 2) return "1 second";
  if (seconds < 60) return `${Math.floor(seconds)} seconds`;
  if (minutes === 1) return "About a minute";
  if (minutes < 60) return `${minutes} minutes`;
  if (hours === 1) return "About an hour";
  if (hours < 48) return `${hours} hours`;
  const days = Math.floor(hours / 24);
  if (days < 14) return `${days} days`;
  if (days < 60) return `${Math.floor(days / 7)} weeks`;
  return days < 730 ? `${Math.floor(days / 30)} months` : `${Math.floor(days / 365)} years`;
}

/** @param createdAt nanoseconds since the epoch */
export const formatAge = (createdAt: bigint): string =>
  `${formatElapsed((Date.now() - Number(createdAt / 1_000_000n)) / 1000)} ago`;

const SIZE_UNITS: readonly string[] = ["B", "kB", "MB", "GB", "TB"];

export function formatSize(bytes: bigint, digits: number): string {
  const exponent = Math.min(Math.floor((String(bytes).length - 1) / 3), SIZE_UNITS.length - 1);
  const value = Number(bytes) / 1000 ** exponent;
  return `${Number(value.toPrecision(digits))}${SIZE_UNITS[exponent]}`;
}
