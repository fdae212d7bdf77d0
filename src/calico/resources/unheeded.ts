// What objects ask for and kubun doesn't heed. Its own definitions have the apiserver
// refuse such fields or warn of them; those that Calico brings along let them in. Pure.
import type { KubeObject } from "../../api/object.ts";
import { allDefinitions } from "./all.ts";
import { isIgnored, isUnsupported } from "./schema.ts";

interface Schema {
  properties?: Readonly<Record<string, Schema>>;
  items?: Schema;
  description?: string;
}

const schemas = new Map(
  allDefinitions.map(({ spec }) => [
    `${spec.group}/${spec.names.kind}`,
    (spec.versions[0]!.schema.openAPIV3Schema as Schema).properties!.spec!,
  ]),
);

/** Paths in the specification, such as "ingress.http", each once. None for a kind that isn't Calico's. */
export function unheeded({ apiVersion = "", kind = "", ...object }: KubeObject): string[] {
  const found = new Set<string>();
  const look = (value: unknown, schema: Schema, path: string) => {
    if (Array.isArray(value)) {
      for (const item of value) look(item, schema.items ?? {}, path);
      return;
    }
    if (!schema.properties || typeof value !== "object" || value === null) return;
    for (const [field, inner] of Object.entries(value)) {
      const own = schema.properties[field];
      const name = path ? `${path}.${field}` : field;
      if (own && !isIgnored(own) && !isUnsupported(own, inner)) look(inner, own, name);
      else if (inner !== undefined && inner !== null) found.add(name);
    }
  };
  look((object as { spec?: unknown }).spec, schemas.get(`${apiVersion.split("/")[0]}/${kind}`) ?? {}, "");
  return [...found];
}
