// Converts an aggregated API server's OpenAPI v2 to v3, for servers that publish no v3.
import type { RemoteSwagger } from "../discovery/remote-discovery.ts";
import { isObject } from "../equal.ts";

type Members = Record<string, unknown>;

const METHODS = ["get", "put", "post", "delete", "options", "head", "patch"];

const listOf = (value: unknown): unknown[] => (Array.isArray(value) ? value : []);

const mapValues = (members: unknown, convert: (value: Members, key: string) => unknown): Members =>
  Object.fromEntries(
    Object.entries(isObject(members) ? members : {}).map(([key, value]) => [
      key,
      isObject(value) ? convert(value, key) : value,
    ]),
  );

function schemaOf(given: unknown): unknown {
  if (!isObject(given)) return given;
  const { $ref, ...schema } = given;
  if (schema.properties) schema.properties = mapValues(schema.properties, schemaOf);
  for (const name of ["items", "additionalProperties"]) schema[name] &&= schemaOf(schema[name]);
  schema.allOf &&= listOf(schema.allOf).map(schemaOf);
  if (typeof $ref !== "string") return schema;
  const reference = { $ref: $ref.replace("#/definitions/", "#/components/schemas/") };
  // In v3, the siblings of a reference are ignored.
  return Object.keys(schema).length > 0 ? { ...schema, allOf: [reference] } : reference;
}

function parametersOf(given: unknown): Members[] | undefined {
  const parameters = listOf(given)
    .filter(isObject)
    .filter((one) => one.in !== "body");
  if (parameters.length === 0) return undefined;
  return parameters.map(({ name, in: location, description, required, ...schema }) => ({
    name,
    in: location,
    description,
    required,
    schema: schemaOf(schema),
  }));
}

function contentOf(mediaTypes: unknown, schema: unknown): Members | undefined {
  const types = listOf(mediaTypes);
  if (!schema || types.length === 0) return undefined;
  return Object.fromEntries(types.map((type) => [type, { schema: schemaOf(schema) }]));
}

function operationOf({ consumes, produces, schemes: _, ...operation }: Members): Members {
  const body = listOf(operation.parameters)
    .filter(isObject)
    .find((one) => one.in === "body");
  return {
    ...operation,
    parameters: parametersOf(operation.parameters),
    requestBody: body && { content: contentOf(consumes, body.schema), required: body.required },
    responses: mapValues(operation.responses, ({ description, schema }) => ({
      description,
      content: contentOf(produces, schema),
    })),
  };
}

const pathItemOf = (item: Members): Members => ({
  ...mapValues(item, (value, key) => (METHODS.includes(key) ? operationOf(value) : value)),
  parameters: parametersOf(item.parameters),
});

/** The JSON of a group version's document. */
export const v3TextOf = ({ paths, definitions }: RemoteSwagger, version: string): string =>
  JSON.stringify({
    openapi: "3.0.0",
    info: { title: "Kubernetes", version },
    paths: mapValues(paths, pathItemOf),
    components: { schemas: mapValues(definitions, schemaOf) },
  });
