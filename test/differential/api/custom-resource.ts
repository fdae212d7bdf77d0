// A CRD with two versions and every feature of a structural schema, and the schema by which its
// objects are edited.
import { type FieldSchema, MessageSchema, messageSchema } from "../../../src/api/schema.ts";

export interface Schema {
  type?: string;
  properties?: Record<string, Schema>;
  items?: Schema;
  additionalProperties?: Schema;
  required?: string[];
  enum?: string[];
  [keyword: string]: unknown;
}

const string: Schema = { type: "string" };
const integer: Schema = { type: "integer" };
const object = (properties: Record<string, Schema>, more?: Schema): Schema => ({
  type: "object",
  properties,
  ...more,
});
const list = (items: Schema, more?: Schema): Schema => ({
  type: "array",
  items,
  maxItems: 8,
  ...more,
});
const rule = (rule: string): Schema => ({ "x-kubernetes-validations": [{ rule }] });

const port = object(
  { name: string, protocol: { ...string, default: "TCP" }, number: { ...integer, minimum: 1 } },
  { required: ["name"] },
);

const specFields: Record<string, Schema> = {
  replicas: { ...integer, format: "int32", minimum: 0 },
  mode: { ...string, enum: ["Fast", "Safe"] },
  host: { ...string, pattern: "^[a-z.]+$", maxLength: 20 },
  cidr: { ...string, format: "cidr" },
  fixed: { ...string, maxLength: 64, ...rule("self == oldSelf") },
  enabled: { type: "boolean", nullable: true },
  size: { "x-kubernetes-int-or-string": true },
  range: object(
    { min: { ...integer, default: 1 }, max: { ...integer, default: 100 } },
    rule("self.min <= self.max"),
  ),
  ports: list(port, {
    "x-kubernetes-list-type": "map",
    "x-kubernetes-list-map-keys": ["name", "protocol"],
  }),
  tags: list(string, { "x-kubernetes-list-type": "set" }),
  args: list(string),
  selector: { type: "object", additionalProperties: string, "x-kubernetes-map-type": "atomic" },
  limits: {
    type: "object",
    additionalProperties: object({ value: integer, unit: string }),
    maxProperties: 4,
  },
  source: object(
    { url: string, path: string },
    { oneOf: [{ required: ["url"] }, { required: ["path"] }] },
  ),
  config: { type: "object", "x-kubernetes-preserve-unknown-fields": true },
};

const status = object({ replicas: integer, phase: string, ports: specFields.ports! });

/** v1 is stored. It has a default that v2 lacks, and lacks a field that v2 has. */
const schemas = {
  v1: object({ spec: object({ ...specFields, policy: { ...string, default: "Keep" } }), status }),
  v2: object({ spec: object({ ...specFields, policy: string, onlyInV2: string }), status }),
};

export const definition = {
  apiVersion: "apiextensions.k8s.io/v1",
  kind: "CustomResourceDefinition",
  metadata: { name: "widgets.example.com" },
  spec: {
    group: "example.com",
    scope: "Namespaced",
    names: { kind: "Widget", plural: "widgets" },
    versions: Object.entries(schemas).map(([name, openAPIV3Schema]) => ({
      name,
      served: true,
      storage: name === "v1",
      schema: { openAPIV3Schema },
      subresources: {
        status: {},
        scale: { specReplicasPath: ".spec.replicas", statusReplicasPath: ".status.replicas" },
      },
      additionalPrinterColumns: [
        { name: "Replicas", type: "integer", jsonPath: ".spec.replicas" },
        { name: "Port", type: "string", jsonPath: ".spec.ports[*].name", priority: 1 },
        { name: "Enabled", type: "boolean", jsonPath: ".spec.enabled" },
      ],
    })),
  },
};

function fieldOf(json: string, schema: Schema): FieldSchema {
  if (schema.items) return { ...fieldOf(json, schema.items), list: true };
  if (schema.additionalProperties)
    return { ...fieldOf(json, schema.additionalProperties), map: true };
  const field = { json, number: 0 };
  if (schema.properties)
    return { ...field, message: new MessageSchema(json, () => ({ fields: fieldsOf(schema) })) };
  if (schema.type === "string")
    return { ...field, type: "string", values: schema.enum && { name: json, values: schema.enum } };
  if (schema.type === "integer" || schema.type === "boolean")
    return { ...field, type: schema.type === "integer" ? "int32" : "bool" };
  return {
    ...field,
    message: new MessageSchema(json, () => ({ json: schema.type ? "RAW_JSON" : "INT_OR_STRING" })),
  };
}

const fieldsOf = ({ properties = {}, required = [] }: Schema): FieldSchema[] =>
  Object.entries(properties).map(([name, schema]) => ({
    ...fieldOf(name, schema),
    required: required.includes(name),
  }));

const metadata: FieldSchema = {
  json: "metadata",
  number: 0,
  message: messageSchema("k8s.io.apimachinery.pkg.apis.meta.v1.ObjectMeta"),
};

/** That of v2, so that objects of v1 sometimes have an unknown field. */
export const widgetSchema = new MessageSchema("Widget", () => ({
  fields: [metadata, ...fieldsOf(schemas.v2)],
}));
