import { expect, test } from "bun:test";
import { decodeJson } from "./json.ts";
import { builtinSchema, decodeProtobuf, encodeProtobuf } from "./protobuf.ts";

const schema = builtinSchema({ apiVersion: "v1", kind: "Pod" })!;
const probe = { httpGet: { path: "/healthz", port: "http" }, periodSeconds: 10 };
const bytes = (name: string) =>
  encodeProtobuf(schema, {
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name },
    spec: { containers: [{ name, readinessProbe: probe }] },
  } as object);

interface Read {
  metadata: { name: string };
  spec: { containers: { name: string; readinessProbe: object }[] };
}

test("stored objects share equal messages as frozen values, and a client's object shares none", () => {
  const read = (name: string, shares: boolean) =>
    decodeJson(schema, decodeProtobuf(bytes(name), builtinSchema, shares))
      .object as unknown as Read;
  const [a, b] = [read("a", true), read("b", true)];
  expect([a, b].map((o) => [o.metadata.name, o.spec.containers[0]!.name])).toEqual([
    ["a", "a"],
    ["b", "b"],
  ]);
  expect(a).toEqual(read("a", false));
  const probeOf = (o: Read) => o.spec.containers[0]!.readinessProbe;
  expect(probeOf(a)).toBe(probeOf(b));
  expect(Object.isFrozen(probeOf(a))).toBe(true);
  expect(probeOf(read("a", false))).not.toBe(probeOf(a));
  expect(Object.isFrozen(probeOf(read("a", false)))).toBe(false);
});
