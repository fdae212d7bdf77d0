import { expect, test } from "bun:test";
import type { JSONSchemaProps } from "../../../api/gen/apiextensions/v1.ts";
import { buildOpenApiSchema } from "./document.ts";

const text = { type: "string" };

/** What OpenAPI says of spec. */
function published(spec: JSONSchemaProps, dialect: 2 | 3): unknown {
  const { properties } = buildOpenApiSchema({ type: "object", properties: { spec } }, dialect);
  return (properties as Record<string, unknown>).spec;
}

test("OpenAPI v2 omits what kubectl would misread", () => {
  expect(published({ type: "object", nullable: true, properties: { a: text } }, 2)).toEqual({});
  expect(
    published(
      { type: "object", "x-kubernetes-preserve-unknown-fields": true, properties: { a: text } },
      2,
    ),
  ).toEqual({
    "x-kubernetes-preserve-unknown-fields": true,
  });
  const chosen = {
    type: "object",
    properties: { a: text, b: { ...text, nullable: true } },
    required: ["a", "b"],
    oneOf: [{ required: ["a"] }],
  };
  expect(published(chosen, 2)).toEqual({
    type: "object",
    properties: { a: text, b: {} },
    required: ["a"],
  });
  expect(published(chosen, 3)).toEqual(chosen);
});

test("embedded resources have apiVersion, kind and metadata", () => {
  const embedded = published(
    { type: "object", "x-kubernetes-embedded-resource": true, properties: { spec: text } },
    3,
  );
  expect(embedded).toMatchObject({
    required: ["kind", "apiVersion"],
    properties: {
      spec: text,
      kind: text,
      metadata: {
        allOf: [{ $ref: "#/components/schemas/io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta" }],
      },
    },
  });
});

test("a kind that preserves unknown fields lists none, or kubectl would reject the others", () => {
  expect(buildOpenApiSchema(undefined, 2)).toEqual({ type: "object" });
});

test("selectable fields are published", () => {
  const selectable = { "x-kubernetes-selectable-fields": [{ fieldPath: "spec.a" }] };
  expect(buildOpenApiSchema({ type: "object" }, 3, ["spec.a"])).toMatchObject(selectable);
  expect(buildOpenApiSchema({ type: "object" }, 2, ["spec.a"])).toMatchObject(selectable);
});
