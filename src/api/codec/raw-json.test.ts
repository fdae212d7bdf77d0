import { expect, test } from "bun:test";
import { decodeJson } from "./json.ts";
import { builtinSchema, decodeProtobuf, encodeProtobuf } from "./protobuf.ts";
import { cachedGoJson, fieldsJson, internFieldSet, parseInternedJson } from "./raw-json.ts";

const schema = builtinSchema({ apiVersion: "v1", kind: "ConfigMap" })!;
const fields = { "f:data": { ".": {}, "f:shared-by-a-test": {} } };
const configMap = (name: string) => ({
  apiVersion: "v1",
  kind: "ConfigMap",
  metadata: {
    name,
    managedFields: [
      {
        manager: "m",
        operation: "Update",
        apiVersion: "v1",
        fieldsType: "FieldsV1",
        fieldsV1: fields,
      },
    ],
  },
});
type Read = ReturnType<typeof configMap>;

test("equal field sets are shared, except those that a client sends", () => {
  const read = (name: string) =>
    decodeJson(schema, decodeProtobuf(encodeProtobuf(schema, configMap(name)), builtinSchema))
      .object as unknown as Read;
  const [a, b] = [read("a"), read("b")];
  const fieldsOf = (o: Read) => o.metadata.managedFields[0]!.fieldsV1;
  expect(fieldsOf(a)).toEqual(fields);
  expect(fieldsOf(a)).toBe(fieldsOf(b));
  expect(Object.isFrozen(fieldsOf(a)["f:data"])).toBe(true);
  expect(fieldsOf(decodeJson(schema, configMap("c")).object as unknown as Read)).not.toBe(fields);
});

test("managed fields are written in Go's key order, regardless of the input order", () => {
  const fields = internFieldSet({
    "f:metadata": { "f:labels": { "f:b": {}, "f:a": {}, ".": {} } },
  });
  expect(cachedGoJson(fields)).toBe('{"f:metadata":{"f:labels":{".":{},"f:a":{},"f:b":{}}}}');
});

test("a field set that keeps a subtree of an earlier one is serialized like any other value", () => {
  const labels = Array.from({ length: 30 }, (_, i) => [`f:"label"\n${i}`, {}]);
  const earlier = internFieldSet({ "f:labels": Object.fromEntries(labels), "f:name": {} });
  for (const added of ["f:a", 'k:{"name":"b"}']) {
    const next = { ...earlier, [added]: { ".": {} } };
    expect(fieldsJson(next)).toBe(JSON.stringify(next));
  }
});

/** A kubelet's field set, as it is read from etcd. */
const loadedStatusFields = (ip: string): object =>
  internFieldSet({
    "f:status": {
      "f:conditions": Object.fromEntries(
        ["Ready", "Initialized", "ContainersReady"].map((type) => [
          `k:{"type":"${type}"}`,
          { ".": {}, "f:status": {}, "f:type": {} },
        ]),
      ),
      "f:phase": {},
      "f:podIPs": { ".": {}, [`k:{"ip":"${ip}"}`]: { ".": {}, "f:ip": {} } },
    },
  });

test("loaded pods share all of their status's field set but the path to their IP address", () => {
  const parts = new Set<object>();
  const collect = (fields: object): void => {
    parts.add(fields);
    Object.values(fields).forEach(collect);
  };
  collect(loadedStatusFields("10.0.0.1"));
  const before = parts.size;
  collect(loadedStatusFields("10.0.0.2"));
  expect(parts.size - before).toBe(3);
});

test("a field set with an IP address is written in Go's key order", () => {
  const condition = (type: string): string =>
    `"k:{\\"type\\":\\"${type}\\"}":{".":{},"f:status":{},"f:type":{}}`;
  const conditions = ["ContainersReady", "Initialized", "Ready"].map(condition).join();
  expect(cachedGoJson(loadedStatusFields("10.0.0.1"))).toBe(
    `{"f:status":{"f:conditions":{${conditions}},"f:phase":{},"f:podIPs":{".":{},"k:{\\"ip\\":\\"10.0.0.1\\"}":{".":{},"f:ip":{}}}}}`,
  );
});

test("raw JSON that only begins like a field set keeps its values", () => {
  const text = '{"f:a":1,"f:b":"text","f:c":[null]}';
  expect(cachedGoJson(parseInternedJson(text))).toBe(text);
});

test("shared, unique and large field sets all have sorted keys in JSON", () => {
  const many = Array.from({ length: 5000 }, (_, i) => `f:${9999 - i}`);
  for (const names of [["f:b", "."], ['k:{"ip":"10.0.0.1"}', "f:b", "."], many]) {
    const setOf = (keys: string[]) => Object.fromEntries(keys.map((key) => [key, {}]));
    const interned = internFieldSet({ "f:z": setOf(names), "f:a": {} });
    const expected = JSON.stringify({ "f:a": {}, "f:z": setOf(names.toSorted()) });
    expect(JSON.stringify(interned)).toBe(expected);
    expect(fieldsJson(interned)).toBe(expected);
  }
});

test("field sets that differ only in their order are shared", () => {
  expect(internFieldSet({ "f:y": {}, "f:x": {} })).toBe(internFieldSet({ "f:x": {}, "f:y": {} }));
});

test("a field set that is malformed JSON in protobuf is kept as text", () => {
  const bytes = Buffer.from(encodeProtobuf(schema, configMap("a")));
  bytes.write("}", bytes.indexOf('{"f:data"'));
  const { metadata } = decodeProtobuf(bytes, builtinSchema) as unknown as Read;
  expect(metadata.managedFields[0]!.fieldsV1).toStartWith('}"f:data"');
});
