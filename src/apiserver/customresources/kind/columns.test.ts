import { expect, test } from "bun:test";
import { tableOf } from "./columns.ts";

const types = ["string", "integer", "number", "boolean", "date"];

test.each<[unknown, unknown[]]>([
  [1.5, ["1.5", 1, 1.5, null, null]],
  [2n ** 60n, [String(2n ** 60n), 2n ** 60n, 2n ** 60n, null, null]],
  [true, ["true", null, null, true, null]],
  ["soon", ["soon", null, null, null, "<invalid>"]],
  [{ b: [null], a: 1, c: 2 }, ['{"a":1,"b":[null],"c":2}', null, null, null, null]],
  [undefined, [null, null, null, null, null]],
])("a printer column shows %p only if its type fits", (value, cells) => {
  const table = tableOf(types.map((type) => ({ name: type, type, jsonPath: ".value" })));
  const object = { metadata: { name: "a" }, ...(value !== undefined && { value }) };
  expect<unknown>(table.cells(object)).toEqual(["a", ...cells]);
});
