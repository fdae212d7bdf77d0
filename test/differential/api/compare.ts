// How two servers' responses to the same request differ, apart from what each chooses for itself.
import type { RawResponse } from "../../../src/apiserver/testing/raw-requests.ts";
import type { Json, JsonObject } from "./edits.ts";

export interface Difference {
  /** The same for all cases of one cause: "object .spec.replicas", "cause spec.ports[].name: FieldValueRequired". */
  name: string;
  ours: Json | undefined;
  upstream: Json | undefined;
}

/** UIDs, the current time, and allocated addresses and ports. */
const chosen: readonly [pattern: RegExp, placeholder: string][] = [
  [/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g, "UID"],
  [/"(?!2020-)\d{4}-\d\d-\d\dT[\d:.]+Z"/g, '"NOW"'],
  [/"resourceVersion":"\d+"/g, '"resourceVersion":"N"'],
  [/\b10\.96\.\d+\.\d+/g, "CLUSTER-IP"],
  [/\b3[0-2]\d{3}\b/g, "30000"],
  [/"(\d+m)?\d+m?s"/g, '"AGE"'],
];

/** @param ignoresStatus leaves out the status and its managers */
function normalized(text: string, ignoresStatus = false): JsonObject {
  const body = JSON.parse(chosen.reduce((all, [pattern, placeholder]) => all.replace(pattern, placeholder), text)) as JsonObject;
  const metadata = ((body.object as JsonObject | undefined) ?? body).metadata as JsonObject | undefined;
  const keyOf = ({ manager, operation, subresource }: JsonObject): string => `${manager} ${operation} ${subresource}`;
  if (metadata?.managedFields)
    metadata.managedFields = (metadata.managedFields as JsonObject[])
      .filter(({ subresource }) => !(ignoresStatus && subresource === "status"))
      // Their order depends on the second in which each wrote.
      .sort((a, b) => keyOf(a).localeCompare(keyOf(b)));
  for (const entry of (metadata?.managedFields ?? []) as JsonObject[]) if (entry.subresource === "scale") delete entry.time;
  if (ignoresStatus && body.kind !== "Status") delete body.status;
  for (const column of (body.columnDefinitions ?? []) as JsonObject[]) delete column.description;
  return body;
}

const withoutVersion = (line = ""): string => line.replace(/"resourceVersion":"\d+"|"type":"ADDED"|"type":"MODIFIED"/g, "");

/** Whether such a write happens depends on the second in which each server got the request. */
const changesOnlyTimes = (line: string, previous: string | undefined): boolean =>
  previous !== undefined &&
  withoutVersion(line) !== withoutVersion(previous) &&
  Bun.deepEquals(normalized(line), { ...normalized(previous), type: "MODIFIED" });

/** The events of a watch. */
export function eventsOf(text: string): JsonObject[] {
  const events = text.split("\n").flatMap((line, i, lines) => (line && !changesOnlyTimes(line, lines[i - 1]) ? [normalized(line)] : []));
  // Upstream stores a new PVC or Job without some defaults, so the first update is a write even if it changes nothing.
  const storesDefaults = (event: JsonObject, i: number): boolean =>
    event.type === "MODIFIED" &&
    ["PersistentVolumeClaim", "Job"].includes((event.object as JsonObject).kind as string) &&
    Bun.deepEquals({ ...event, type: "ADDED" }, events[i - 1]);
  return events.filter((event, i) => !storesDefaults(event, i));
}

export function* between(ours: Json | undefined, upstream: Json | undefined, name: string): Generator<Difference> {
  if (Bun.deepEquals(ours, upstream)) return;
  if (typeof ours !== "object" || typeof upstream !== "object" || !ours || !upstream || Array.isArray(ours) !== Array.isArray(upstream))
    return yield { name, ours, upstream };
  // Upstream discards all entries where kubun records an element by its index, so they cannot be paired.
  if (name.endsWith(".managedFields") && /"i:\d+"/.test(JSON.stringify(ours))) return yield { name, ours, upstream };
  if (Array.isArray(ours) && ours.length !== (upstream as Json[]).length) return yield { name, ours, upstream };
  // Differences in managedFields often follow from those in the fields.
  const keys = [...new Set([...Object.keys(ours), ...Object.keys(upstream)])].sort((a, b) => +(a === "metadata") - +(b === "metadata"));
  for (const key of keys)
    yield* between((ours as JsonObject)[key], (upstream as JsonObject)[key], Array.isArray(ours) ? `${name}[]` : `${name}.${key}`);
}

/** A Status' causes by field and reason, which is what programs go by. */
function causesOf(status: JsonObject): Set<string> {
  const causes = ((status.details as JsonObject | undefined)?.causes ?? []) as JsonObject[];
  return new Set(causes.map(({ field, reason }) => `${field}: ${reason}`));
}

const withoutIndexes = (text = ""): string => text.replace(/\[[^\]]*\]/g, "[]");
const warningsOf = ({ warnings }: RawResponse): Set<string> => new Set(warnings.match(/(?<=299 - ")(\\.|[^"\\])*/g));

/** The differences, the most important first. */
export function* differencesOf(ours: RawResponse, upstream: RawResponse, ignoresStatus: boolean): Generator<Difference> {
  const [a, b] = [normalized(ours.text, ignoresStatus), normalized(upstream.text, ignoresStatus)];
  const [causesA, causesB] = [causesOf(a), causesOf(b)];
  const causes = [...causesB.symmetricDifference(causesA)];
  const [cause] = causes;
  const messages = { ours: a.message ?? ours.code, upstream: b.message ?? upstream.code };
  if (ours.code !== upstream.code) return yield { name: `status ${ours.code}/${upstream.code} ${withoutIndexes(cause)}`, ...messages };
  for (const one of causes)
    yield {
      name: `${ours.code === 422 && !causesA.isDisjointFrom(causesB) ? "additional " : ""}cause ${withoutIndexes(one)}`,
      ...messages,
    };
  const [warningsA, warningsB] = [warningsOf(ours), warningsOf(upstream)];
  for (const warning of warningsB.symmetricDifference(warningsA))
    yield {
      name: `warning ${withoutIndexes(warning.split(": ")[0])}${ours.code < 400 ? "" : " (rejected)"}`,
      ours: [...warningsA],
      upstream: [...warningsB],
    };
  if (ours.code < 400) yield* between(a, b, "object ");
  else if (a.reason !== b.reason) yield { name: `reason ${a.reason}/${b.reason}`, ...messages };
}
