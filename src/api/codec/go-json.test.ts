import { expect, test } from "bun:test";
import { messageSchema } from "../schema.ts";
import { goJson } from "./go-json.ts";
import { builtinSchema, decodeProtobuf, encodeProtobuf } from "./protobuf.ts";

test("HTML characters are escaped, and integer keys sort as strings", () => {
  expect(goJson({ args: ["a && b < c > d\u2028", 'é"\n'], n: [1, 0.5, null, true] })).toBe(
    '{"args":["a \\u0026\\u0026 b \\u003c c \\u003e d\\u2028","é\\"\\n"],"n":[1,0.5,null,true]}',
  );
  expect(goJson(JSON.parse('{"b":1,"a":{"app":1,"10":2,"9":3}}'))).toBe(
    '{"b":1,"a":{"10":2,"9":3,"app":1}}',
  );
});

test("a revision's data has the same bytes in protobuf as its controller wrote", () => {
  const schema = messageSchema("k8s.io.api.apps.v1.ControllerRevision");
  const data =
    '{"spec":{"template":{"$patch":"replace","args":["a \\u0026 b"],"labels":{"10":"x","9":"y"}}}}';
  const object = {
    apiVersion: "apps/v1",
    kind: "ControllerRevision",
    metadata: { name: "r" },
    data: JSON.parse(data),
    revision: 1,
  };
  const bytes = encodeProtobuf(schema, object);
  expect(Buffer.from(bytes).includes(data)).toBe(true);
  expect(decodeProtobuf(bytes, builtinSchema)).toMatchObject({ data: object.data });
});
