// The schema of the field in which a value lands, for built-in kinds and CRDs alike.
import { isObject } from "../../api/equal.ts";
import type { CustomResourceDefinition } from "../../api/gen/apiextensions/v1.ts";
import { kindRows } from "../../api/kind-rows.ts";
import { apiVersion } from "../../api/object.ts";
import { type FieldSchema, type MessageSchema, messageSchema } from "../../api/schema.ts";
import { ANY_KEY, fieldsOf, type Slot } from "./outline.ts";

/** The part of an OpenAPI schema that samples need. Without a type, it takes any value. */
export interface Shape {
  readonly type?: string | undefined;
  /** For a built-in message: its name without the package, such as "PodSpec". */
  readonly title?: string | undefined;
  readonly format?: string | undefined;
  readonly enum?: readonly unknown[] | undefined;
  readonly default?: unknown;
  readonly pattern?: string | undefined;
  readonly minLength?: number | undefined;
  readonly maxLength?: number | undefined;
  readonly minimum?: number | undefined;
  readonly maximum?: number | undefined;
  readonly maxItems?: number | undefined;
  readonly items?: Shape | undefined;
  readonly properties?: Readonly<Record<string, Shape>> | undefined;
  readonly additionalProperties?: Shape | boolean | undefined;
  readonly required?: readonly string[] | undefined;
  readonly "x-kubernetes-int-or-string"?: boolean | undefined;
}

const shapesOfForms: Partial<Record<MessageSchema["json"], Shape>> = {
  TIME: { type: "string", format: "date-time" },
  DURATION: { type: "string", format: "duration" },
  QUANTITY: { type: "string", format: "quantity" },
  INT_OR_STRING: { "x-kubernetes-int-or-string": true },
};

function shapeOfMessage(message: MessageSchema): Shape {
  if (message.json !== "OBJECT") return shapesOfForms[message.json] ?? {};
  // A cluster drops the fields of a feature that is off, and an older one refuses new fields.
  const fields = message.jsonFields.filter(({ since, until }) => !since && !until);
  return {
    type: "object",
    title: message.name.split(".").at(-1),
    required: fields.filter(({ required }) => required).map(({ json }) => json),
    // Messages can be recursive.
    get properties(): Record<string, Shape> {
      return Object.fromEntries(fields.map((field) => [field.json, shapeOfField(field)]));
    },
  };
}

function shapeOfElement({ message, type, values, any }: FieldSchema): Shape {
  if (any) return {};
  if (message) return shapeOfMessage(message);
  if (type === "string") return { type, enum: values?.values.filter(Boolean) };
  if (type === "bytes") return { type: "string", format: "byte" };
  return { type: type === "bool" ? "boolean" : "integer" };
}

function shapeOfField(field: FieldSchema): Shape {
  const element = shapeOfElement(field);
  if (field.list) return { type: "array", items: element };
  return field.map ? { type: "object", additionalProperties: element } : element;
}

function shapeIn(shape: Shape | undefined, key: string): Shape | undefined {
  if (shape?.type === "array") return key === ANY_KEY ? shape.items : undefined;
  const { properties = {}, additionalProperties: other } = shape ?? {};
  if (Object.hasOwn(properties, key)) return properties[key];
  return typeof other === "object" ? other : undefined;
}

/** What a template most likely means if it prints its kind. */
const workloadKinds = ["Deployment", "StatefulSet", "DaemonSet"];

/** The schemas that a slot's document may have. */
function documentShapes({ heading }: Slot, crds: readonly CustomResourceDefinition[]): Shape[] {
  const kinds = heading.kinds.length > 0 ? heading.kinds : workloadKinds;
  const isMeant = (kind: string, group: string, version: string): boolean =>
    kinds.includes(kind) &&
    (heading.apiVersions.length === 0 ||
      heading.apiVersions.includes(apiVersion({ group, version })));
  const metadata = shapeOfMessage(messageSchema("k8s.io.apimachinery.pkg.apis.meta.v1.ObjectMeta"));
  const builtin = [...kindRows.values()]
    .filter(({ kind, group, version }) => isMeant(kind, group, version))
    .map(({ message }) => shapeOfMessage(messageSchema(message)));
  const custom = crds.flatMap(({ spec }) =>
    (spec?.versions ?? [])
      .filter(({ name }) => isMeant(spec.names?.kind, spec.group, name))
      .map(({ schema }) => (schema?.openAPIV3Schema ?? {}) as Shape),
  );
  // Every kind has the same metadata, whatever its CRD says.
  const any: Shape = { type: "object", properties: { metadata } };
  return heading.kinds.length > 0 ? [any, ...builtin, ...custom] : builtin;
}

/** Returns nothing for a field that no known kind has. */
export function shapeOf(slot: Slot, crds: readonly CustomResourceDefinition[]): Shape | undefined {
  const fields = fieldsOf(slot);
  // A helper whose caller is not known has no kind either, and may start anywhere.
  if (fields.length === 0 || (slot.heading.kinds.length === 0 && fields[0] !== "spec"))
    return undefined;
  return documentShapes(slot, crds)
    .map((shape) => fields.reduce<Shape | undefined>(shapeIn, shape))
    .find(Boolean);
}

/** Whether a value has the types, the enum values and the fields of a schema. */
export function conforms(value: unknown, shape: Shape | undefined): boolean {
  if (!shape) return false;
  if (shape.enum) return shape.enum.includes(value);
  if (shape.type === undefined)
    return !(shape["x-kubernetes-int-or-string"] && typeof value === "object");
  if (Array.isArray(value))
    return shape.type === "array" && value.every((item) => conforms(item, shape.items));
  if (!isObject(value)) return shape.type.replace("integer", "number") === typeof value;
  const isOpen = !shape.properties && typeof shape.additionalProperties !== "object";
  return (
    shape.type === "object" &&
    (shape.required ?? []).every((key) => key in value) &&
    (isOpen || Object.entries(value).every(([key, each]) => conforms(each, shapeIn(shape, key))))
  );
}
