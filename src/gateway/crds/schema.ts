// Builders for the OpenAPI schemas of CRDs.

export type Schema = Readonly<Record<string, unknown>>;

export const string = (maxLength: number, pattern?: string): Schema => ({
  type: "string",
  minLength: 1,
  maxLength,
  ...(pattern && { pattern }),
});
export const stringAllowingEmpty = (maxLength: number, pattern?: string): Schema => ({
  type: "string",
  maxLength,
  ...(pattern && { pattern }),
});
export const anyString: Schema = { type: "string" };
export const oneOf = (...values: readonly string[]): Schema => ({ type: "string", enum: values });

export const int32 = (minimum?: number, maximum?: number): Schema => ({
  type: "integer",
  format: "int32",
  ...(minimum !== undefined && { minimum }),
  ...(maximum !== undefined && { maximum }),
});

/** A property is [schema, description], and required if its name ends in "!". */
export function object(
  properties: Readonly<Record<string, readonly [schema: Schema, description: string]>>,
): Schema {
  const required = Object.keys(properties).flatMap((name) =>
    name.endsWith("!") ? name.slice(0, -1) : [],
  );
  const described = Object.entries(properties).map(([name, [schema, description]]) => [
    name.replace(/!$/, ""),
    { ...schema, description },
  ]);
  return {
    type: "object",
    properties: Object.fromEntries(described),
    ...(required.length > 0 && { required: required.sort() }),
  };
}

const array = (type: string, items: Schema, maxItems?: number): Schema => ({
  type: "array",
  items,
  ...(maxItems && { maxItems }),
  "x-kubernetes-list-type": type,
});
export const list = (items: Schema, maxItems?: number): Schema => array("atomic", items, maxItems);
export const set = (items: Schema, maxItems?: number): Schema => array("set", items, maxItems);
export const keyedList = (key: string, items: Schema, maxItems: number): Schema => ({
  ...array("map", items, maxItems),
  "x-kubernetes-list-map-keys": [key],
});
export const map = (values: Schema, maxProperties?: number): Schema => ({
  type: "object",
  additionalProperties: values,
  ...(maxProperties && { maxProperties }),
});

export const nonEmpty = (schema: Schema): Schema => ({ ...schema, minItems: 1 });
export const withDefault = (schema: Schema, value: unknown): Schema => ({
  ...schema,
  default: value,
});

/** A CEL rule, and the message for a value that breaks it. */
export type CelRule = readonly [rule: string, message: string];

export const withValidations = (schema: Schema, ...checks: readonly CelRule[]): Schema => ({
  ...schema,
  "x-kubernetes-validations": checks.map(([rule, message]) => ({ rule, message })),
});

/** The field is present if and only if the object's type has this value. */
export const unionMemberRule = (field: string, type: string): CelRule => [
  `has(self.${field}) == (self.type == '${type}')`,
  `${field} must be set if and only if type is ${type}`,
];
