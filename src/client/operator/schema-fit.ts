// What the API server does with an object's spec and status. It does not validate the result of a
// conversion, so the operator must.
import { copy, isObject } from "../../api/equal.ts";
import { FeatureGates } from "../../api/features/gates.ts";
import type { JSONSchemaProps } from "../../api/gen/apiextensions/v1.ts";
import { checkSchema } from "../../api/structural/check.ts";
import {
  dropNulls,
  fieldSchemaOf,
  fillDefaults,
  itemsOf,
  type Json,
  prune,
} from "../../api/structural/fields.ts";
import { checkLists, identityOf } from "../../api/structural/lists.ts";
import { type CelRuleTree, checkRules, compileRules } from "../../api/structural/rules.ts";
import { Errors } from "../../api/validation/errors.ts";
import { kubernetesVersions } from "../../api/version.ts";

export type Schema = JSONSchemaProps | undefined;

/** The parts of an object that `up` and `down` convert. */
export interface Content {
  spec?: unknown;
  status?: unknown;
}

const gates = new FeatureGates({}, kubernetesVersions.at(-1)!);
const rulesBySchema = new WeakMap<JSONSchemaProps, CelRuleTree | undefined>();

/**
 * What JSON makes of a value, except that BigInts stay. Fields are sorted, because a conversion must
 * not depend on the order in which an API server sends them.
 */
export function asJson(value: unknown): unknown {
  if (value instanceof Date) return value.toJSON();
  if (typeof value === "number" && !Number.isFinite(value)) return null;
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((item) => asJson(item) ?? null);
  const members = Object.entries(value).filter(([, member]) => member !== undefined);
  members.sort(([a], [b]) => (a < b ? -1 : 1));
  return Object.fromEntries(members.map(([name, member]) => [name, asJson(member)]));
}

/** A copy without the fields that the schema lacks. */
export function pruned({ spec, status }: Content, schema: JSONSchemaProps): Content {
  const content = asJson({ spec, status }) as Json;
  prune(content, schema);
  dropNulls(content, schema);
  return content as Content;
}

export function withDefaults(content: Content, schema: JSONSchemaProps): Content {
  const result = copy(content);
  fillDefaults(result as Json, schema);
  return result;
}

/** A copy in which `change` has replaced each value, from the innermost. */
export function mapped(
  value: unknown,
  schema: Schema,
  change: (value: unknown, schema: Schema) => unknown,
): unknown {
  if (Array.isArray(value))
    return change(
      value.map((item) => mapped(item, itemsOf(schema), change)),
      schema,
    );
  if (!isObject(value)) return change(value, schema);
  const members = Object.entries(value).map(([name, member]) => [
    name,
    mapped(member, fieldSchemaOf(schema, name), change),
  ]);
  return change(Object.fromEntries(members), schema);
}

/** What tells an item from the others of its list: the values of its keys, or else all of it. */
export const itemIdOf = (item: unknown, keys: string[] | undefined): string =>
  identityOf((keys?.map((key) => Object(item)[key] ?? null) ?? item) as Json);

/**
 * Why the API server would refuse to create an object with this content.
 * @param isPartial whether fields and items may be missing
 */
export function problemsOf(content: Content, schema: JSONSchemaProps, isPartial = false): string[] {
  const value = content as Json;
  const errors = new Errors(gates);
  checkSchema(value, schema, errors);
  if (!isPartial) checkLists(value, schema, errors);
  let found = errors.list;
  if (isPartial) found = found.filter(({ message }) => !/^Required|have at least/.test(message));
  else if (found.length === 0) {
    const rules = rulesBySchema.getOrInsertComputed(schema, () => compileRules(schema, true));
    if (rules) found = [...checkRules(value, rules, undefined, gates).errors];
  }
  return found.map(({ field, message }) => `${field}: ${message}`);
}
