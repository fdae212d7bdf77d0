// Writes kubeconform's strict schemas from a cluster's OpenAPI document, so that it needs no network.
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

interface Schema {
  $ref?: string;
  type?: string | string[];
  format?: string;
  properties?: Record<string, Schema>;
  items?: Schema;
  additionalProperties?: Schema | boolean;
  required?: string[];
  "x-kubernetes-group-version-kind"?: { group: string; version: string; kind: string }[];
}

export interface OpenApi {
  definitions: Record<string, Schema>;
}

function strict(schema: Schema, api: OpenApi, parents: readonly string[] = []): Schema {
  const { $ref, type, format, properties, items, additionalProperties, required } = schema;
  if ($ref) {
    const name = $ref.split("/").at(-1)!;
    if (parents.includes(name) || name.endsWith(".Quantity")) return {};
    return strict(api.definitions[name]!, api, [...parents, name]);
  }
  if (format === "int-or-string") return { type: ["string", "integer"] };
  const convert = (each: Schema): Schema => strict(each, api, parents);
  const values =
    typeof additionalProperties === "object" ? convert(additionalProperties) : !properties;
  return {
    type: type && [...[type].flat(), "null"],
    required,
    items: items && convert(items),
    properties:
      properties &&
      Object.fromEntries(Object.entries(properties).map(([name, each]) => [name, convert(each)])),
    additionalProperties: values,
  };
}

/** Returns the value for kubeconform's `-schema-location`. */
export function writeSchemas(api: OpenApi, directory: string): string {
  mkdirSync(directory, { recursive: true });
  for (const schema of Object.values(api.definitions))
    for (const { group, version, kind } of schema["x-kubernetes-group-version-kind"] ?? []) {
      const name = [kind.toLowerCase(), group.split(".")[0], version].filter(Boolean).join("-");
      writeFileSync(join(directory, `${name}.json`), JSON.stringify(strict(schema, api)));
    }
  return join(directory, "{{.ResourceKind}}{{.KindSuffix}}.json");
}
