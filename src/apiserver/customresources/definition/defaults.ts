// Validates the default values in a CRD's schema.
import { copy, deepEqual } from "../../../api/equal.ts";
import type { JSONSchemaProps } from "../../../api/gen/apiextensions/v1.ts";
import { aggregateMessages } from "../../../api/status.ts";
import { checkSchema } from "../../../api/structural/check.ts";
import { itemsOf, type Json, prune } from "../../../api/structural/fields.ts";
import { checkRules, compileRules } from "../../../api/structural/rules.ts";
import { Errors } from "../../../api/validation/errors.ts";
import { checkEmbedded } from "../schema/embedded.ts";
import { someSchema } from "./walk.ts";

const metaFields: ReadonlySet<string> = new Set(["apiVersion", "kind", "metadata"]);

/** Prunes a value that need not be a whole resource. */
function pruned(value: Json, schema: JSONSchemaProps): Json {
  const holder: { value: Json } = { value: copy<unknown>(value) as Json };
  prune(holder, { properties: { value: schema } });
  return holder.value;
}

export const hasUnprunedDefault = (schema: JSONSchemaProps): boolean =>
  schema.default !== undefined &&
  schema.default !== null &&
  !deepEqual(pruned(schema.default as Json, schema), schema.default);

interface DefaultsOptions {
  /** Whether defaults may contain fields that are not in the schema. */
  readonly allowsUnpruned: boolean;
  /** Whether the schema differs from the stored one. */
  readonly isNew: boolean;
}

export function checkDefaults(
  schema: JSONSchemaProps,
  errors: Errors,
  at: string,
  options: DefaultsOptions,
): void {
  check(schema, errors, at, options, undefined, true);
}

/** Builds the fields of a resource that has a value at some place in its metadata, kind or apiVersion. */
type Surround = (value: Json) => Json;

/** Reports a default that would make an embedded resource invalid. Returns whether it is valid. */
function checkInResource(value: Json, surround: Surround, errors: Errors, at: string): boolean {
  const resource = {
    apiVersion: "validation/v1",
    kind: "Validation",
    ...(surround(value) as object),
  };
  const found = new Errors(errors.gates);
  checkEmbedded(resource, { "x-kubernetes-embedded-resource": true }, found, "");
  const messages = found.list.map(
    ({ field, message }) => `${field.replace(/^\./, "")}: ${message}`,
  );
  if (messages.length > 0)
    errors.invalid(at, value, `must result in valid metadata: ${aggregateMessages(messages)}`);
  return messages.length === 0;
}

/** @param inMeta set inside a resource's metadata, kind or apiVersion */
function check(
  schema: JSONSchemaProps,
  errors: Errors,
  at: string,
  options: DefaultsOptions,
  inMeta: Surround | undefined,
  isRoot: boolean,
): void {
  const isResource = isRoot || schema["x-kubernetes-embedded-resource"] === true;
  if (schema.default !== undefined && schema.default !== null) {
    if (!inMeta && !options.allowsUnpruned && hasUnprunedDefault(schema))
      errors.invalid(`${at}.default`, schema.default, "must not have unknown fields");
    // A CRD that already has such a default must remain updatable.
    const isValid =
      !inMeta ||
      !options.isNew ||
      checkInResource(schema.default as Json, inMeta, errors, `${at}.default`);
    if (isValid)
      checkValue(
        schema.default as Json,
        schema,
        errors,
        `${at}.default`,
        isResource,
        options.isNew,
      );
  }
  const items = itemsOf(schema);
  const inItem = inMeta && !isResource ? (value: Json) => inMeta([value]) : undefined;
  if (items) check(items, errors, `${at}.items`, options, inItem, false);
  for (const [name, property] of Object.entries(schema.properties ?? {})) {
    const inField: Surround = (value) => ({ [name]: value });
    const inResource = metaFields.has(name) ? inField : undefined;
    const meta = isResource ? inResource : inMeta && ((value: Json) => inMeta(inField(value)));
    check(property, errors, `${at}.properties[${name}]`, options, meta, false);
  }
}

/**
 * Upstream does not enforce x-kubernetes-int-or-string in a default, but only in the objects that
 * get it.
 */
function withoutIntOrString(schema: JSONSchemaProps): JSONSchemaProps {
  if (!someSchema(schema, (nested) => nested["x-kubernetes-int-or-string"] === true)) return schema;
  const relaxed = copy(schema);
  someSchema(relaxed, (nested) => {
    delete nested["x-kubernetes-int-or-string"];
    return false;
  });
  return relaxed;
}

/**
 * Validates a default in three stages: embedded resources, the schema, then CEL rules. Stops at the
 * first stage that has errors.
 */
function checkValue(
  value: Json,
  schema: JSONSchemaProps,
  errors: Errors,
  at: string,
  isResource: boolean,
  isNew: boolean,
): void {
  const valueErrors = new Errors(errors.gates);
  checkEmbedded(
    value,
    { ...schema, "x-kubernetes-embedded-resource": isResource },
    valueErrors,
    "",
  );
  const hasValidMetadata = valueErrors.list.length === 0;
  if (hasValidMetadata) checkSchema(value, withoutIntOrString(schema), valueErrors);
  // In schema errors, upstream puts a dot even before a list index: "default.[0]".
  const indexSeparator = hasValidMetadata && valueErrors.list.length > 0 ? "." : "";
  if (valueErrors.list.length === 0) {
    const rules = compileRules(schema, isResource, { isNew, version: errors.gates.version });
    const asUpdate = checkRules(value, rules, value, errors.gates).errors;
    valueErrors.list.push(
      ...(asUpdate.length > 0
        ? asUpdate
        : checkRules(value, rules, undefined, errors.gates).errors),
    );
  }
  for (const { reason, field, message } of valueErrors.list) {
    const path = field.replace(/^\./, "");
    errors.list.push({
      reason,
      field:
        path === "" || path === "<nil>"
          ? at
          : `${at}${path.startsWith("[") ? indexSeparator : "."}${path}`,
      message,
    });
  }
}
