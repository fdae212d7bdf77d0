import { expect, test } from "bun:test";
import { messageSchema } from "../schema.ts";
import { withEmptyFields } from "./empty-fields.ts";

const pod = messageSchema("k8s.io.api.core.v1.Pod");
const jsonSchema = messageSchema(
  "k8s.io.apiextensions_apiserver.pkg.apis.apiextensions.v1.JSONSchemaProps",
);
const podWith = (container: object) => ({
  spec: { ephemeralContainers: [{ name: "debug", ...container }] },
});

test.each([
  ["list in a list's element", pod, podWith({}), podWith({ ports: [] })],
  ["map in a struct", pod, podWith({ resources: {} }), podWith({ resources: { limits: {} } })],
  [
    "map in a nested JSON schema",
    jsonSchema,
    { properties: { a: { items: {} } } },
    { properties: { a: { items: { dependencies: {} } } } },
  ],
])("an empty %s is restored", (_, schema, decoded, sent) => {
  expect(withEmptyFields<object>(schema, decoded, sent)).toEqual(sent);
});

test("an object that was sent without empty collections is not copied", () => {
  const decoded = podWith({ resources: {} });
  expect(withEmptyFields(pod, decoded, podWith({ resources: {} }))).toBe(decoded);
});
