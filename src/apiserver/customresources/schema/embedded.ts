// Validates embedded resources (x-kubernetes-embedded-resource).

import { isObject } from "../../../api/equal.ts";
import type { JSONSchemaProps } from "../../../api/gen/apiextensions/v1.ts";
import { dns1035Label, pathSegment } from "../../../api/names.ts";
import { parseApiVersion } from "../../../api/object.ts";
import { fieldSchemaOf, itemsOf, type Json } from "../../../api/structural/fields.ts";
import { Errors } from "../../../api/validation/errors.ts";
import { validateObjectMeta } from "../../../api/validation/meta.ts";

/** An embedded resource needs a valid apiVersion, kind and metadata. */
export function checkEmbedded(
  value: Json,
  schema: JSONSchemaProps | undefined,
  errors: Errors,
  at: string,
): void {
  if (!schema || typeof value !== "object" || value === null) return;
  if (Array.isArray(value)) {
    for (const [i, item] of value.entries())
      checkEmbedded(item, itemsOf(schema), errors, `${at}[${i}]`);
    return;
  }
  if (schema["x-kubernetes-embedded-resource"]) checkResource(value, errors, at);
  for (const name in value) {
    const field = value[name]!;
    if (typeof field !== "object") continue;
    const isProperty = schema.properties && Object.hasOwn(schema.properties, name);
    checkEmbedded(
      field,
      fieldSchemaOf(schema, name),
      errors,
      isProperty ? (at === "" ? name : `${at}.${name}`) : `${at}[${name}]`,
    );
  }
}

function checkResource(value: { [name: string]: Json }, errors: Errors, at: string): void {
  const { apiVersion, kind, metadata } = value;
  const detail = errors.gates.has("ErrorsOmitFieldName") ? "" : "must not be empty";
  if (apiVersion === undefined) errors.required(`${at}.apiVersion`, detail);
  if (kind === undefined) errors.required(`${at}.kind`, detail);
  if (apiVersion !== undefined) {
    if (typeof apiVersion !== "string")
      errors.invalid(`${at}.apiVersion`, apiVersion, "must be a string");
    else if (apiVersion === "") errors.invalid(`${at}.apiVersion`, apiVersion, "must not be empty");
    else
      try {
        parseApiVersion(apiVersion);
      } catch (error) {
        errors.invalid(`${at}.apiVersion`, apiVersion, (error as RangeError).message);
      }
  }
  if (kind !== undefined) {
    if (typeof kind !== "string") errors.invalid(`${at}.kind`, kind, "must be a string");
    else if (kind === "") errors.invalid(`${at}.kind`, kind, "must not be empty");
    else {
      const messages = dns1035Label(kind.toLowerCase());
      if (messages.length > 0)
        errors.invalid(
          `${at}.kind`,
          kind,
          `may have mixed case, but should otherwise match: ${messages.join(",")}`,
        );
    }
  }
  if (!isObject(metadata)) return;
  const metadataErrors = new Errors(errors.gates);
  const rules = {
    namespaced: !!metadata.namespace,
    allowUnqualifiedFinalizers: true,
    nameErrors: pathSegment,
  };
  validateObjectMeta(
    rules,
    { ...metadata, name: (metadata.name as string) || "unnamed" },
    metadataErrors,
  );
  for (const error of metadataErrors.list)
    errors.list.push({ ...error, field: `${at}.${error.field}` });
}
