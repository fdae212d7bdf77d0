// Finds the values of a manifest that have the wrong type, and says what to write. The API server's
// message for them names neither the item of a list nor the key of a map.
import { isObject } from "../../../api/equal.ts";
import { toNumber } from "../../../api/quantity.ts";
import {
  type GroupVersionKind,
  type OpenApiDocument,
  resolveRef,
  type Schema,
  schemaOf,
} from "./complete.ts";
import type { Manifest } from "./manifests.ts";

const MAX_INT32 = 2 ** 31 - 1;

const isNumber = (value: unknown): boolean =>
  typeof value === "number" || typeof value === "bigint";
const isInteger = (value: unknown): boolean => isNumber(value) && Number.isInteger(Number(value));

function isQuantity(text: string): boolean {
  try {
    return !Number.isNaN(toNumber(text));
  } catch {
    return false;
  }
}

/** Corrects what people write for an amount, such as "512MB", "1 gi", "0,5" or "2 cores". */
function quantityAdvice(text: string): string {
  const [, number, unit = ""] = /^([\d.]+) *(\w*)$/.exec(text.trim().replace(",", ".")) ?? [];
  const prefix = /^([KMGTP])i?B?$/i.exec(unit)?.[1]?.toUpperCase();
  const suffix =
    unit === "m" ? unit : prefix ? `${prefix}i` : /^(cores?|v?cpus?)?$/i.test(unit) && "";
  const guess = number && suffix !== false && isQuantity(number + suffix);
  return `write ${guess ? number + suffix : "a quantity such as 512Mi, 2 or 250m"}`;
}

/** @param source how the value was written */
function mistakeOf(schema: Schema, value: unknown, source: string): string | undefined {
  const { type, format, name = "" } = schema;
  const isScalar = typeof value !== "object";
  const unquoted = (pattern: RegExp, otherwise: string): string =>
    pattern.test(source) ? `write ${source} without quotes` : `write ${otherwise}`;
  if (name.endsWith(".Quantity"))
    return isNumber(value) || (typeof value === "string" && isQuantity(value.trim()))
      ? undefined
      : `${isScalar ? source : "this"} is not a quantity; ${quantityAdvice(source)}`;
  if (format === "int-or-string" && typeof value === "string" && /^\d+$/.test(value))
    return `is read as a name; write ${value} without quotes`;
  if (format === "int-or-string")
    return typeof value === "string" || isInteger(value)
      ? undefined
      : "write a whole number or a string";
  if (type === "object" && !isObject(value))
    return `must be a map; write lines of KEY: VALUE below it${isScalar ? "" : ", without dashes"}`;
  if (type === "array" && !Array.isArray(value))
    return `must be a list; write ${isScalar ? JSON.stringify(source.split(/\s+/)).replaceAll('","', '", "') : 'a "- " before each item, as in "- name: NAME"'}`;
  if (type === "boolean" && typeof value !== "boolean")
    return `must be a boolean; ${unquoted(/^(true|false)$/, "true or false")}`;
  if (type === "number" && !isNumber(value))
    return `must be a number; ${unquoted(/^-?[\d.]+$/, "one such as 0.5")}`;
  if (type === "integer" && !isInteger(value))
    return `must be a whole number; ${unquoted(/^-?\d+$/, "only digits")}`;
  if (format === "int32" && Math.abs(Number(value)) > MAX_INT32)
    return `is too large; write a number up to ${MAX_INT32}`;
  if (type !== "string") return undefined;
  if (format === "byte" && !(typeof value === "string" && isBase64(value.replace(/[\r\n]/g, ""))))
    return "must be base64; encode it, or write the text under stringData in a Secret, or data in a ConfigMap";
  if (typeof value !== "string")
    return `must be a string; write ${isScalar ? `"${source}", with the quotes` : 'it in quotes, or as a block after "|"'}`;
  return format === "date-time" && !/^\d{4}-\d\d-\d\dT/.test(value)
    ? "must be a time; write one such as 2030-01-31T12:00:00Z"
    : undefined;
}

const isBase64 = (text: string): boolean =>
  text.length % 4 === 0 && /^[a-z\d+/]*={0,2}$/i.test(text);

/** Returns a message for each field, such as "spec.containers[0].env[1].value". */
export function findMistakes(
  document: OpenApiDocument,
  kind: GroupVersionKind,
  { object, sourceOf }: Manifest,
): Map<string, string> {
  const mistakes = new Map<string, string>();
  const visit = (reference: Schema | boolean | undefined, value: unknown, field: string): void => {
    if (typeof reference !== "object" || value === null) return;
    const schema = resolveRef(document, reference);
    const source = typeof value === "object" ? "" : (sourceOf(field) ?? String(value));
    const mistake = mistakeOf(schema, value, source);
    if (mistake) mistakes.set(field, mistake);
    else if (Array.isArray(value))
      for (const [i, item] of value.entries()) visit(schema.items, item, `${field}[${i}]`);
    else if (isObject(value))
      for (const [key, item] of Object.entries(value))
        visit(
          schema.properties?.[key] ?? schema.additionalProperties,
          item,
          field ? `${field}.${key}` : key,
        );
  };
  visit(schemaOf(document, kind), object, "");
  return mistakes;
}
