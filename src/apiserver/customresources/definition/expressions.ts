// The rules of a schema before they are stored: they mean something, and even on
// the largest object that a request has room for, they end soon.

import { asResource, compileExpression, escapeName, type Schema, typeOfSchema, types } from "../../../api/cel/mod.ts";
import type { FeatureGates } from "../../../api/features/gates.ts";
import type { JSONSchemaProps, ValidationRule } from "../../../api/gen/apiextensions/v1.ts";
import type { Errors } from "../../../api/validation/errors.ts";

/** What one expression may cost, and all of a schema together. */
const RULE_LIMIT = 10_000_000;
const SCHEMA_LIMIT = 100_000_000;
/** Bytes of the largest request. */
const REQUEST = 3 * 1024 * 1024;
const UNCOUNTABLE = 2 ** 64;

interface Expensive {
  readonly at: string;
  readonly cost: number;
}

/** What all rules of a schema cost. */
class Total {
  cost = 0;
  readonly #most: Expensive[] = [];

  add(at: string, cost: number): void {
    this.cost = Math.min(this.cost + cost, UNCOUNTABLE);
    if (cost >= SCHEMA_LIMIT / 100) this.#most.push({ at, cost });
  }

  tell(errors: Errors, at: string): void {
    if (this.cost <= SCHEMA_LIMIT) return;
    const most = this.#most.sort((a, b) => b.cost - a.cost).slice(0, 4);
    for (const rule of most)
      errors.forbidden(rule.at, "contributed to estimated rule cost total exceeding cost limit for entire OpenAPIv3 schema");
    errors.forbidden(
      at,
      exceeds("x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema", this.cost, SCHEMA_LIMIT),
    );
  }
}

function exceeds(what: string, cost: number, limit: number): string {
  const factor = cost / limit;
  const text = factor > 100 ? "more than 100x" : `${factor.toFixed(factor < 1.5 ? 6 : 1)}x`;
  const advice = "try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared";
  return `${what} exceeds budget by factor of ${text} (${advice})`;
}

const MAX_NAME_LENGTH = 253;

/** A resource whose name costs what a valid one can, and not what fits in a request. */
function withBoundedNames(schema: Schema): Schema {
  if (asResource(schema) === schema) return schema;
  const given = schema.properties?.metadata?.properties;
  const text = (field: string, most: number): Schema => ({ type: "string", maxLength: Math.min(given?.[field]?.maxLength ?? most, most) });
  const properties = { name: text("name", MAX_NAME_LENGTH), generateName: text("generateName", MAX_NAME_LENGTH - 1) };
  return { ...schema, properties: { ...asResource(schema).properties, metadata: { type: "object", properties } } };
}

/** A place of a schema, as its rules see it. */
export class Scope {
  readonly #schema: JSONSchemaProps;
  readonly #parent: Scope | undefined;
  /** How the type of this place is found in that of the parent. */
  readonly #from: ((parent: types.Type) => types.Type | undefined) | undefined;
  readonly #total: Total;
  readonly #gates: FeatureGates;
  /** How often the place can occur in an object; undefined where nothing says. */
  readonly #occurs: number | undefined;
  /** This place or one that holds it has rules. */
  readonly isRuled: boolean;
  #type: { readonly found: types.Type | undefined } | undefined;

  private constructor(
    schema: JSONSchemaProps,
    total: Total,
    gates: FeatureGates,
    occurs: number | undefined,
    parent?: Scope,
    from?: (parent: types.Type) => types.Type | undefined,
  ) {
    this.#schema = schema;
    this.#total = total;
    this.#gates = gates;
    this.#occurs = occurs;
    this.#parent = parent;
    this.#from = from;
    this.isRuled = (schema["x-kubernetes-validations"]?.length ?? 0) > 0 || (parent?.isRuled ?? false);
  }

  static root(schema: JSONSchemaProps, gates: FeatureGates): Scope {
    return new Scope(schema, new Total(), gates, 1);
  }

  property(schema: JSONSchemaProps, name: string): Scope {
    return this.#below(schema, (parent) => {
      const escaped = escapeName(name);
      return escaped === undefined ? undefined : parent.fields?.get(escaped);
    });
  }
  items = (schema: JSONSchemaProps): Scope => this.#below(schema, (parent) => parent.params[0]);
  values = (schema: JSONSchemaProps): Scope => this.#below(schema, (parent) => parent.params[1]);

  #below(schema: JSONSchemaProps, from: (parent: types.Type) => types.Type | undefined): Scope {
    const most = mostWithin(this.#schema);
    const occurs = this.#occurs === undefined || most === undefined ? undefined : Math.min(this.#occurs * most, UNCOUNTABLE);
    return new Scope(schema, this.#total, this.#gates, occurs, this, from);
  }

  get type(): types.Type | undefined {
    if (!this.#type) {
      const outer = this.#parent?.isRuled ? this.#parent.type : undefined;
      const isResource = !this.#parent || this.#schema["x-kubernetes-embedded-resource"] === true;
      const schema = this.#schema as Schema;
      const own = () =>
        isResource && this.#gates.has("CELBoundedNames") ? typeOfSchema(withBoundedNames(schema), false) : typeOfSchema(schema, isResource);
      this.#type = { found: (outer && this.#from!(outer)) ?? own() };
    }
    return this.#type.found;
  }

  /** @param lenient the rules are stored already, whatever one of them costs */
  check(errors: Errors, at: string, uncorrelated: string | undefined, lenient: boolean): void {
    const rules = this.#schema["x-kubernetes-validations"] ?? [];
    if (rules.length === 0) return;
    const { type } = this;
    if (!type) {
      const why =
        "internal error: failed to construct type information for x-kubernetes-validations rules: unable to convert structural schema to CEL declarations";
      errors.list.push({ reason: "InternalError", field: `${at}.x-kubernetes-validations`, message: `Internal error: ${why}` });
      return;
    }
    const occurs = this.#occurs ?? Math.floor(REQUEST / (type.leastBytes! + 1));
    const self = lenient ? type : types.withTypeNames(type, "selfType");
    for (const [i, rule] of rules.entries())
      this.#rule(rule, self, occurs, errors, `${at}.x-kubernetes-validations[${i}]`, uncorrelated, lenient);
  }

  #rule(
    rule: ValidationRule,
    type: types.Type,
    occurs: number,
    errors: Errors,
    at: string,
    uncorrelated: string | undefined,
    lenient: boolean,
  ): void {
    const variables = { self: type, oldSelf: rule.optionalOldSelf ? types.optional(type) : type };
    const environment = lenient ? { variables } : { variables, isNew: true, gates: this.#gates };
    const holds = compileExpression(rule.rule, environment);
    let error = "error" in holds ? holds.error : undefined;
    if (!("error" in holds) && holds.type.kind !== "bool") error = "cel expression must evaluate to a bool";
    const charge = (name: string, what: string, cost: number) => {
      if (!lenient && cost > RULE_LIMIT) errors.forbidden(`${at}.${name}`, exceeds(`estimated ${what} cost`, cost, RULE_LIMIT));
      this.#total.add(`${at}.${name}`, cost);
    };
    charge("rule", "rule", "error" in holds || error ? 0 : Math.min(holds.mostCost * occurs, UNCOUNTABLE));
    if (error) errors.invalid(`${at}.rule`, asGo(rule), error);
    else if (rule.messageExpression) {
      const message = compileExpression(rule.messageExpression, environment);
      if ("error" in message)
        errors.invalid(`${at}.messageExpression`, asGo(rule), `messageExpression ${message.error.replace(/^program /, "")}`);
      else if (message.type.kind !== "string")
        errors.invalid(`${at}.messageExpression`, asGo(rule), "messageExpression must evaluate to a string");
      else charge("messageExpression", "messageExpression", message.mostCost);
    }
    if (!error && !("error" in holds) && holds.uses.has("oldSelf")) {
      if (uncorrelated !== undefined)
        errors.invalid(
          `${at}.rule`,
          rule.rule,
          `oldSelf cannot be used on the uncorrelatable portion of the schema within ${uncorrelated}`,
        );
    } else if (rule.optionalOldSelf !== undefined)
      errors.invalid(`${at}.optionalOldSelf`, rule.optionalOldSelf, "may not be set if oldSelf is not used in rule");
  }

  /** Says so where all rules together cost too much. */
  tellTotal(errors: Errors, at: string): void {
    this.#total.tell(errors, at);
  }
}

/** How many values of what is below it one value of a schema can have; undefined where nothing says. */
function mostWithin({ type, additionalProperties, maxProperties, maxItems }: JSONSchemaProps): number | undefined {
  if (type === "array") return maxItems === undefined ? undefined : Math.max(0, maxItems);
  if (type !== "object" || additionalProperties === undefined) return 1;
  return maxProperties === undefined ? undefined : Math.max(0, maxProperties);
}

/** A rule as upstream's errors show it. */
const asGo = ({ rule, message = "", messageExpression = "", reason = undefined, fieldPath = "", optionalOldSelf }: ValidationRule) => ({
  Rule: rule,
  Message: message,
  MessageExpression: messageExpression,
  Reason: reason ?? null,
  FieldPath: fieldPath,
  OptionalOldSelf: optionalOldSelf ?? null,
});
