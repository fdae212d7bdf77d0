import { afterEach, expect, test } from "bun:test";
import * as fc from "fast-check";
import { rounds } from "../../testing/seed.ts";
import { knownBytes, learnParts, MIN_PART_BYTES, setMinPartBytes } from "../known-parts.ts";
import type { KubeObject } from "../object.ts";
import { MessageSchema, messageSchema } from "../schema.ts";
import { responseJson } from "./key-order.ts";
import { objectJson } from "./object-json.ts";

afterEach(() => setMinPartBytes(MIN_PART_BYTES));

const podSchema = messageSchema("k8s.io.api.core.v1.Pod");
const customSchema = new MessageSchema("com.example.v1.Thing", () => ({
  kind: true,
  fields: [],
  customShape: {} as never,
}));

const plain = { noNullPrototype: true };
const key = fc.constantFrom("b", "a", "10", "9", "<", 'k:{"name":"é"}');
const text = fc.constantFrom("", "a < b", "ü\u2028", "x".repeat(40));
const { json } = fc.letrec<{ json: unknown }>((tie) => ({
  json: fc.oneof(
    { maxDepth: 4 },
    fc.oneof(text, fc.constantFrom(null, 1, 2n ** 60n, true)),
    fc.array(fc.option(tie("json"), { nil: undefined }), { maxLength: 3 }),
    fc.dictionary(key, fc.option(tie("json"), { nil: undefined }), plain),
  ),
}));
const strings = fc.dictionary(key, text, plain);
const managedFields = fc.constant([
  { manager: "m", fieldsV1: { "f:spec": { "f:b": {}, "f:a": {} } }, apiVersion: "v1" },
]);
const metadata = fc.record({ managedFields, labels: strings, name: text }, plain);
const container = fc.record(
  {
    resources: fc.record({ requests: strings, limits: strings }, plain),
    args: fc.array(text),
    name: text,
  },
  plain,
);
const podSpec = fc.record(
  { nodeSelector: strings, containers: fc.array(container), fromALaterVersion: text },
  { ...plain, requiredKeys: ["containers"] },
);

test.each([
  ["a custom resource", customSchema, json],
  ["a pod", podSchema, podSpec],
])("the JSON of %s is the same when it is joined from parts", async (_, schema, spec) => {
  const objects = fc.record({ spec, metadata, kind: text }, plain);
  const property = fc.property(objects, fc.constantFrom(0, 100), (generated, minPartBytes) => {
    const object = generated as object as KubeObject;
    const texts = (): string[] => [objectJson(object), responseJson(schema, object)];
    setMinPartBytes(minPartBytes);
    const expected = texts();
    learnParts(object, Number.POSITIVE_INFINITY);
    expect([texts(), texts()]).toEqual([expected, expected]);
  });
  await fc.assert(property, { numRuns: rounds(200) });
});

test.each(["spec", "metadata"])(
  "a part of the %s is read and counted once for all versions",
  (member) => {
    let reads = 0;
    const shared = {
      get text() {
        reads++;
        return "x".repeat(100_000);
      },
    };
    const versions = [1, 2, 3].map((n) => ({
      metadata: {},
      [member]: { n, inner: { shared, own: "y".repeat(5000) } },
    }));
    for (const version of versions) learnParts(version, Number.POSITIVE_INFINITY);
    objectJson(versions[0]!);
    reads = 0;
    for (const version of versions) objectJson(version);
    expect(reads).toBe(0);
    expect(knownBytes()).toBeWithin(230_000, 250_000);
  },
);
