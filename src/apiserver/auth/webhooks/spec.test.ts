import { expect, test } from "bun:test";
import { fieldRequirements, labelRequirements } from "../../../api/rules/selectors.ts";
import { specOf } from "./spec.ts";

const nobody = { name: "", groups: [] };
const empty = { group: "", version: "", resource: "" };

test("a review has all attributes of the user and of the request", () => {
  const user = { name: "jane", uid: "7", groups: ["dev"], extra: { team: ["blue"] } };
  const resource = {
    group: "apps",
    version: "v1",
    resource: "deployments",
    subresource: "scale",
    namespace: "team",
    name: "web",
  };
  expect(specOf({ user, verb: "get", path: "/apis", resource })).toStrictEqual({
    resourceAttributes: { ...resource, verb: "get" },
    user: "jane",
    uid: "7",
    groups: ["dev"],
    extra: { team: ["blue"] },
  });
  expect(specOf({ user: nobody, verb: "get", path: "/metrics" })).toStrictEqual({
    nonResourceAttributes: { verb: "get", path: "/metrics" },
  });
});

test("a review leaves out empty attributes", () => {
  const request = { user: nobody, verb: "", path: "" };
  expect(specOf(request)).toStrictEqual({ nonResourceAttributes: {} });
  expect(specOf({ ...request, resource: empty })).toStrictEqual({ resourceAttributes: {} });
});

test("a review has the requirements of selectors, except comparisons of numbers", () => {
  const resource = {
    ...empty,
    fieldSelector: fieldRequirements("a=1,b!=2"),
    labelSelector: labelRequirements("a=1,b notin (2,3),c,!d,e>1"),
  };
  expect(specOf({ user: nobody, verb: "", path: "", resource }).resourceAttributes).toStrictEqual({
    fieldSelector: {
      requirements: [
        { key: "a", operator: "In", values: ["1"] },
        { key: "b", operator: "NotIn", values: ["2"] },
      ],
    },
    labelSelector: {
      requirements: [
        { key: "a", operator: "In", values: ["1"] },
        { key: "b", operator: "NotIn", values: ["2", "3"] },
        { key: "c", operator: "Exists" },
        { key: "d", operator: "DoesNotExist" },
      ],
    },
  });
});
