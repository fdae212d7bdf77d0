// What the API server does with an object's spec and status, and other work with their schema.
import { isComposite } from "../../api/equal.ts";
import { FeatureGates } from "../../api/features/gates.ts";
import type { JSONSchemaProps } from "../../api/gen/apiextensions/v1.ts";
import type { KubeObject } from "../../api/object.ts";
import { checkSchema } from "../../api/structural/check.ts";
import * as fields from "../../api/structural/fields.ts";
import { checkLists, identityOf } from "../../api/structural/lists.ts";
import { type CelRuleTree, checkRules, compileRules } from "../../api/structural/rules.ts";
import { Errors } from "../../api/validation/errors.ts";
import { kubernetesVersions } from "../../api/version.ts";

export type Schema = JSONSchemaProps | undefined;
/** The parts of an object that `up` and `down` convert. */
export type Content = { spec?: unknown; status?: unknown };
export type Resource = KubeObject & Content;
type Change = (value: unknown, schema: Schema) => unknown;

const MISSING = /^Required|have at least/;
const gates = new FeatureGates({}, kubernetesVersions.at(-1)!);
const rulesBySchema = new WeakMap<JSONSchemaProps, CelRuleTree | undefined>();

export const schemaAt = (root: Schema, path: string[]): Schema =>
  path.reduce((schema, name) => fields.fieldSchemaOf(schema, name) ?? fields.itemsOf(schema), root);

/**
 * A copy in which `change` has replaced each value, from the innermost. Fields are sorted, because a
 * conversion must not depend on the order in which an API server sends them.
 */
export function mapped<T>(value: T, schema: Schema, change: Change): T {
  if (!isComposite(value) || value instanceof Date) return change(value, schema) as T;
  const inner = (name: string): unknown => mapped(value[name], schemaAt(schema, [name]), change);
  const names = Object.keys(value).filter((name) => value[name] !== undefined);
  if (Array.isArray(value)) return change(names.map(inner), schema) as T;
  return change(Object.fromEntries(names.sort().map((name) => [name, inner(name)])), schema) as T;
}

/** What JSON makes of a value, except that BigInts stay. */
function asJson(value: unknown): unknown {
  if (value instanceof Date) return value.toJSON();
  return typeof value === "number" && !Number.isFinite(value) ? null : value;
}

/** A copy without the fields that the schema lacks. */
export function pruned({ spec, status }: Content, schema: Schema, addsDefaults = false): Content {
  const content = mapped({ spec, status }, schema, asJson) as fields.Json;
  fields.prune(content, schema);
  fields.dropNulls(content, schema);
  if (addsDefaults) fields.fillDefaults(content, schema);
  return content as Content;
}

/** A list or map that is filtered to nothing says the same as none. */
export const meaningOf = (content: Content, root: Schema): Content =>
  mapped(content, root, (value, schema) => {
    const isEmpty = isComposite(value) && Object.keys(value).length === 0;
    return isEmpty && (Array.isArray(value) || schema?.additionalProperties) ? undefined : value;
  });

/** What tells an item from the others of its list: the values of its keys, or else all of it. */
export const itemIdOf = (item: unknown, keys: string[] | undefined): string =>
  identityOf((keys?.map((key) => Object(item)[key] ?? null) ?? item) as fields.Json);

/**
 * Why the API server would refuse to create an object with this content.
 * @param isPartial whether the spec may lack fields and items, as a status always may
 */
export function problemsOf(content: Content, schema: JSONSchemaProps, isPartial = false): string[] {
  const { spec = {}, status } = content as Record<string, fields.Json | undefined>;
  const errors = new Errors(gates);
  checkSchema(status === undefined ? { spec } : { spec, status }, schema, errors);
  if (!isPartial) checkLists({ spec }, schema, errors);
  const mayLack = (field: string): boolean => isPartial || field.startsWith("status");
  const found = errors.list.filter((e) => !(mayLack(e.field) && MISSING.test(e.message)));
  if (!isPartial && found.length === 0) {
    const rules = rulesBySchema.getOrInsertComputed(schema, () => compileRules(schema, true));
    if (rules) found.push(...checkRules({ spec }, rules, undefined, gates).errors);
  }
  return found.map(({ field, message }) => `${field}: ${message}`);
}

export const fits = (spec: unknown, schema: JSONSchemaProps): boolean =>
  problemsOf({ spec }, { type: "object", properties: { spec: schema } }, true).length === 0;
