// Upstream's restrictions on a CRD's schema, in addition to it being structural.
import type {
  CustomResourceValidation,
  JSONSchemaProps,
} from "../../../api/gen/apiextensions/v1.ts";
import { findField } from "../../../api/structural/field-path.ts";
import { itemsOf } from "../../../api/structural/fields.ts";
import { ErrorList, Errors } from "../../../api/validation/errors.ts";
import { checkStructural, ONLY_NAMES_IN_METADATA } from "../schema/structural.ts";
import { checkDefaults } from "./defaults.ts";
import { CelSchemaContext } from "./expressions.ts";
import { checkListTypes, type ListLeniency } from "./lists.ts";
import { someSchema } from "./walk.ts";

/** Violations that are tolerated because the stored CRD has them. */
export interface SchemaLeniency extends ListLeniency {
  readonly allowUnknownTypes: boolean;
  readonly allowNonStructural: boolean;
  readonly allowUnprunedDefaults: boolean;
  readonly allowMetadataExample: boolean;
  readonly skipRuleCostLimit: boolean;
}

const types = ["string", "number", "integer", "boolean", "array", "object"];
const metaFields: ReadonlySet<string> = new Set(["metadata", "kind", "apiVersion"]);

/** Unsupported JSON Schema fields, with their error messages. */
const unsupported = {
  id: "id is not supported",
  additionalItems: "additionalItems is not supported",
  patternProperties: "patternProperties is not supported",
  definitions: "definitions is not supported",
  dependencies: "dependencies is not supported",
  $ref: "$ref is not supported",
} as const satisfies Partial<Record<keyof JSONSchemaProps, string>>;
const unsupportedNames = Object.keys(unsupported) as (keyof typeof unsupported)[];

const isEmpty = (value: unknown) =>
  value === undefined ||
  value === "" ||
  (typeof value === "object" && value !== null && Object.keys(value).length === 0);

const unconvertibleFields = [
  "id",
  "$schema",
  "$ref",
  "patternProperties",
  "dependencies",
  "definitions",
] as const;

/**
 * Returns the error that upstream reports when converting this schema to a structural schema, or
 * undefined if it converts.
 */
export function structuralConversionError(schema: JSONSchemaProps): string | undefined {
  let why: string | undefined;
  someSchema(schema, (s) => {
    const field = unconvertibleFields.find((name) => s[name] !== undefined && !isEmpty(s[name]));
    if (field) why = `OpenAPIV3Schema '${field === "$schema" ? "schema" : field}' is not supported`;
    else if (s.additionalItems !== undefined)
      why = "OpenAPIV3Schema 'additionalItems' is not supported";
    else if (Array.isArray(s.items) && s.items.length > 0)
      why = "OpenAPIV3Schema 'items' must be a schema, but is an array";
    else if (s["x-kubernetes-preserve-unknown-fields"] === false)
      why = "internal error: 'x-kubernetes-preserve-unknown-fields' must be true or undefined";
    return why !== undefined;
  });
  return why;
}

const structural = new WeakMap<JSONSchemaProps, boolean>();

/** The result is cached, so the schema must not change afterwards. */
export function isStructural(schema: JSONSchemaProps): boolean {
  let known = structural.get(schema);
  if (known === undefined) {
    const errors = new ErrorList();
    checkStructural(schema, errors, "");
    known = errors.list.length === 0 && structuralConversionError(schema) === undefined;
    structural.set(schema, known);
  }
  return known;
}

export const hasUnknownType = ({ type = "" }: JSONSchemaProps): boolean =>
  type !== "" && !types.includes(type);

/**
 * With the status subresource, the root may have only these fields, so that the status schema can
 * be extracted.
 */
const rootFields = (
  "Description Type Format Title Maximum ExclusiveMaximum Minimum ExclusiveMinimum MaxLength MinLength Pattern MaxItems MinItems UniqueItems " +
  "MultipleOf Required Items Properties ExternalDocs Example XPreserveUnknownFields XValidations"
).split(" ");
const allowedAtRoot: ReadonlySet<string> = new Set(
  rootFields.map(
    (name) =>
      ({
        XPreserveUnknownFields: "x-kubernetes-preserve-unknown-fields",
        XValidations: "x-kubernetes-validations",
      })[name] ?? name[0]!.toLowerCase() + name.slice(1),
  ),
);
const fieldsCheckedBeforeType: ReadonlySet<string> = new Set(["id", "$schema", "$ref"]);
/** Fields that are pointers in Go, so that "" and false count as set. */
const SET_WHEN_EMPTY = /^(additional\w+|default|\$ref|x-kubernetes-(list|map)-type)$/;

function checkRoot(schema: JSONSchemaProps, errors: Errors, at: string): void {
  const setFields = Object.entries(schema).filter(
    ([name, value]) =>
      value !== undefined && ((value !== "" && value !== false) || SET_WHEN_EMPTY.test(name)),
  );
  const disallowed = setFields.map(([name]) => name).filter((name) => !allowedAtRoot.has(name));
  const { type = "" } = schema;
  if (
    type !== "" &&
    type !== "object" &&
    !disallowed.some((name) => fieldsCheckedBeforeType.has(name))
  )
    errors.invalid(
      `${at}.type`,
      type,
      'only "object" is allowed as the type at the root of the schema if the status subresource is enabled',
    );
  else if (disallowed.length > 0)
    errors.invalid(
      at,
      schema,
      `only [${rootFields.join(" ")}] fields are allowed at the root of the schema if the status subresource is enabled`,
    );
}

/** No part of being structural here, because a stored CRD that has one must keep its pruning. */
export function hasMetadataExample({ properties }: JSONSchemaProps): boolean {
  const { example, externalDocs } = properties?.metadata ?? {};
  return example !== undefined || externalDocs !== undefined;
}

export function checkValidation(
  validation: CustomResourceValidation | undefined,
  errors: Errors,
  at: string,
  hasStatus: boolean,
  structural: boolean,
  lenient: SchemaLeniency,
): void {
  const schema = validation?.openAPIV3Schema;
  if (!schema) return;
  const path = `${at}.openAPIV3Schema`;
  const schemaErrors = new Errors(errors.gates);
  if (hasStatus) checkRoot(schema, schemaErrors, path);
  if (schema.nullable)
    schemaErrors.forbidden(`${path}.nullable`, "nullable cannot be true at the root");
  const reason = structural ? structuralConversionError(schema) : undefined;
  let scope: CelSchemaContext | undefined;
  if (structural && !reason) {
    const before = schemaErrors.list.length;
    checkStructural(schema, schemaErrors, path);
    const checksExamples =
      errors.gates.has("CRDExamplesPublished") && !lenient.allowMetadataExample;
    if (checksExamples && hasMetadataExample(schema))
      schemaErrors.forbidden(`${path}.properties[metadata]`, ONLY_NAMES_IN_METADATA);
    if (schemaErrors.list.length === before)
      checkDefaults(schema, schemaErrors, path, {
        allowsUnpruned: lenient.allowUnprunedDefaults,
        isNew: !lenient.skipRuleCostLimit,
      });
    // CEL types exist only for structural schemas.
    if (schemaErrors.list.length === before) scope = CelSchemaContext.root(schema, errors.gates);
  }
  const found = new Checker(lenient).check(schema, path, { isRoot: true, inMeta: false, scope });
  schemaErrors.list.push(...found.schema.list, ...found.rules.list);
  if (schemaErrors.list.length === 0 && reason) schemaErrors.invalid(path, "", reason);
  scope?.reportTotalCost(schemaErrors, path);
  errors.list.push(...schemaErrors.list);
}

interface NodeContext {
  readonly isRoot?: boolean;
  /** Whether the node is inside object metadata. */
  readonly inMeta: boolean;
  /**
   * Set if defaults are forbidden at this node. The text completes the error message "must not be
   * set ...".
   */
  readonly noDefaults?: string;
  /** The outermost enclosing path whose values cannot be correlated with their old values. */
  readonly uncorrelated?: string;
  readonly scope?: CelSchemaContext;
}

interface Findings {
  readonly schema: ErrorList;
  readonly rules: ErrorList;
}

class Checker {
  readonly #lenient: SchemaLeniency;
  constructor(lenient: SchemaLeniency) {
    this.#lenient = lenient;
  }

  check(schema: JSONSchemaProps, at: string, context: NodeContext): Findings {
    const found: Findings = { schema: new ErrorList(), rules: new ErrorList() };
    const errors = found.schema;
    this.#checkKeywords(schema, errors, at, context);
    const checkChild = (nested: JSONSchemaProps, path: string, childContext: NodeContext) => {
      const { schema: s, rules } = this.check(nested, path, { ...childContext, isRoot: false });
      errors.list.push(...s.list);
      found.rules.list.push(...rules.list);
    };
    this.#checkChildren(schema, at, context, checkChild);
    const withoutScope = { ...context, scope: undefined };
    if (schema.not) checkChild(schema.not, `${at}.not`, withoutScope);
    for (const name of ["allOf", "oneOf", "anyOf"] as const)
      for (const [i, nested] of (schema[name] ?? []).entries())
        checkChild(nested, `${at}.${name}[${i}]`, withoutScope);
    for (const name of ["definitions", "dependencies"] as const)
      for (const [key, nested] of Object.entries(schema[name] ?? {}))
        if (!Array.isArray(nested))
          checkChild(nested as JSONSchemaProps, `${at}.${name}[${key}]`, withoutScope);
    if (schema["x-kubernetes-preserve-unknown-fields"] === false)
      errors.invalid(
        `${at}.x-kubernetes-preserve-unknown-fields`,
        false,
        "must be true or undefined",
      );
    checkListTypes(schema, errors, at, this.#lenient);
    checkRuleFields(schema, errors, at);
    if (errors.list.length === 0)
      context.scope?.check(found.rules, at, context.uncorrelated, this.#lenient.skipRuleCostLimit);
    return found;
  }

  /** Validates the node's own keywords, without descending into subschemas. */
  #checkKeywords(
    schema: JSONSchemaProps,
    errors: ErrorList,
    at: string,
    { noDefaults, inMeta }: NodeContext,
  ): void {
    const { type = "" } = schema;
    if (!this.#lenient.allowUnknownTypes && hasUnknownType(schema))
      errors.notSupported(`${at}.type`, type, types);
    if (schema.default !== undefined && schema.default !== null && noDefaults !== undefined)
      errors.forbidden(`${at}.default`, `must not be set ${noDefaults}`);
    for (const name of unsupportedNames) {
      const value = schema[name];
      const given =
        name === "id" || name === "patternProperties" || name === "definitions"
          ? !isEmpty(value)
          : value !== undefined;
      if (given) errors.forbidden(`${at}.${name}`, unsupported[name]);
    }
    if (type === "null")
      errors.forbidden(`${at}.type`, "type cannot be set to null, use nullable as an alternative");
    if (Array.isArray(schema.items) && schema.items.length > 0)
      errors.forbidden(`${at}.items`, "items must be a schema object and not an array");
    if (inMeta && schema["x-kubernetes-embedded-resource"])
      errors.forbidden(
        `${at}.x-kubernetes-embedded-resource`,
        "must not be used inside of resource meta",
      );
    if (schema.uniqueItems)
      errors.forbidden(
        `${at}.uniqueItems`,
        "uniqueItems cannot be set to true since the runtime complexity becomes quadratic",
      );
    const { additionalProperties, properties = {} } = schema;
    if (
      additionalProperties !== undefined &&
      additionalProperties !== true &&
      Object.keys(properties).length > 0
    )
      errors.forbidden(
        `${at}.additionalProperties`,
        "additionalProperties and properties are mutual exclusive",
      );
  }

  #checkChildren(
    schema: JSONSchemaProps,
    at: string,
    context: NodeContext,
    checkChild: (schema: JSONSchemaProps, at: string, context: NodeContext) => void,
  ): void {
    const { additionalProperties, properties = {} } = schema;
    const { scope, isRoot } = context;
    if (typeof additionalProperties === "object")
      checkChild(additionalProperties, `${at}.additionalProperties`, {
        ...context,
        ...(context.inMeta
          ? { noDefaults: "inside additionalProperties applying to object metadata" }
          : {}),
        scope: scope?.values(additionalProperties),
      });
    const asUncorrelated = { uncorrelated: context.uncorrelated ?? at };
    const { "x-kubernetes-map-type": mapType = "granular" } = schema;
    for (const [name, property] of Object.entries(properties)) {
      const meta = (isRoot || schema["x-kubernetes-embedded-resource"]) && metaFields.has(name);
      checkChild(property, `${at}.properties[${name}]`, {
        ...context,
        ...(mapType !== "granular" && mapType !== "atomic" ? asUncorrelated : {}),
        ...(meta
          ? { inMeta: true, ...(isRoot ? { noDefaults: `in top-level ${name}` } : {}) }
          : {}),
        scope: scope?.property(property, name),
      });
    }
    const itemContext = {
      ...context,
      ...(schema["x-kubernetes-list-type"] === "map" ? {} : asUncorrelated),
    };
    const items = itemsOf(schema);
    if (items) checkChild(items, `${at}.items`, { ...itemContext, scope: scope?.items(items) });
    else if (Array.isArray(schema.items))
      for (const [i, item] of schema.items.entries())
        checkChild(item, `${at}.items[${i}]`, { ...itemContext, scope: undefined });
  }
}

const reasons = [
  "FieldValueRequired",
  "FieldValueForbidden",
  "FieldValueInvalid",
  "FieldValueDuplicate",
];
const hasLineBreaks = (text: string) => /[\n\r]/.test(text);

/** Validates a rule's fields other than its expressions. */
function checkRuleFields(schema: JSONSchemaProps, errors: ErrorList, path: string): void {
  for (const [i, given] of (schema["x-kubernetes-validations"] ?? []).entries()) {
    const { rule, message = "", messageExpression = "", reason, fieldPath = "" } = given;
    const at = `${path}.x-kubernetes-validations[${i}]`;
    const trimmedMessage = message.trim();
    if (rule.trim() === "") errors.required(`${at}.rule`, "rule is not specified");
    else if (message !== "" && trimmedMessage === "")
      errors.invalid(`${at}.message`, message, "must be non-empty if specified");
    else if (hasLineBreaks(trimmedMessage))
      errors.invalid(`${at}.message`, message, "must not contain line breaks");
    else if (hasLineBreaks(rule.trim()) && trimmedMessage === "")
      errors.required(`${at}.message`, "message must be specified if rule contains line breaks");
    if (messageExpression !== "" && messageExpression.trim() === "")
      errors.required(
        `${at}.messageExpression`,
        "messageExpression must be non-empty if specified",
      );
    if (reason !== undefined && !reasons.includes(reason))
      errors.notSupported(`${at}.reason`, reason, reasons);
    if (fieldPath === "") continue;
    if (fieldPath.trim() === "")
      errors.invalid(`${at}.fieldPath`, fieldPath, "must be non-empty if specified");
    if (hasLineBreaks(fieldPath))
      errors.invalid(`${at}.fieldPath`, fieldPath, "must not contain line breaks");
    if (structuralConversionError(schema) === undefined && "error" in findField(fieldPath, schema))
      errors.invalid(`${at}.fieldPath`, fieldPath, "must be a valid path");
  }
}
