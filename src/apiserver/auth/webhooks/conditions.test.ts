import { expect, test } from "bun:test";
import { labelRequirements } from "../../../api/rules/selectors.ts";
import type { Attributes } from "../../model/request.ts";
import { compileMatchConditions } from "./conditions.ts";
import { specOf } from "./spec.ts";

const bare: Attributes = { user: { name: "", groups: [] }, verb: "", path: "" };
const resource = { group: "", version: "", resource: "" };

const matches = (expression: string, attributes: Attributes): boolean =>
  compileMatchConditions([{ expression }], "webhook")(specOf(attributes));

test.each(["namespace", "verb", "group", "version", "resource", "subresource", "name"])(
  "a match condition reads an empty resourceAttributes.%s as an empty string",
  (field) => {
    expect(matches(`request.resourceAttributes.${field} == ''`, { ...bare, resource })).toBe(true);
  },
);

test.each([
  "request.user == '' && request.uid == ''",
  "request.groups == [] && !('key' in request.extra)",
  "request.nonResourceAttributes.path == '' && request.nonResourceAttributes.verb == ''",
  "!has(request.resourceAttributes)",
])("the match condition %s holds for a request without attributes", (expression) => {
  expect(matches(expression, bare)).toBe(true);
});

test("a match condition sees a selector only if it has requirements, each with values", () => {
  const selector = "request.resourceAttributes.labelSelector";
  const withLabels = (text: string): Attributes => ({
    ...bare,
    resource: { ...resource, labelSelector: labelRequirements(text) },
  });
  expect(matches(`has(${selector})`, withLabels("size>1"))).toBe(false);
  expect(matches(`${selector}.requirements[0].values == []`, withLabels("app"))).toBe(true);
});
