// The comparison must not depend on the second in which each server got a request.
import { expect, test } from "bun:test";
import { type Difference, differencesOf } from "./compare.ts";

type Envelope = (object: object) => object;

const envelopes: [name: string, Envelope][] = [
  ["an object", (object) => object],
  ["a list", (object) => ({ kind: "List", items: [object] })],
  ["a table", (object) => ({ kind: "Table", rows: [{ cells: [], object }] })],
  ["a watch's table", (object) => ({ object: { kind: "Table", rows: [{ cells: [], object }] } })],
];

function compare(envelope: Envelope, ours: string[], upstream: string[]): Difference[] {
  const response = (managers: string[]) => {
    const managedFields = managers.map((manager) => ({ manager, operation: "Update" }));
    const text = JSON.stringify(envelope({ metadata: { managedFields } }));
    return { code: 200, warnings: "", text };
  };
  return [...differencesOf(response(ours), response(upstream))];
}

test.each(envelopes)("the managers of %s are compared, but not their order", (_, envelope) => {
  expect(compare(envelope, ["a", "b"], ["b", "a"])).toEqual([]);
  expect(compare(envelope, ["a", "b"], ["c", "a"])).toMatchObject([
    { ours: '"b"', upstream: '"c"' },
  ]);
});
