// During a server-side apply, the API server converts objects from which it has removed fields,
// even required ones. An author's typed conversion cannot take such an object, so it is called
// with two different values for each missing field. The result is what does not depend on them.
import { deepEqual, isObject } from "../../api/equal.ts";
import { type Content, mapped, type Resource, type Schema, schemaAt } from "./schema-fit.ts";

/** Server-side apply leaves a null in place of an object or list that it has emptied. */
export const withEmptied = <T extends Content>(content: T, root: Schema): T =>
  mapped(content, root, (value, { nullable, type = "" } = {}) =>
    value === null && !nullable ? ({ object: {}, array: [] }[type] ?? null) : value,
  );

/** A value of the schema's type. The two variants differ in each field. */
function probe(schema: Schema = {}, variant: 0 | 1): unknown {
  if (schema.enum?.length) return schema.enum.at(-variant);
  if (schema.type === "object") return completed({}, schema, variant);
  if (schema.type === "array") return variant ? [probe(schemaAt(schema, ["0"]), variant)] : [];
  if (schema.type === "boolean") return variant === 1;
  return schema.type === "string" ? String(variant + 1) : variant + 1;
}

/** A copy with a value for each missing field that the type promises. */
const completed = (content: Content, root: Schema, variant: 0 | 1): Content =>
  mapped(content, root, (value, { properties = {}, required = [] } = {}) => {
    if (!isObject(value)) return value;
    const missing = Object.entries(properties)
      .filter(([name, field]) => required.includes(name) || field.default !== undefined)
      .filter(([name]) => value[name] === undefined)
      .map(([name, field]) => [name, probe(field, variant)]);
    return { ...value, ...Object.fromEntries(missing) };
  });

function commonPart(a: unknown, b: unknown): unknown {
  if (deepEqual(a, b)) return a;
  if (Array.isArray(a) && Array.isArray(b) && a.length === b.length) {
    const items = a.map((item, i) => commonPart(item, b[i]));
    return items.includes(undefined) ? undefined : items;
  }
  if (!isObject(a) || !isObject(b)) return undefined;
  const members = Object.keys(a)
    .map((name) => [name, commonPart(a[name], b[name])])
    .filter(([, member]) => member !== undefined);
  return members.length > 0 ? Object.fromEntries(members) : undefined;
}

export const isPartial = ({ spec }: Content, schema: Schema): boolean =>
  !deepEqual(completed({ spec }, schema, 0), { spec });

/** Calls `convert` only with complete contents. A stored status can lack fields too. */
export function convertedPart(
  content: Content,
  schema: Schema,
  convert: (whole: Content) => Content,
  { uid, managedFields }: Resource["metadata"],
): Content {
  const first = completed(content, schema, 0);
  if (deepEqual(first, content)) return convert(content);
  try {
    return commonPart(convert(first), convert(completed(content, schema, 1))) ?? {};
  } catch (error) {
    // An apply can strip the metadata too. It looks only at which fields a result has.
    const isApplied = managedFields?.some(({ operation }) => operation === "Apply") ?? !uid;
    if (isApplied && isPartial(content, schema)) return content;
    throw error;
  }
}
