// The CEL types that mutations construct: JSONPatch{…}, and Object{…}, Object.spec{…} and so on with any fields.
import { types } from "../../../api/cel/mod.ts";

const { dynType, stringType } = types;

const jsonPatch = types.object(
  "JSONPatch",
  new Map(Object.entries({ op: stringType, from: stringType, path: stringType, value: dynType })),
);

export function patchTypes(name: string): types.Type | undefined {
  if (name === jsonPatch.name) return jsonPatch;
  return /^Object($|\.)/.test(name) ? types.object(name) : undefined;
}
