import { expect, test } from "bun:test";
import { withSelectors } from "./selection.ts";

const secrets = { group: "", version: "v1", resource: "secrets" };

test("a request is authorized with each selector that it has", () => {
  expect(withSelectors(secrets, "list", {})).toEqual(secrets);
  expect(withSelectors(secrets, "list", { labelSelector: "a" }).labelSelector).toEqual([
    { key: "a", operator: "exists", values: [] },
  ]);
  expect(withSelectors(secrets, "list", { fieldSelector: "type=a" }).fieldSelector).toEqual([
    { field: "type", operator: "=", value: "a" },
  ]);
});

test.each([
  ["list", "metadata.name=key", "key"],
  ["watch", "a=b,metadata.name==key", "key"],
  ["deletecollection", "metadata.name=key", undefined],
  ["list", "metadata.name!=key", undefined],
  ["list", "type=key", undefined],
  ["list", "metadata.name=", undefined],
  ["list", "metadata.name=a/b", undefined],
  ["list", "metadata.name=key,invalid", undefined],
])("a %s with %s needs permission for the name %p", (verb, fieldSelector, name) => {
  expect(withSelectors(secrets, verb, { fieldSelector }).name).toBe(name as string);
});

test("a selector does not replace the name in the path", () => {
  const named = { ...secrets, name: "path" };
  expect(withSelectors(named, "watch", { fieldSelector: "metadata.name=key" }).name).toBe("path");
});
