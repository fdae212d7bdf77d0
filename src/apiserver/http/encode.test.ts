import { expect, test } from "bun:test";
import { kindOf } from "../../api/kinds/mod.ts";
import { DEFAULT_VERSION } from "../../api/version.ts";
import { Entry } from "../storage/entry.ts";
import { EventEncoder, encodeList, encoderOf, jsonEncoder, type ResponseFormat } from "./encode.ts";

const configMaps = kindOf({ group: "", version: "v1", kind: "ConfigMap" })!;
const format = {
  negotiated: { format: "json" },
  encoder: jsonEncoder,
  version: DEFAULT_VERSION,
  now: Date.now,
} as ResponseFormat;

test("a watch writes chunks of limited size, and shares a large frame with other watches", () => {
  const sizes = [10, 10, 100_000, 100_000, 100_000, 300_000, 10];
  const items = sizes.map((size, i) => {
    const object = { metadata: { name: `${i}` }, data: { text: "x".repeat(size) } };
    return { type: "ADDED" as const, entry: new Entry(`default/${i}`, i + 1, object) };
  });
  const chunksOfWatch = (): Uint8Array[] => [...new EventEncoder(configMaps, format).chunks(items)];
  const namesIn = (chunk: Uint8Array): string[] =>
    Buffer.from(chunk)
      .toString()
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line).object.metadata.name);

  const chunks = chunksOfWatch();
  expect(chunks.map(namesIn)).toEqual([["0", "1", "2", "3"], ["4"], ["5"], ["6"]]);
  expect(chunksOfWatch()[2]).toBe(chunks[2]!);
});

test.each([
  ["json", 0],
  ["json", 30],
  ["cbor", 0],
  ["cbor", 30],
] as const)("lists in indented or binary %s share their %d items", async (name, length) => {
  const encoder = await encoderOf(name, true);
  const form = { ...format, negotiated: { format: name }, encoder } as ResponseFormat;
  const items = Array.from({ length }, (_, i) => ({
    metadata: { name: `${i}` },
    data: { text: "<\n".repeat(1000) },
  }));
  const list = { resourceVersion: "1", entries: items.map((item) => new Entry("", 1, item)) };
  const parts = encodeList(configMaps, list, form);
  const whole = encodeList(configMaps, list, { ...form, encoder: { ...encoder, list: undefined } });
  expect(Buffer.concat(parts)).toEqual(Buffer.concat(whole));
  const copied = encodeList(configMaps, list, form).filter((part) => !parts.includes(part));
  expect(Buffer.concat(copied).length).toBeLessThan(200);
});

test.each(["json", "protobuf", "cbor"] as const)(
  "watches in %s copy no large object to a byte stream",
  async (name) => {
    const form = {
      ...format,
      negotiated: { format: name },
      encoder: await encoderOf(name),
    } as ResponseFormat;
    const items = [10, 300_000, 70_000, 10].map((size) => ({
      type: "ADDED" as const,
      entry: new Entry("", 1, { metadata: {}, data: { text: "x".repeat(size) } }),
    }));
    const events = new EventEncoder(configMaps, form);
    const chunks = [...events.chunks(items, true)];
    expect(Buffer.concat(chunks)).toEqual(Buffer.concat([...events.chunks(items)]));
    expect(Math.max(...chunks.map(({ length }) => length))).toBe(65_536);
    const shared = new Set(chunks.map(({ buffer }) => buffer));
    const copied = [...events.chunks(items, true)].filter(({ buffer }) => !shared.has(buffer));
    expect(Buffer.concat(copied).length).toBeLessThan(1000);
  },
);

test.each([
  ["json", "Table", "Metadata"],
  ["json", "Table", "Object"],
  ["json", "PartialObjectMetadataList", "Metadata"],
  ["protobuf", "PartialObjectMetadataList", "Metadata"],
] as const)("lists in %s as a %s share each %s", async (name, kind, include) => {
  const encoder = await encoderOf(name);
  const negotiated = { format: name, as: { kind, version: "v1" } };
  const form = { ...format, negotiated, include, encoder } as ResponseFormat;
  const metadata = { name: "a", annotations: { text: "<".repeat(10_000) } };
  for (const length of [0, 3]) {
    const entries = Array.from({ length }, () => new Entry("", 1, { metadata }));
    const list = { resourceVersion: "1", entries };
    const parts = encodeList(configMaps, list, form);
    const whole = encodeList(configMaps, list, {
      ...form,
      encoder: { ...encoder, partial: undefined },
    });
    expect(Buffer.concat(parts).toString("latin1")).toBe(Buffer.concat(whole).toString("latin1"));
    const copied = encodeList(configMaps, list, form).filter((part) => !parts.includes(part));
    expect(Buffer.concat(copied).length).toBeLessThan(3000);
  }
});
