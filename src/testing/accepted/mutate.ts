// Changes one field of an object at random, by the OpenAPI schema that the API server publishes.
import { integer, text, type ValueSource } from "./values.ts";

export interface Schema {
  type?: string;
  format?: string;
  enum?: unknown[];
  required?: string[];
  properties?: Record<string, Schema>;
  additionalProperties?: Schema;
  items?: Schema;
  allOf?: Schema[];
  $ref?: string;
  "x-kubernetes-int-or-string"?: boolean;
  "x-kubernetes-group-version-kind"?: { kind: string }[];
}

type Container = Record<string, unknown>;

/** A place in an object that has a value, or could have one. */
interface Slot {
  parent: Container;
  key: string;
  /** The name of the field, also for the items of its list. */
  field: string;
  schema: Schema;
}

const texts: Schema = { type: "object", additionalProperties: { type: "string" } };
/** The rest of the metadata identifies the object, or would keep it from being deleted. */
const metadata: Schema = { type: "object", properties: { labels: texts, annotations: texts } };

const MAX_DEPTH = 4;

export class Mutator {
  readonly #schemas: Readonly<Record<string, Schema>>;
  readonly #root: Schema;

  /** @param schemas the components of the OpenAPI document that has the kind */
  constructor(schemas: Readonly<Record<string, Schema>>, kind: string) {
    this.#schemas = schemas;
    const { properties = {} } = Object.values(schemas).find((schema) =>
      schema["x-kubernetes-group-version-kind"]?.some((each) => each.kind === kind),
    )!;
    const { apiVersion: _, kind: __, ...fields } = properties;
    this.#root = { type: "object", properties: { ...fields, metadata } };
  }

  mutate(object: object, source: ValueSource): void {
    const { random } = source;
    const present: Slot[] = [];
    const absent: Slot[] = [];
    this.#findSlots(object as Container, "", this.#root, present, absent);
    const isNew = present.length === 0 || (absent.length > 0 && random.chance(0.3));
    const { parent, key, field, schema } = random.pick(isNew ? absent : present);
    const value = parent[key];
    if (Array.isArray(value) && value.length > 0 && random.chance(0.6))
      value.push(
        random.chance(0.5)
          ? structuredClone(random.pick(value))
          : this.#generate(this.#resolve(schema.items!), field, source, 1),
      );
    else if (!isNew && !Array.isArray(parent) && random.chance(0.15)) delete parent[key];
    else parent[key] = this.#generate(schema, field, source, 0, value);
  }

  #resolve(schema: Schema): Schema {
    const reference = schema.$ref ?? schema.allOf?.[0]?.$ref;
    if (!reference) return schema;
    if (reference.endsWith(".Quantity")) return { enum: ["0", "1n", "1", "1Mi", "8Ei"] };
    return this.#schemas[reference.split("/").at(-1)!]!;
  }

  #findSlots(parent: Container, name: string, of: Schema, present: Slot[], absent: Slot[]): void {
    for (const key of Object.keys(of.properties ?? parent)) {
      const inner = of.properties?.[key] ?? of.items ?? of.additionalProperties;
      if (typeof inner !== "object") continue;
      const schema = this.#resolve(inner);
      const slot = { parent, key, field: of.items ? name : key, schema };
      const value = parent[key];
      if (value === undefined || value === null) absent.push(slot);
      else if (typeof value !== "object" || Array.isArray(value)) present.push(slot);
      if (typeof value === "object" && value !== null)
        this.#findSlots(value as Container, slot.field, schema, present, absent);
    }
  }

  #generate(
    schema: Schema,
    field: string,
    source: ValueSource,
    depth: number,
    present?: unknown,
  ): unknown {
    const { random } = source;
    const inner = (of: Schema, name: string): unknown =>
      this.#generate(this.#resolve(of), name, source, depth + 1);
    if (schema.enum) return random.pick(schema.enum);
    if (schema["x-kubernetes-int-or-string"] || schema.format === "int-or-string")
      return random.chance(0.5) ? integer(source, false) : text(source, field);
    if (schema.format === "date-time") return "2020-01-01T00:00:00Z";
    if (schema.format === "byte") return Buffer.from(text(source, field)).toString("base64");
    switch (schema.type) {
      case "boolean":
        return present === undefined ? random.chance(0.7) : !present;
      case "integer":
      case "number":
        return integer(source, schema.format !== "int32");
      case "string":
        return text(source, field, present as string | undefined);
      case "array":
        return Array.from({ length: random.pick([0, 1, 1, 1, 2]) }, () =>
          inner(schema.items!, field),
        );
    }
    if (typeof schema.additionalProperties === "object")
      return { app: inner(schema.additionalProperties, field) };
    const fields = Object.entries(schema.properties ?? {});
    const share = depth < MAX_DEPTH ? 1.2 / fields.length : 0;
    return Object.fromEntries(
      fields
        .filter(([name]) => schema.required?.includes(name) || random.chance(share))
        .map(([name, of]) => [name, inner(of, name)]),
    );
  }
}
