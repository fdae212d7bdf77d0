// Builds the published OpenAPI schema of a custom resource, without the features that kubectl
// cannot handle.
import type { JSONSchemaProps } from "../../../api/gen/apiextensions/v1.ts";
import { type Dialect, schemaRef, typeMeta } from "../../../api/openapi/schemas.ts";
import { messageSchema } from "../../../api/schema.ts";
import { fieldSchemaOf, itemsOf } from "../../../api/structural/fields.ts";
import { intOrString, isIntOrString } from "../schema/structural.ts";

type Document = Record<string, unknown>;

const objectMeta = messageSchema("k8s.io.apimachinery.pkg.apis.meta.v1.ObjectMeta");

function resourceFields(dialect: Dialect): Document {
  const metadata = schemaRef(objectMeta, dialect);
  // Upstream's conformance suite looks for the first words of this description.
  const description = "Standard object's metadata, such as its name and its labels.";
  return {
    ...typeMeta,
    metadata: dialect === 3 ? { allOf: [metadata], description } : { ...metadata, description },
  };
}

/**
 * The schema of a kind.
 * @param schema undefined if the CRD preserves all unknown fields
 * @param selectable the field paths that can be used in field selectors
 */
export function buildOpenApiSchema(
  schema: JSONSchemaProps | undefined,
  dialect: Dialect,
  selectable: readonly string[] = [],
): Document {
  const document = describe(schema, dialect);
  if (selectable.length > 0)
    document["x-kubernetes-selectable-fields"] = selectable.map((fieldPath) => ({ fieldPath }));
  return document;
}

function describe(schema: JSONSchemaProps | undefined, dialect: Dialect): Document {
  // If the schema listed any property, kubectl would reject all unlisted ones.
  if (!schema || (dialect === 2 && schema["x-kubernetes-preserve-unknown-fields"]))
    return { type: "object" };
  const { properties = {}, ...rest } = toOpenApi(schema, dialect) as { properties?: Document };
  return { ...rest, properties: { ...properties, ...resourceFields(dialect) } };
}

/** The published keywords, other than those with subschemas. */
const publishedKeywords = [
  "description",
  "type",
  "format",
  "title",
  "maximum",
  "exclusiveMaximum",
  "minimum",
  "exclusiveMinimum",
  "maxLength",
  "minLength",
  "pattern",
  "maxItems",
  "minItems",
  "uniqueItems",
  "multipleOf",
  "enum",
  "maxProperties",
  "minProperties",
  "required",
  "default",
  "externalDocs",
  "example",
  "x-kubernetes-preserve-unknown-fields",
  "x-kubernetes-embedded-resource",
  "x-kubernetes-int-or-string",
  "x-kubernetes-list-map-keys",
  "x-kubernetes-list-type",
  "x-kubernetes-map-type",
  "x-kubernetes-validations",
] as const satisfies readonly (keyof JSONSchemaProps)[];

function toOpenApi(schema: JSONSchemaProps, dialect: Dialect): Document {
  const document: Document = {};
  for (const name of publishedKeywords)
    if (schema[name] !== undefined) document[name] = schema[name];
  const { nullable, properties, additionalProperties } = schema;
  const items = itemsOf(schema);
  const preservesUnknown = schema["x-kubernetes-preserve-unknown-fields"] === true;
  const omitsSubschemas = dialect === 2 && (nullable || preservesUnknown);
  if (items && !omitsSubschemas) document.items = toOpenApi(items, dialect);
  if (properties && !omitsSubschemas && Object.keys(properties).length > 0)
    document.properties = convertProperties(properties, dialect);
  if (typeof additionalProperties === "object")
    document.additionalProperties = toOpenApi(additionalProperties, dialect);
  else if (additionalProperties !== undefined) document.additionalProperties = additionalProperties;
  if (dialect === 3) {
    if (nullable) document.nullable = true;
    for (const name of ["allOf", "anyOf", "oneOf"] as const)
      if (schema[name]) document[name] = schema[name].map((s) => toOpenApi(s, dialect));
    if (schema.not) document.not = toOpenApi(schema.not, dialect);
    const namesTypes = isIntOrString(schema.anyOf) || isIntOrString(schema.allOf?.[0]?.anyOf);
    if (schema["x-kubernetes-int-or-string"] && !namesTypes) {
      if (schema.anyOf)
        document.allOf = [{ anyOf: intOrString }, ...((document.allOf as Document[]) ?? [])];
      else document.anyOf = intOrString;
    }
  } else {
    if (
      nullable ||
      (document.type === "array" && !document.items) ||
      (preservesUnknown && document.type === "object")
    )
      delete document.type;
    const required = (schema.required ?? []).filter(
      (name) => omitsSubschemas || !fieldSchemaOf(schema, name)?.nullable,
    );
    if (required.length > 0) document.required = required;
    else delete document.required;
  }
  if (schema["x-kubernetes-embedded-resource"] && !(dialect === 2 && preservesUnknown)) {
    document.properties = {
      ...(document.properties as Document | undefined),
      ...resourceFields(dialect),
    };
    document.required = [
      ...new Set([...((document.required as string[] | undefined) ?? []), "kind", "apiVersion"]),
    ];
  }
  return document;
}

const convertProperties = (
  properties: Readonly<Record<string, JSONSchemaProps>>,
  dialect: Dialect,
): Document =>
  Object.fromEntries(
    Object.entries(properties).map(([name, schema]) => [name, toOpenApi(schema, dialect)]),
  );
