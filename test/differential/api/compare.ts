// How two servers' responses to the same request differ, apart from what each chooses for itself.
import type { RawResponse } from "../../../src/apiserver/testing/raw-requests.ts";
import type { Json, JsonObject } from "./edits.ts";
import { parseExact, stringifyExact } from "./exact-json.ts";

export interface Difference {
  /**
   * "wording" is the text of an error that both have, and "form" what a parser hides, such as the
   * order of keys.
   */
  aspect: "error" | "wording" | "warning" | "object" | "form";
  /** Without indexes: "spec.ports[].name". Empty for an error without causes. */
  field: string;
  /**
   * For an error, the status code and the field's cause, or else the whole message in parentheses.
   * Otherwise the warning, the value as JSON, or "absent".
   */
  ours: string;
  upstream: string;
}

const UID = /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g;
const CLUSTER_IP = /\b10\.96\.\d+\.\d+/g;
const NODE_PORT = /\b3[0-2]\d{3}\b/g;
const AGE = /^(\d+m)?\d+m?s$/g;
/** Milliseconds by which the servers' times for one request can differ on a busy machine. */
const MAX_SKEW = 120_000;

/** The path of an object in a list or table. */
const LISTED = /^(items\[\]|rows\[\]\.object)\./;

type Equivalence = (ours: string, upstream: string) => boolean;

function apartFrom(...patterns: RegExp[]): Equivalence {
  const masked = (text: string): string =>
    patterns.reduce((rest, pattern) => rest.replace(pattern, "*"), text);
  return (ours, upstream) => masked(ours) === masked(upstream);
}

/** Fields whose values each server chooses for itself. */
const chosen: readonly [field: RegExp, isEquivalent: Equivalence][] = [
  [
    /^(metadata|details)\.uid$|[lL]abels\.(batch\.kubernetes\.io\/)?controller-uid$/,
    apartFrom(UID),
  ],
  [/^metadata\.resourceVersion$/, apartFrom(/^\d+$/)],
  [
    /^metadata\.(creationTimestamp|deletionTimestamp|managedFields\[\]\.time)$|^status\..*last\w+Time$|\.timeAdded$/,
    (ours, upstream) => Math.abs(Date.parse(ours) - Date.parse(upstream)) < MAX_SKEW,
  ],
  [/^spec\.clusterIP(s\[\])?$/, apartFrom(CLUSTER_IP)],
  [/^spec\.(ports\[\]\.nodePort|healthCheckNodePort)$/, apartFrom(NODE_PORT)],
  [
    /^rows\[\]\.cells\[\]$/,
    apartFrom(UID, CLUSTER_IP, NODE_PORT, AGE, /^(?!2020-)\d{4}-\d\d-\d\dT[\d:]+Z$/),
  ],
];

/** Sorts `managedFields`, whose order depends on the second in which each manager wrote. */
function normalizeManagers(object: JsonObject, ignoresStatus: boolean): void {
  const metadata = object.metadata as JsonObject | undefined;
  if (!metadata?.managedFields) return;
  const keyOf = ({ manager, operation, subresource, apiVersion }: JsonObject): string =>
    `${manager} ${operation} ${subresource} ${apiVersion}`;
  const managers = (metadata.managedFields as JsonObject[])
    .filter(({ subresource }) => !(ignoresStatus && subresource === "status"))
    .sort((a, b) => keyOf(a).localeCompare(keyOf(b)));
  if (ignoresStatus && managers.length === 0) delete metadata.managedFields;
  else metadata.managedFields = managers;
}

/** An object, and those within it if it is a watch event, a list or a table. */
function objectsIn(body: JsonObject): JsonObject[] {
  const inner = [body.object, body.items, body.rows].flat() as (JsonObject | null | undefined)[];
  return [body, ...inner.flatMap((each) => (each ? objectsIn(each) : []))];
}

/** @param ignoresStatus leaves out the status and its managers */
function normalized(text: string, ignoresStatus = false): JsonObject {
  const body = parseExact<JsonObject>(text);
  for (const object of objectsIn(body)) normalizeManagers(object, ignoresStatus);
  if (ignoresStatus && body.kind !== "Status") delete body.status;
  for (const column of (body.columnDefinitions ?? []) as JsonObject[]) delete column.description;
  return body;
}

const withoutVersion = (line: string): string =>
  line.replace(/"resourceVersion":"\d+"|"type":"ADDED"|"type":"MODIFIED"/g, "");

/** Leaves out writes that only one of the servers may have made. */
function isIncidental(line: string, before: string): boolean {
  const [{ type, object }, previous] = [normalized(line), normalized(before)];
  if (type !== "MODIFIED" || !between(object, previous.object).next().done) return false;
  const kind = (object as JsonObject).kind as string;
  // Upstream stores a new PVC or Job without some defaults, so the first update is a write even if
  // it changes nothing.
  const storesDefaults =
    previous.type === "ADDED" && ["PersistentVolumeClaim", "Job"].includes(kind);
  // Protobuf has a form for empty bytes, which JSON omits.
  const storesEmptyBytes = /^(CertificateSigningRequest|\w+WebhookConfiguration)$/.test(kind);
  // Whether a write changes only times depends on the second in which each server got the request.
  return storesDefaults || storesEmptyBytes || withoutVersion(line) !== withoutVersion(before);
}

/** The events of a watch. */
export function eventsOf(text: string): JsonObject[] {
  const lines = text.split("\n").filter(Boolean);
  return lines
    .filter((line, i) => i === 0 || !isIncidental(line, lines[i - 1]!))
    .map((line) => normalized(line));
}

export function* eventDifferences(
  ours: readonly JsonObject[],
  upstream: readonly JsonObject[],
): Generator<Difference> {
  const [a, b] = [ours, upstream].map((events) =>
    events.map(({ type, object }) => (type === "ERROR" ? stringifyExact(object) : type)).join(),
  );
  if (a !== b) return yield* between(a, b, "events");
  for (const [i, { object }] of ours.entries()) yield* between(object, upstream[i]!.object);
}

function* between(
  ours: Json | undefined,
  upstream: Json | undefined,
  field = "",
): Generator<Difference> {
  if (Bun.deepEquals(ours, upstream)) return;
  const whole = (): Difference => ({
    aspect: "object",
    field,
    ours: stringifyExact(ours) ?? "absent",
    upstream: stringifyExact(upstream) ?? "absent",
  });
  if (typeof ours !== typeof upstream) return yield whole();
  if (
    typeof ours !== "object" &&
    chosen.some(
      ([path, isEquivalent]) =>
        path.test(field.replace(LISTED, "")) && isEquivalent(`${ours}`, `${upstream}`),
    )
  )
    return;
  if (
    typeof ours !== "object" ||
    !ours ||
    !upstream ||
    Array.isArray(ours) !== Array.isArray(upstream)
  )
    return yield whole();
  // Upstream discards all entries where kubun records an element by its index, so they cannot be
  // paired.
  if (field.endsWith(".managedFields") && /"i:\d+"/.test(stringifyExact(ours)))
    return yield whole();
  if (Array.isArray(ours) && ours.length !== (upstream as Json[]).length) return yield whole();
  // Differences in managedFields often follow from those in the fields.
  const keys = [...new Set([...Object.keys(ours), ...Object.keys(upstream)])].sort(
    (a, b) => +(a === "metadata") - +(b === "metadata"),
  );
  for (const key of keys)
    yield* between(
      (ours as JsonObject)[key],
      (upstream as JsonObject)[key],
      Array.isArray(ours) ? `${field}[]` : field ? `${field}.${key}` : key,
    );
}

/** Of two equal values. */
function* orderDifferences(
  ours: Json | undefined,
  upstream: Json | undefined,
  field = "",
): Generator<Difference> {
  if (typeof ours !== "object" || !ours || field.endsWith(".fieldsV1")) return;
  const [a, b] = [Object.keys(ours), Object.keys(upstream as object)];
  if (a.join() !== b.join())
    yield { aspect: "form", field: field.slice(1), ours: a.join(), upstream: b.join() };
  for (const key of a)
    yield* orderDifferences(
      (ours as JsonObject)[key],
      (upstream as JsonObject)[key],
      Array.isArray(ours) ? `${field}[]` : `${field}.${key}`,
    );
}

const withoutIndexes = (text = ""): string => text.replace(/\[[^\]]*\]/g, "[]");
const warningsOf = ({ warnings }: RawResponse): Set<string> =>
  new Set(warnings.match(/(?<=299 - ")(\\.|[^"\\])*/g));

/**
 * A response's causes by field and reason, which is what programs go by, and its outcome for each.
 */
function errorsOf(code: number, { details, message }: JsonObject) {
  const all = ((details as JsonObject | undefined)?.causes ?? []) as Record<string, string>[];
  // See the accepted differences.
  const list = all.filter(
    (cause) => !cause.message?.startsWith("Forbidden: contributed to estimated rule cost"),
  );
  const causes = new Map(list.map((cause) => [`${cause.field}: ${cause.reason}`, cause]));
  const outcome = (key = ""): string =>
    code < 400 ? `${code}` : `${code} ${causes.get(key)?.message ?? `(${message})`}`;
  const texts = (key: string): Set<string> =>
    new Set(
      list
        .filter((cause) => `${cause.field}: ${cause.reason}` === key)
        .map((cause) => wordingOf(cause.message)),
    );
  return { causes, outcome, texts };
}

const quoted = /"(\\.|[^"\\])*"/.source;
const jsonValue = `(${quoted}|[[{](${quoted}|[^"\\s])*|-?\\d[\\d.e+]*|true|false|null)`;
const shownValue = new RegExp(
  `(?<=^(Invalid|Unsupported) value): ${jsonValue}(?=: )|(?<=^(Duplicate value|Not found)): ${jsonValue}(?=: |$)`,
);

/**
 * Where 1.33 prints a value in Go's syntax: `[]string{"a"}`, `core.Taint{…}`, `0x1` or a name
 * without quotes.
 */
const goValue =
  /^(Invalid value|Unsupported value|Duplicate value|Not found): (?=\[\]\*?\w|map\[|\(\*|&?\w+\.\w+[{(]|0x|<nil>|\d{4}-\d\d-| ?[^\s:"]* ?(: |$))/;

/** Replaces such a value with null. It ends at the first ": " outside quotes and brackets. */
function withoutGoValue(message: string): string {
  const start = goValue.exec(message)?.[0].length;
  if (!start) return message;
  let depth = 0;
  for (const { 0: token, index } of message
    .slice(start)
    .matchAll(new RegExp(`${quoted}|[[{(]|[\\]})]|: `, "g"))) {
    if (token === ": " && depth === 0)
      return `${message.slice(0, start)}null${message.slice(start + index)}`;
    depth += Number("[{(".includes(token)) - Number("]})".includes(token));
  }
  return `${message.slice(0, start)}null`;
}

/** The first line of a cause without its value, which upstream prints as one of its Go types. */
const wordingOf = (message = ""): string =>
  withoutGoValue(message.split("\n")[0]!)
    .replace(shownValue, "")
    .replace(/^Invalid value: (\{"match.*\}|null)$/, "Invalid value")
    .replace(/selfType\d+/g, "selfType")
    .replace(UID, "UID");

/** The messages of other codes quote Go's values and types. */
const comparedMessages: readonly number[] = [403, 404, 405, 409];

/** The differences, the most important first. */
export function* differencesOf(
  ours: RawResponse,
  upstream: RawResponse,
  ignoresStatus = false,
): Iterable<Difference> {
  const [a, b] = [normalized(ours.text, ignoresStatus), normalized(upstream.text, ignoresStatus)];
  const [errorsA, errorsB] = [errorsOf(ours.code, a), errorsOf(upstream.code, b)];
  const error = (key = ""): Difference => ({
    aspect: "error",
    field: withoutIndexes((errorsA.causes.get(key) ?? errorsB.causes.get(key))?.field),
    ours: errorsA.outcome(key),
    upstream: errorsB.outcome(key),
  });
  const causes = new Set(errorsB.causes.keys()).symmetricDifference(errorsA.causes);
  for (const key of causes) yield error(key);
  const isReworded =
    comparedMessages.includes(ours.code) &&
    errorsA.causes.size === 0 &&
    !apartFrom(UID, /in record \(\d+\)/)(`${a.message}`, `${b.message}`);
  if (
    causes.size === 0 &&
    (ours.code !== upstream.code || isReworded || (ours.code >= 400 && a.reason !== b.reason))
  )
    yield error();
  if (ours.code !== upstream.code) return;
  for (const [key, { field }] of causes.size === 0 ? errorsA.causes : []) {
    const [textsA, textsB] = [errorsA.texts(key), errorsB.texts(key)];
    const [onlyA, onlyB] = [
      [...textsA.difference(textsB)].sort(),
      [...textsB.difference(textsA)].sort(),
    ];
    for (let i = 0; i < Math.max(onlyA.length, onlyB.length); i++)
      yield {
        aspect: "wording",
        field: withoutIndexes(field),
        ours: onlyA[i] ?? "absent",
        upstream: onlyB[i] ?? "absent",
      };
  }
  const [warningsA, warningsB] = [warningsOf(ours), warningsOf(upstream)];
  for (const text of warningsB.symmetricDifference(warningsA)) {
    const outcome = (warnings: Set<string>): string => (warnings.has(text) ? text : "absent");
    yield {
      aspect: "warning",
      field: withoutIndexes(text.split(": ")[0]),
      ours: outcome(warningsA),
      upstream: outcome(warningsB),
    };
  }
  if (ours.code >= 400) return;
  const values = [...between(a, b)];
  yield* values.length > 0 || a.kind === "Table" ? values : orderDifferences(a, b);
  const [escapesA, escapesB] = [ours, upstream].map(({ text }) =>
    /[<>&]/.test(text) ? "unescaped" : "escaped",
  );
  if (escapesA !== escapesB)
    yield { aspect: "form", field: "", ours: escapesA!, upstream: escapesB! };
}
