// Interns FieldsV1 values, which protobuf holds as JSON text. All pods of a Deployment have the
// same field sets, so each is parsed, serialized and stored once.

import { stringifyJson } from "../../platform/bigint-json.ts";
import { deepFreeze, isObject, setKey } from "../equal.ts";
import { PartMemo } from "../known-parts.ts";
import { parseJson } from "./exact.ts";
import { goJson } from "./go-json.ts";

const MAX_ENTRIES = 5000;
/** Length limits for one shared text and for all together, because clients control them. */
const MAX_SHARED_LENGTH = 32 * 1024;
const MAX_TOTAL_LENGTH = 16 * 1024 * 1024;
let totalLength = 0;

interface SerializedForms {
  /** The text that JSON.stringify gives. */
  json?: string;
  /** Go's encoding of a shared value, for protobuf. Computed on first use. */
  goJson?: string;
}

const internedByText = new Map<string, object>();
const texts = new WeakMap<object, SerializedForms>();

/** A base class whose instances are plain objects, to which a subclass adds its private fields. */
class Plain {
  constructor() {
    // biome-ignore lint/correctness/noConstructorReturn: the encoders require plain objects, not class instances
    return {};
  }
}

/**
 * A field set that is unique to one object. It caches its serialized forms in a private field,
 * because the `texts` WeakMap would otherwise have one entry per pod for every garbage collection
 * to visit.
 */
class UnsharedFields extends Plain {
  readonly #texts: SerializedForms;

  constructor(serialized: SerializedForms) {
    super();
    this.#texts = serialized;
  }

  static texts(value: object): SerializedForms | undefined {
    return #texts in value ? value.#texts : undefined;
  }
}

const textsOf = (value: unknown): SerializedForms | undefined =>
  typeof value === "object" && value !== null
    ? (texts.get(value) ?? UnsharedFields.texts(value))
    : undefined;

/**
 * A ring buffer. The JSON of an unshared field set is large, so it is cached only while its object
 * is being written.
 */
const recentTexts: SerializedForms[] = [];
const MAX_RECENT_TEXTS = 256;
let nextSlot = 0;

function cacheBriefly(serialized: SerializedForms): SerializedForms {
  const before = recentTexts[nextSlot];
  if (before) before.json = undefined;
  recentTexts[nextSlot] = serialized;
  nextSlot = (nextSlot + 1) % MAX_RECENT_TEXTS;
  return serialized;
}

/** Whether a JSON text is a FieldsV1 value or a subtree of one. */
const isFields = (text: string) => text.startsWith('{"f:') || text.startsWith('{".":{}');

/** The field set of a pod's status contains its IP addresses, so it cannot be shared. */
const isUnique = (text: string) => text.includes('"k:{\\"ip\\":');

/** Parses JSON text. FieldsV1 values are interned and frozen, so callers must not modify them. */
export function parseInternedJson(text: string): unknown {
  const cached = internedByText.get(text);
  if (cached && isFields(text)) return cached;
  const value = parseJson(text);
  return isFields(text) ? intern(text, value as object) : value;
}

const sortedParts = new PartMemo();

/**
 * Sorts a field set's keys recursively, as Go does. The order matters because clients compare the
 * encoded bytes. Copies only the parts that are out of order.
 */
function sorted<T>(value: T): T {
  // Any raw JSON can begin like a field set.
  if (!isObject(value) || sortedParts.get(value)) return value;
  let result: Record<string, unknown> = value;
  let last = "";
  let isSorted = true;
  for (const name in value) {
    if (name < last) isSorted = false;
    last = name;
    const child = sorted(value[name]);
    if (child === value[name]) continue;
    if (result === value) result = { ...value };
    setKey(result, name, child);
  }
  if (isSorted && result === value) sortedParts.set(value, undefined, true);
  return (isSorted ? result : Object.fromEntries(sortedEntries(result))) as T;
}

const sortedEntries = (value: object): [string, unknown][] =>
  Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1));

/** Every interned value has its keys sorted, so that no encoder has to sort them. */
function intern(text: string, value: object): object {
  if (text.length > MAX_SHARED_LENGTH) return value;
  if (isUnique(text)) return withSharedParts(value as Fields);
  // Clear the cache when it is full. Field sets that are still in use will be interned again.
  if (internedByText.size >= MAX_ENTRIES || totalLength > MAX_TOTAL_LENGTH) {
    internedByText.clear();
    totalLength = 0;
  }
  const ordered = sorted(value);
  const json = ordered === value ? text : stringifyJson(ordered);
  const shared = internedByText.get(json) ?? deepFreeze(ordered);
  totalLength += json === text ? text.length : 2 * text.length;
  internedByText.set(text, shared).set(json, shared);
  if (!texts.has(shared)) texts.set(shared, { json });
  return shared;
}

type Fields = { readonly [element: string]: Fields };

/** Builds a unique field set from shared subtrees. */
function withSharedParts(fields: Fields): Fields {
  const serialized = cacheBriefly({});
  const fieldSet = new UnsharedFields(serialized) as object as Record<string, Fields>;
  for (const name of Object.keys(fields).sort())
    setKey(fieldSet, name, internSubtree(fields[name]!));
  serialized.json = fieldsJson(deepFreeze(fieldSet));
  return fieldSet;
}

/** Unlike a whole field set, a subtree may be empty, or begin with an element of a list. */
function internSubtree(subtree: Fields): object {
  if (!isObject(subtree) || isInterned(subtree)) return subtree;
  const text = fieldsJson(subtree);
  return internedByText.get(text) ?? intern(text, subtree);
}

/** Serializes a value, with a cache for shared ones. */
export function cachedGoJson(value: unknown): string {
  const cached = textsOf(value);
  if (!cached) return goJson(value);
  if (cached.goJson !== undefined) return cached.goJson;
  if (UnsharedFields.texts(value as object)) {
    // Each pod would otherwise keep a text of its own.
    const members = Object.entries(value as object).map(
      ([name, child]) => `${goJson(name)}:${cachedGoJson(child)}`,
    );
    return `{${members.join()}}`;
  }
  cached.goJson = goJson(value);
  return cached.goJson;
}

/**
 * Above this number of keys, a field set has few cached subtrees, and JSON.stringify is faster than
 * joining the subtrees' texts.
 */
const MAX_JOINED_MEMBERS = 256;
/** Shorter texts are cheaper to build than to keep. */
const MIN_KEPT_LENGTH = 128;

const NEEDS_NO_ESCAPES = /^[\w.:/-]*$/;

const quoted = (name: string): string =>
  NEEDS_NO_ESCAPES.test(name) ? `"${name}"` : JSON.stringify(name);

function isLeaf(fields: object): boolean {
  for (const _ in fields) return false;
  return true;
}

/** The texts of the subtrees that an update has taken over from a frozen field set. */
const keptSubtreeTexts = new WeakMap<object, string>();

/** An update copies only the paths that it changes, so it serializes only those. */
function keptSubtreeJson(subtree: object): string {
  let text = keptSubtreeTexts.get(subtree);
  if (text === undefined) {
    text = fieldsJson(subtree);
    if (text.length >= MIN_KEPT_LENGTH && !isUnique(text)) keptSubtreeTexts.set(subtree, text);
  }
  return text;
}

/** Serializes a field set like JSON.stringify, but reuses the cached text of interned subtrees. */
export function fieldsJson(fields: object): string {
  const cached = textsOf(fields)?.json;
  if (cached !== undefined) return cached;
  let text = "";
  let members = 0;
  for (const name in fields) {
    if (++members > MAX_JOINED_MEMBERS) return stringifyJson(fields);
    const child = (fields as Fields)[name];
    let part: string | undefined;
    if (typeof child !== "object" || child === null) part = stringifyJson(child);
    else if (isLeaf(child)) part = "{}";
    else if (!Object.isFrozen(fields) && Object.isFrozen(child)) part = keptSubtreeJson(child);
    else part = fieldsJson(child);
    if (part !== undefined) text += `${text && ","}${quoted(name)}:${part}`;
  }
  return `{${text}}`;
}

/** Whether a value is interned, and therefore immutable. */
export const isInterned = (value: unknown): boolean => textsOf(value) !== undefined;

/** Stored field sets that are sorted, and too large to be interned. */
const keptAsTheyAre = new PartMemo();

/** Returns the value with the same content and sorted keys, interned unless it is too large. */
export function internFieldSet<T extends object>(value: T): T {
  if (isInterned(value) || keptAsTheyAre.get(value)) return value;
  const shared = internByText(value, fieldsJson(value));
  if (isInterned(shared)) return shared;
  const ordered = sorted(shared);
  if (ordered === value) keptAsTheyAre.set(value, undefined, true);
  return ordered;
}

/** Like `internFieldSet`, and faster for a value that was just parsed, and so has no cached part. */
export const internParsedFieldSet = <T extends object>(value: T): T =>
  internByText(value, stringifyJson(value));

function internByText<T extends object>(value: T, text: string): T {
  return (isFields(text) ? (internedByText.get(text) ?? intern(text, value)) : value) as T;
}
