import { expect, test } from "bun:test";
import { rounds, seeded } from "../../testing/seed.ts";
import { copy, deepFreeze, deepFreezeSharing } from "../equal.ts";
import { messageSchema } from "../schema.ts";
import { decodeMessage, encodeMessage } from "./protobuf.ts";
import { EncodedParts } from "./protobuf-parts.ts";

const field = {};
const bytes = new Uint8Array(100);
const podSchema = messageSchema("k8s.io.api.core.v1.Pod");

function keepMany(parts: EncodedParts, count: number): object[] {
  const values = Array.from({ length: count }, () => ({}));
  for (const value of values) parts.keep(value, field, bytes);
  return values;
}

test("a part is found only for the field that it was encoded for", () => {
  const parts = new EncodedParts(1000);
  const value = {};
  parts.keep(value, field, bytes);
  expect(parts.find(value, field)).toBe(bytes);
  expect(parts.find(value, {})).toBeUndefined();
  expect(parts.find({}, field)).toBeUndefined();
});

test.each([
  [10, true],
  [11, false],
])("with room for ten parts, the first of %d is kept: %p", (count, isKept) => {
  const parts = new EncodedParts(1000);
  const [first] = keepMany(parts, count);
  expect(parts.find(first!, field) !== undefined).toBe(isKept);
});

test("a part that is in use outlasts any number of others", () => {
  const parts = new EncodedParts(1000);
  const [used] = keepMany(parts, 1);
  for (let i = 0; i < 20; i++) {
    keepMany(parts, 4);
    expect(parts.find(used!, field)).toBe(bytes);
  }
});

test("a part above half of the limit is not kept", () => {
  const parts = new EncodedParts(199);
  expect(parts.find(keepMany(parts, 1)[0]!, field)).toBeUndefined();
});

const variables = (count: number, value: string) =>
  Array.from({ length: count }, (_, i) => ({ name: `NAME_${i}`, value: value.repeat(40) }));

test("a large frozen part is read once for all objects that share it", () => {
  let reads = 0;
  const counted = {
    get name() {
      return `read ${++reads}`;
    },
  };
  const env = [Object.freeze(counted), ...variables(40, "a")];
  for (const name of ["a", "b", "c"])
    encodeMessage(podSchema, deepFreeze({ spec: { containers: [{ name, env }] } }));
  expect(reads).toBe(1);
});

test("a part that consists mostly of kept parts takes no room of its own", () => {
  let reads = 0;
  const spec = Object.freeze({
    containers: deepFreeze([{ name: "a", env: variables(40, "a") }]),
    get nodeName() {
      return `read ${++reads}`;
    },
  });
  for (let i = 0; i < 2; i++) encodeMessage(podSchema, { spec });
  expect(reads).toBe(2);
});

test("a large part that is not frozen is encoded again after a change", () => {
  const env = variables(40, "a");
  const pod = Object.freeze({ spec: { containers: [{ name: "a", env }] } });
  encodeMessage(podSchema, pod);
  env[0]!.value = "changed";
  expect(JSON.stringify(decodeMessage(podSchema, encodeMessage(podSchema, pod)))).toContain(
    "changed",
  );
});

test("versions that share parts, also between fields, have the bytes of their copies", () => {
  const random = seeded();
  const pick = <T>(choices: readonly T[]): T => choices[Math.floor(random() * choices.length)]!;
  const lists = deepFreeze([variables(2, "a"), variables(40, "b"), variables(60, "é")]);
  const maps = lists.map((list) => Object.fromEntries(list.map((v) => [v.name, v.value])));
  const containers = deepFreeze(lists.map((env) => [{ name: "a", env }, { env: pick(lists) }]));
  let previous: object | undefined;
  for (let i = 0; i < rounds(200); i++) {
    const pod = {
      metadata: { labels: pick(maps), annotations: pick(maps) },
      spec: {
        nodeSelector: pick(maps),
        containers: pick(containers),
        initContainers: pick(containers),
        ephemeralContainers: pick(containers),
      },
    };
    previous = deepFreezeSharing(pod, previous);
    expect(encodeMessage(podSchema, previous)).toEqual(encodeMessage(podSchema, copy(previous)));
  }
});
