import { expect, test } from "bun:test";
import { messageSchema } from "../schema.ts";
import { struct } from "./go-types.ts";
import { decodeKubernetesReply, decodeReply } from "./reply.ts";

const part = struct("shop.Part", { name: "string", size: "int" });
const order = struct("shop.Order", {
  id: "int64",
  paid: "bool",
  parts: [part],
  notes: { "*": "string" },
  extra: "any",
});

test.each<[json: string, expected: object]>([
  ["null", {}],
  ['{"id":null,"paid":null,"parts":null,"notes":null,"extra":null}', {}],
  ['{"id":0,"paid":false,"parts":[],"notes":{}}', { id: 0, paid: false, parts: [], notes: {} }],
  ['{"parts":[null],"notes":{"a":null}}', { parts: [{}], notes: { a: "" } }],
  [
    '{"ID":1,"Parts":[{"NAME":"a"}],"notes":{"A":"b"}}',
    { id: 1, parts: [{ name: "a" }], notes: { A: "b" } },
  ],
  ['{"id":1,"Id":2,"ID":null}', { id: 2 }],
  [
    '{"extra":{"A":[null,9007199254740993]},"unknown":1}',
    { extra: { A: [null, 9007199254740993n] } },
  ],
])("encoding/json reads %s", (json, expected) => {
  expect(decodeReply<object>(json, order)).toStrictEqual(expected);
});

test.each([
  ["[]", "json: cannot unmarshal array into Go value of type shop.Order"],
  ['{"paid":"true"}', "json: cannot unmarshal string into Go struct field Order.paid of type bool"],
  [
    '{"parts":{}}',
    "json: cannot unmarshal object into Go struct field Order.parts of type []shop.Part",
  ],
  [
    '{"parts":[{"size":1.5}]}',
    "json: cannot unmarshal number 1.5 into Go struct field Part.parts.size of type int",
  ],
  ['{"id":', "unexpected end of JSON input"],
])("encoding/json rejects %s", (json, message) => {
  expect(() => decodeReply(json, order)).toThrow(message);
});

test("a slice or a map can be the whole reply", () => {
  expect(decodeReply<object>("null", [part])).toEqual([]);
  expect(decodeReply<object>('{"A":{"Size":1}}', { "*": part })).toEqual({ A: { size: 1 } });
  expect(() => decodeReply("{}", [part])).toThrow("object into Go value of type []shop.Part");
});

test("unknown fields can be kept or rejected", () => {
  const json = '{"parts":[{"Name":"a","color":null}]}';
  expect(decodeReply<object>(json, order, { unknownFields: "keep" })).toEqual({
    parts: [{ name: "a", color: null }],
  });
  expect(() => decodeReply(json, order, { unknownFields: "reject" })).toThrow(
    'json: unknown field "color"',
  );
});

test("Kubernetes' serializer ignores a field in another case, and rejects another kind", () => {
  const schema = messageSchema("k8s.io.api.authorization.v1.SubjectAccessReview");
  const expected = { apiVersion: "authorization.k8s.io/v1", kind: "SubjectAccessReview" };
  const statusOf = (json: string) =>
    decodeKubernetesReply<{ status: object }>(json, schema, expected).status;
  expect(statusOf('{"status":{"allowed":true,"denied":null}}')).toEqual({ allowed: true });
  expect(statusOf('{"status":{"Allowed":true}}')).toEqual({ allowed: false });
  expect(() => statusOf('{"status":{"allowed":"false"}}')).toThrow("cannot unmarshal string");
  expect(() => statusOf('{"KIND":"Pod"}')).toThrow('no kind "Pod" is registered');
});
