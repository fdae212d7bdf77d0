// Completes field names and values in a manifest, from the cluster's OpenAPI documents.

export interface Schema {
  type?: string;
  format?: string;
  description?: string;
  properties?: Record<string, Schema>;
  items?: Schema;
  additionalProperties?: Schema | boolean;
  enum?: unknown[];
  required?: string[];
  $ref?: string;
  allOf?: Schema[];
  /** The last part of the `$ref` that led here. */
  name?: string;
  "x-kubernetes-group-version-kind"?: { group: string; version: string; kind: string }[];
}

export interface OpenApiDocument {
  components?: { schemas?: Record<string, Schema> };
}

export interface CursorPosition {
  /** The field names from the manifest's root to the object that contains the cursor. */
  path: string[];
  /** The field whose value is being typed; absent if a field name is being typed. */
  field?: string;
  /** The part of the word before the cursor. */
  word: string;
}

const LINE = /^( *)((?:- +)*)("?)([\w./-]*)\3(:?)(.*)$/;

/** The column of a line's first field, and of its last dash. */
function columnsOf(
  line: string,
): { field: number; dash?: number; name: string; hasColon: boolean } | undefined {
  const [all, spaces = "", dashes = "", , name = "", colon] = LINE.exec(line) ?? [];
  if (!all?.trim() || all.trimStart().startsWith("#")) return undefined;
  const field = spaces.length + dashes.length;
  return {
    field,
    dash: dashes ? spaces.length + dashes.lastIndexOf("-") : undefined,
    name,
    hasColon: colon === ":",
  };
}

/** @param lines the manifest's lines, with the last one cut off at the cursor */
export function cursorPosition(lines: readonly string[]): CursorPosition | undefined {
  const last = lines.at(-1)!;
  const [, spaces, dashes, , name, colon, rest] = LINE.exec(last) ?? [];
  if (spaces === undefined || last.trimStart().startsWith("#")) return undefined;
  const value = colon ? /^ +([\w./-]*)$/.exec(rest!)?.[1] : undefined;
  if (value === undefined && (colon || rest)) return undefined;
  const at = columnsOf(`${spaces}${dashes}x`)!;
  const path: string[] = [];
  // A field that starts left of this column is an ancestor. A list's dashes may be in the same
  // column as its field.
  let limit = at.dash === undefined ? at.field : at.dash + 1;
  for (let i = lines.length - 2; i >= 0 && limit > 0; i--) {
    if (lines[i] === "---") break;
    const line = columnsOf(lines[i]!);
    if (!line) continue;
    const isAncestor = line.field < limit && line.hasColon;
    if (isAncestor) {
      path.unshift(line.name);
      limit = line.field;
    }
    // The list item that contains the cursor starts on this line.
    if (line.dash !== undefined && line.dash < limit && (isAncestor || line.field === limit))
      limit = line.dash + 1;
  }
  return { path, word: value ?? name!, ...(value === undefined ? {} : { field: name }) };
}

/** Resolves `$ref`, also inside `allOf`. */
export function resolveRef({ components }: OpenApiDocument, schema: Schema | undefined): Schema {
  const target = schema?.$ref ?? schema?.allOf?.find(({ $ref }) => $ref)?.$ref;
  if (!target) return schema ?? {};
  const name = target.split("/").at(-1)!;
  return {
    ...resolveRef({ components }, components?.schemas?.[name]),
    name,
    ...(schema?.description ? { description: schema.description } : {}),
  };
}

/** Returns the schema of a field's value, or of its items if it is a list. */
function fieldSchema(document: OpenApiDocument, schema: Schema, field: string): Schema {
  const { properties, additionalProperties } = schema;
  const found = resolveRef(
    document,
    properties?.[field] ??
      (typeof additionalProperties === "object" ? additionalProperties : undefined),
  );
  return found.items ? resolveRef(document, found.items) : found;
}

export interface Suggestion {
  text: string;
  /** The type of a suggested field, such as "string" or "object[]". */
  type?: string;
  description?: string;
}

const typeOf = (document: OpenApiDocument, schema: Schema): string =>
  schema.items
    ? `${resolveRef(document, schema.items).type ?? "object"}[]`
    : (schema.type ?? "object");

export interface GroupVersionKind {
  group: string;
  version: string;
  kind: string;
}

export const schemaOf = (document: OpenApiDocument, gvk: GroupVersionKind): Schema | undefined =>
  Object.values(document.components?.schemas ?? {}).find((schema) =>
    schema["x-kubernetes-group-version-kind"]?.some(
      ({ group, version, kind }) =>
        group === gvk.group && version === gvk.version && kind === gvk.kind,
    ),
  );

/** Returns the field names or values that are valid at the cursor. */
export function suggestions(
  document: OpenApiDocument,
  gvk: GroupVersionKind,
  position: CursorPosition,
): Suggestion[] {
  const root = schemaOf(document, gvk);
  if (!root) return [];
  const parent = position.path.reduce(
    (schema, field) => fieldSchema(document, schema, field),
    resolveRef(document, root),
  );
  if (position.field === undefined)
    return Object.entries(parent.properties ?? {}).map(([text, schema]) => {
      const field = resolveRef(document, schema);
      return {
        text,
        type: typeOf(document, field),
        description: schema.description ?? field.description,
      };
    });
  const { type, enum: values } = fieldSchema(document, parent, position.field);
  return (type === "boolean" ? [true, false] : (values ?? [])).map((value) => ({
    text: String(value),
  }));
}
