import { expect, test } from "bun:test";
import { fieldRequirements, labelRequirements } from "../../../api/rules/selectors.ts";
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

test("a match condition sees a field selector, and only one kind of attributes", () => {
  const selector = "request.resourceAttributes.fieldSelector";
  const fieldSelector = fieldRequirements("a=b");
  const selected = { ...bare, resource: { ...resource, fieldSelector } };
  expect(matches(`${selector}.requirements[0].key == 'a'`, selected)).toBe(true);
  expect(matches(`has(${selector})`, { ...bare, resource })).toBe(false);
  expect(matches("has(request.nonResourceAttributes)", selected)).toBe(false);
});

test("a false match condition skips the webhook, even if another one fails", () => {
  const failing = "request.extra['absent'] == []";
  const evaluate = (...expressions: string[]): boolean =>
    compileMatchConditions(
      expressions.map((expression) => ({ expression })),
      "webhook",
    )(specOf(bare));
  expect(evaluate("true", "false")).toBe(false);
  expect(evaluate(failing, "false")).toBe(false);
  expect(() => evaluate(failing, "true")).toThrow("no such key");
});

test.each([
  ["request.absent", "undefined field 'absent'"],
  ["request.user", "must evaluate to bool"],
])("the match condition %s is rejected: %s", (expression, why) => {
  const compile = (): unknown => compileMatchConditions([{ expression }], "webhook");
  expect(compile).toThrow(`webhook.matchConditions[0].expression: Invalid value: "${expression}"`);
  expect(compile).toThrow(why);
});

test("a match condition reads the absent values of a field requirement as an empty list", () => {
  const expression = "request.resourceAttributes.fieldSelector.requirements[0].values == []";
  const fieldSelector = { requirements: [{ key: "a", operator: "Exists" }] };
  const matcher = compileMatchConditions([{ expression }], "webhook");
  expect(matcher({ resourceAttributes: { fieldSelector } })).toBe(true);
});
