// Compiles a CRD's CEL rules, and checks their estimated worst-case cost.

import {
  compileExpression,
  escapeName,
  type Schema,
  typeOfSchema,
  types,
} from "../../../api/cel/mod.ts";
import type { FeatureGates } from "../../../api/features/gates.ts";
import type { JSONSchemaProps, ValidationRule } from "../../../api/gen/apiextensions/v1.ts";
import { checkRuleType } from "../../../api/structural/rules.ts";
import type { ErrorList } from "../../../api/validation/errors.ts";

/** The cost limits per expression and per schema. */
const RULE_LIMIT = 10_000_000;
const SCHEMA_LIMIT = 100_000_000;
/**
 * The maximum size of a request body, which bounds the cost estimate for unbounded lists and maps.
 */
const MAX_REQUEST_BYTES = 3 * 1024 * 1024;
const MAX_COST = 2 ** 64;

interface RuleCost {
  readonly at: string;
  readonly cost: number;
}

/** The total cost of a schema's rules. */
class TotalCost {
  cost = 0;
  readonly #mostExpensive: RuleCost[] = [];

  add(at: string, cost: number): void {
    this.cost = Math.min(this.cost + cost, MAX_COST);
    if (cost >= SCHEMA_LIMIT / 100) this.#mostExpensive.push({ at, cost });
  }

  report(errors: ErrorList, at: string): void {
    if (this.cost <= SCHEMA_LIMIT) return;
    const costliest = this.#mostExpensive.sort((a, b) => b.cost - a.cost).slice(0, 4);
    for (const rule of costliest)
      errors.forbidden(
        rule.at,
        "contributed to estimated rule cost total exceeding cost limit for entire OpenAPIv3 schema",
      );
    errors.forbidden(
      at,
      costExceededMessage(
        "x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema",
        this.cost,
        SCHEMA_LIMIT,
      ),
    );
  }
}

function costExceededMessage(what: string, cost: number, limit: number): string {
  const factor = cost / limit;
  const text = factor > 100 ? "more than 100x" : `${factor.toFixed(factor < 1.5 ? 6 : 1)}x`;
  const advice =
    "try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared";
  return `${what} exceeds budget by factor of ${text} (${advice})`;
}

/** The CEL context of a schema node. */
export class CelSchemaContext {
  readonly #schema: JSONSchemaProps;
  readonly #parent: CelSchemaContext | undefined;
  /** Derives this node's type from its parent's. */
  readonly #typeFromParent: ((parent: types.Type) => types.Type | undefined) | undefined;
  readonly #total: TotalCost;
  readonly #gates: FeatureGates;
  /** The node's maximum cardinality, or undefined if it is unbounded. */
  readonly #maxCardinality: number | undefined;
  /** Whether this node or an ancestor has rules. */
  readonly hasRules: boolean;
  #type: { readonly found: types.Type | undefined } | undefined;

  private constructor(
    schema: JSONSchemaProps,
    total: TotalCost,
    gates: FeatureGates,
    cardinality: number | undefined,
    parent?: CelSchemaContext,
    typeFromParent?: (parent: types.Type) => types.Type | undefined,
  ) {
    this.#schema = schema;
    this.#total = total;
    this.#gates = gates;
    this.#maxCardinality = cardinality;
    this.#parent = parent;
    this.#typeFromParent = typeFromParent;
    this.hasRules =
      (schema["x-kubernetes-validations"]?.length ?? 0) > 0 || (parent?.hasRules ?? false);
  }

  static root(schema: JSONSchemaProps, gates: FeatureGates): CelSchemaContext {
    return new CelSchemaContext(schema, new TotalCost(), gates, 1);
  }

  property(schema: JSONSchemaProps, name: string): CelSchemaContext {
    return this.#child(schema, (parent) => {
      const escaped = escapeName(name);
      return escaped === undefined ? undefined : parent.fields?.get(escaped);
    });
  }
  items = (schema: JSONSchemaProps): CelSchemaContext =>
    this.#child(schema, (parent) => parent.params[0]);
  values = (schema: JSONSchemaProps): CelSchemaContext =>
    this.#child(schema, (parent) => parent.params[1]);

  #child(
    schema: JSONSchemaProps,
    typeFromParent: (parent: types.Type) => types.Type | undefined,
  ): CelSchemaContext {
    const max = maxElements(this.#schema);
    const cardinality =
      this.#maxCardinality === undefined || max === undefined
        ? undefined
        : Math.min(this.#maxCardinality * max, MAX_COST);
    return new CelSchemaContext(
      schema,
      this.#total,
      this.#gates,
      cardinality,
      this,
      typeFromParent,
    );
  }

  get type(): types.Type | undefined {
    if (!this.#type) {
      const parentType = this.#parent?.hasRules ? this.#parent.type : undefined;
      const isResource = !this.#parent || this.#schema["x-kubernetes-embedded-resource"] === true;
      const typeFromSchema = () =>
        typeOfSchema(this.#schema as Schema, {
          isResource,
          boundsNames: this.#gates.has("CELBoundedNames"),
        });
      this.#type = { found: (parentType && this.#typeFromParent!(parentType)) ?? typeFromSchema() };
    }
    return this.#type.found;
  }

  /** @param lenient skips the per-rule cost limit, for rules that are already stored */
  check(
    errors: ErrorList,
    at: string,
    uncorrelatablePath: string | undefined,
    lenient: boolean,
  ): void {
    const rules = this.#schema["x-kubernetes-validations"] ?? [];
    if (rules.length === 0) return;
    const { type } = this;
    if (!type) {
      const why =
        "internal error: failed to construct type information for x-kubernetes-validations rules: unable to convert structural schema to CEL declarations";
      errors.list.push({
        reason: "InternalError",
        field: `${at}.x-kubernetes-validations`,
        message: `Internal error: ${why}`,
      });
      return;
    }
    const cardinality =
      this.#maxCardinality ?? Math.floor(MAX_REQUEST_BYTES / (type.minSerializedSize! + 1));
    const self = lenient ? type : types.withTypeNames(type, "selfType");
    for (const [i, rule] of rules.entries())
      this.#checkRule(
        rule,
        self,
        cardinality,
        errors,
        `${at}.x-kubernetes-validations[${i}]`,
        uncorrelatablePath,
        lenient,
      );
  }

  #checkRule(
    rule: ValidationRule,
    type: types.Type,
    cardinality: number,
    errors: ErrorList,
    at: string,
    uncorrelatablePath: string | undefined,
    lenient: boolean,
  ): void {
    const variables = { self: type, oldSelf: rule.optionalOldSelf ? types.optional(type) : type };
    const environment = lenient
      ? { variables, costRoot: type }
      : {
          variables,
          costRoot: type,
          isNew: true,
          gates: this.#gates,
          version: this.#gates.version,
        };
    const compiled = compileExpression(rule.rule, {
      ...environment,
      checkResultType: checkRuleType,
    });
    const charge = (name: string, what: string, cost: number) => {
      if (!lenient && cost > RULE_LIMIT)
        errors.forbidden(
          `${at}.${name}`,
          costExceededMessage(`estimated ${what} cost`, cost, RULE_LIMIT),
        );
      this.#total.add(`${at}.${name}`, cost);
    };
    charge(
      "rule",
      "rule",
      "error" in compiled ? 0 : Math.min(compiled.maxCost * cardinality, MAX_COST),
    );
    if ("error" in compiled) errors.invalid(`${at}.rule`, asGo(rule), compiled.error);
    else if (rule.messageExpression) {
      const message = compileExpression(rule.messageExpression, {
        ...environment,
        checkResultType: ({ kind }) =>
          kind === "string" ? undefined : "must evaluate to a string",
      });
      if ("error" in message)
        errors.invalid(
          `${at}.messageExpression`,
          asGo(rule),
          `messageExpression ${message.error.replace(/^program /, "")}`,
        );
      else charge("messageExpression", "messageExpression", message.maxCost);
    }
    if (!("error" in compiled) && compiled.usedVariables.has("oldSelf")) {
      if (uncorrelatablePath !== undefined)
        errors.invalid(
          `${at}.rule`,
          rule.rule,
          `oldSelf cannot be used on the uncorrelatable portion of the schema within ${uncorrelatablePath}`,
        );
    } else if (rule.optionalOldSelf !== undefined)
      errors.invalid(
        `${at}.optionalOldSelf`,
        rule.optionalOldSelf,
        "may not be set if oldSelf is not used in rule",
      );
  }

  /** Reports an error if the total cost exceeds the limit. */
  reportTotalCost(errors: ErrorList, at: string): void {
    this.#total.report(errors, at);
  }
}

/** The maximum number of children that a value can have, or undefined if that is unbounded. */
function maxElements({
  type,
  additionalProperties,
  maxProperties,
  maxItems,
}: JSONSchemaProps): number | undefined {
  if (type === "array") return maxItems === undefined ? undefined : Math.max(0, maxItems);
  if (type !== "object" || additionalProperties === undefined) return 1;
  return maxProperties === undefined ? undefined : Math.max(0, maxProperties);
}

/**
 * Converts a rule to the shape of upstream's Go struct, so that error messages match upstream's.
 */
const asGo = ({
  rule,
  message = "",
  messageExpression = "",
  reason = undefined,
  fieldPath = "",
  optionalOldSelf,
}: ValidationRule) => ({
  Rule: rule,
  Message: message,
  MessageExpression: messageExpression,
  Reason: reason ?? null,
  FieldPath: fieldPath,
  OptionalOldSelf: optionalOldSelf ?? null,
});
