// Finds the fields of an object that kubun does not implement. kubun's CRDs reject or warn of them,
// but upstream's accept them.
import type { KubeObject } from "../../api/object.ts";
import { calicoCrds } from "./all.ts";
import { isIgnored, isUnsupported } from "./schema.ts";

interface Schema {
  properties?: Readonly<Record<string, Schema>>;
  items?: Schema;
  description?: string;
}

const schemas = new Map(
  calicoCrds.map(({ spec }) => [
    `${spec.group}/${spec.names.kind}`,
    (spec.versions[0]!.schema.openAPIV3Schema as Schema).properties!.spec!,
  ]),
);

/**
 * Returns the unique paths of unsupported spec fields, such as "ingress.http". The list is empty
 * for kinds that are not Calico's.
 */
export function unsupportedFields({ apiVersion = "", kind = "", ...object }: KubeObject): string[] {
  const found = new Set<string>();
  const visit = (value: unknown, schema: Schema, path: string) => {
    if (Array.isArray(value)) {
      for (const item of value) visit(item, schema.items ?? {}, path);
      return;
    }
    if (!schema.properties || typeof value !== "object" || value === null) return;
    for (const [field, inner] of Object.entries(value)) {
      const fieldSchema = schema.properties[field];
      const name = path ? `${path}.${field}` : field;
      if (fieldSchema && !isIgnored(fieldSchema) && !isUnsupported(fieldSchema, inner))
        visit(inner, fieldSchema, name);
      else if (inner !== undefined && inner !== null) found.add(name);
    }
  };
  visit(
    (object as { spec?: unknown }).spec,
    schemas.get(`${apiVersion.split("/")[0]}/${kind}`) ?? {},
    "",
  );
  return [...found];
}
