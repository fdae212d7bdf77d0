// Fields that managers have, as protobuf holds them: the text of a JSON object.
// All pods of a Deployment have the same, so each is parsed, written and kept once.
import { deepFreeze } from "../equal.ts";
import { goJson } from "./go-json.ts";

/** Different ones that are remembered. */
const MOST = 5000;
/** Characters of one that is shared, and of all together. Clients choose these texts. */
const MAX_SHARED_LENGTH = 32 * 1024;
const MAX_TOTAL_LENGTH = 16 * 1024 * 1024;
let totalLength = 0;

interface Texts {
  /** As JSON.stringify writes it. */
  json?: string;
  /** As protobuf has it, once somebody has asked for it. */
  go?: string;
}

const values = new Map<string, object>();
const texts = new WeakMap<object, Texts>();

/** Its instances are plain objects, to which a subclass adds its private fields. */
class Plain {
  constructor() {
    // biome-ignore lint/correctness/noConstructorReturn: encoders have to see no class
    return {};
  }
}

/** Fields of one object alone carry their texts: each garbage collection would read an entry in `texts` for every pod. */
class OwnFields extends Plain {
  readonly #texts: Texts;

  constructor(own: Texts) {
    super();
    this.#texts = own;
  }

  static texts(value: object): Texts | undefined {
    return #texts in value ? value.#texts : undefined;
  }
}

const textsOf = (value: unknown): Texts | undefined =>
  typeof value === "object" && value !== null ? (texts.get(value) ?? OwnFields.texts(value)) : undefined;

/** Those of one object alone have their JSON only while that object is being written: it is large, and nobody else's. */
const passing: Texts[] = [];
const MOST_PASSING = 256;
let passed = 0;

function pass(own: Texts): Texts {
  const before = passing[passed];
  if (before) before.json = undefined;
  passing[passed] = own;
  passed = (passed + 1) % MOST_PASSING;
  return own;
}

/** A whole set of fields, or a part of one. */
const isFields = (text: string) => text.startsWith('{"f:') || text.startsWith('{".":{}');

/** A pod's addresses are in the fields of its status: no other object has the same. */
const isOfOne = (text: string) => text.includes('"k:{\\"ip\\":');

/** The value of a JSON text. The fields of managers are shared, and frozen. */
export function valueOfJson(text: string): unknown {
  const known = values.get(text);
  if (known) return known;
  const value = JSON.parse(text) as unknown;
  return isFields(text) ? keep(text, value as object) : value;
}

/** Go writes the members of fields in this order, and clients compare the bytes. */
const sorted = (value: object): object =>
  Object.fromEntries(
    Object.entries(value)
      .sort(([a], [b]) => (a < b ? -1 : 1))
      .map(([name, below]) => [name, sorted(below as object)]),
  );

function keep(text: string, value: object): object {
  if (text.length > MAX_SHARED_LENGTH) return value;
  if (isOfOne(text)) return withSharedParts(text, value as Fields);
  // Those that are still in use come back by and by.
  if (values.size >= MOST || totalLength > MAX_TOTAL_LENGTH) {
    values.clear();
    totalLength = 0;
  }
  totalLength += text.length;
  values.set(text, value);
  texts.set(deepFreeze(value), { json: text });
  return value;
}

type Fields = { readonly [element: string]: Fields };

/** Fields that no other object has as a whole, made of parts that others do have. */
function withSharedParts(json: string, fields: Fields): Fields {
  const own = new OwnFields(pass({ json })) as object as Record<string, Fields>;
  for (const name in fields) own[name] = sharedFields(fields[name]!);
  return deepFreeze(own);
}

/** The text of a value, which is not written again where it is shared. */
export function textOfJson(value: unknown): string {
  const known = textsOf(value);
  if (!known) return goJson(value);
  known.go ??= goJson(sorted(value as object));
  return known.go;
}

/** With more, little is shared, and the engine writes them faster. */
const MAX_JOINED_MEMBERS = 256;

/** The text of fields as JSON.stringify writes it. */
export function fieldsJson(fields: object): string {
  const known = textsOf(fields)?.json;
  if (known !== undefined) return known;
  let text = "";
  let members = 0;
  for (const name in fields) {
    if (++members > MAX_JOINED_MEMBERS) return JSON.stringify(fields);
    const below = (fields as Fields)[name];
    const part = typeof below === "object" && below !== null ? fieldsJson(below) : JSON.stringify(below);
    if (part !== undefined) text += `${text && ","}${JSON.stringify(name)}:${part}`;
  }
  return `{${text}}`;
}

/** Whether a value is one that others have too, and that nobody changes. */
export const isShared = (value: unknown): boolean => textsOf(value) !== undefined;

/** The value that others with the same content have. */
export function sharedFields<T extends object>(value: T): T {
  if (isShared(value)) return value;
  const text = fieldsJson(value);
  return (values.get(text) ?? (isFields(text) ? keep(text, value) : value)) as T;
}
