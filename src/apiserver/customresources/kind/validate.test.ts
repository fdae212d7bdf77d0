import { expect, test } from "bun:test";
import type { KubeObject } from "../../../api/object.ts";
import { defaultGates } from "../../../testing/default-version.ts";
import { validateCustomResource } from "./validate.ts";

test("the parent of specReplicasPath must be an object, unless it is already stored", () => {
  const scale = { specReplicasPath: ".spec.replicas", statusReplicasPath: ".status.replicas" };
  const checks = { schema: undefined, rules: undefined, scale };
  const object = { metadata: { name: "a" }, spec: [1] } as KubeObject;
  const fieldsAfter = (old: KubeObject | undefined): string[] =>
    validateCustomResource(checks, object, old, "", defaultGates).errors.map(({ field }) => field);
  expect(fieldsAfter(undefined)).toEqual([".spec.replicas"]);
  expect(fieldsAfter({ metadata: { name: "a" } } as KubeObject)).toEqual([".spec.replicas"]);
  expect(fieldsAfter(object)).toEqual([]);
});
