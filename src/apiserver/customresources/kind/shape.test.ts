import { expect, test } from "bun:test";
import { apply, updateManagedFields } from "../../../api/apply/mod.ts";
import { decodeJson } from "../../../api/codec/json.ts";
import { buildMessageSchema } from "./shape.ts";

const schema = buildMessageSchema("com.example.v1.Widget", {
  type: "object",
  properties: {
    timeout: { type: "string", format: "duration" },
    tags: { type: "array", "x-kubernetes-list-type": "set", items: { type: "string" } },
  },
});
const options = {
  schema,
  apiVersion: "example.com/v1",
  manager: "one",
  time: "2026-01-01T00:00:00Z",
};
const widget = {
  apiVersion: "example.com/v1",
  kind: "Widget",
  metadata: { name: "a" },
  timeout: "1h",
};
const managedFields = updateManagedFields(undefined, widget, options);
const stored = { ...widget, metadata: { name: "a", managedFields } };

test("a write that does not fit the merge type changes no managers", () => {
  expect(updateManagedFields(undefined, { ...widget, timeout: [] }, options)).toBeUndefined();
  expect(
    updateManagedFields(stored, { ...stored, timeout: [] }, { ...options, manager: "two" }),
  ).toBe(managedFields);
});

test("a write with duplicates in a set is recorded", () => {
  expect(
    updateManagedFields(stored, { ...stored, tags: ["a", "a"] }, { ...options, manager: "two" }),
  ).toHaveLength(2);
});

test("an apply fails if the stored object does not fit the merge type", () => {
  expect(() => apply({ ...stored, timeout: [] }, widget, options)).toThrow(
    "failed to create typed live object (/a; example.com/v1, Kind=Widget): .timeout: expected any scalar",
  );
  expect(() => apply({ ...widget, timeout: [] }, widget, options)).toThrow(
    "failed to create manager for existing fields",
  );
});

test("a wrong type in an embedded resource's metadata or kind is reported with its path", () => {
  const items = { type: "object", "x-kubernetes-embedded-resource": true };
  const box = buildMessageSchema("com.example.v1.Box", {
    type: "object",
    properties: { list: { type: "array", items } },
  });
  expect(() => decodeJson(box, { list: [{ metadata: { name: 1 } }] })).toThrow(
    'list[0].metadata: Invalid value: {"name":1}: json: cannot unmarshal number into Go struct field ObjectMeta.name of type string',
  );
  expect(() => decodeJson(box, { list: [{ kind: 1 }] })).toThrow(
    "list[0].kind: Invalid value: 1: must be a string",
  );
});
