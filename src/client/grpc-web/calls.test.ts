import { expect, test } from "bun:test";
import { ReverseWriter } from "../../api/codec/wire.ts";
import { prefix } from "../../rpc/grpc/framing.ts";
import { statusErrorOf } from "../model/requests.ts";
import { GrpcWebCalls, statusErrorFrom } from "./calls.ts";
import { methods } from "./messages.ts";

const frame = (flags: number, data: Uint8Array): Buffer =>
  Buffer.concat([prefix(data.length, flags), data]);
const trailers = (text: string): Buffer => frame(0x80, Buffer.from(text));
const ok = trailers("grpc-status: 0\r\n");
const texts = ["{}", `"${"é".repeat(200)}"`, "[]"];

function listFrame(items = texts): Buffer {
  const writer = new ReverseWriter();
  writer.varint(300);
  writer.varint(4 * 8);
  writer.stringField(2, "17");
  for (const text of items.toReversed()) writer.nested(1, () => writer.stringField(3, text));
  return frame(0, writer.finish());
}

function partsOf(body: Uint8Array, chunkSize: number) {
  const stream = new ReadableStream<Uint8Array>({
    start(controller) {
      for (let at = 0; at < body.length; at += chunkSize)
        controller.enqueue(body.subarray(at, at + chunkSize));
      controller.close();
    },
  });
  const headers = { "content-type": "application/grpc-web+proto" };
  const calls = new GrpcWebCalls("https://server", async () => new Response(stream, { headers }));
  return Array.fromAsync(calls.unaryInParts(methods.list, {}, new AbortController().signal));
}

test.each([1, 2, 3, 7, 64, 420, 10_000])("a list in chunks of %d bytes is whole", async (size) => {
  const parts = await partsOf(Buffer.concat([listFrame(), ok]), size);
  expect(parts.flatMap(({ items = [] }) => items.map(({ json }) => json))).toEqual(texts);
  expect(Object.assign({}, ...parts)).toMatchObject({
    resourceVersion: "17",
    remainingItemCount: 300,
  });
});

test("an item is decoded before the next has arrived", async () => {
  const [first] = await partsOf(Buffer.concat([listFrame(), ok]), 64);
  expect(first).toEqual({ items: [{ json: "{}" }] });
});

test("a list that is cut at any byte fails", async () => {
  const body = Buffer.concat([listFrame(), ok]);
  for (let end = 0; end < body.length; end++)
    await expect(partsOf(body.subarray(0, end), 64)).rejects.toThrow("ended before its status");
});

const failed = trailers("grpc-status: 13\r\ngrpc-message: broken\r\n");

test.each([
  ["an error in place of a list", [failed], "broken"],
  ["an error after a list", [listFrame(), failed], "broken"],
  ["success without a list", [ok], "no message"],
  ["a field that is longer than its message", [frame(0, Uint8Array.of(10, 5)), ok], "ended before"],
])("%s fails the call", async (_, frames, message) => {
  await expect(partsOf(Buffer.concat(frames), 3)).rejects.toThrow(message);
});

test.each([1000, 65_536, 1_000_000])(
  "a long list in chunks of %d bytes is whole, and decoded in parts",
  async (size) => {
    const items = Array.from({ length: 300 }, (_, i) => `"${String(i).repeat(i + 100)}"`);
    const parts = await partsOf(Buffer.concat([listFrame(items), ok]), size);
    expect(parts.flatMap((part) => part.items ?? []).map(({ json }) => json)).toEqual(items);
    expect(parts.filter((part) => part.items).length).toBeGreaterThan(2);
  },
);

test("a list without any field succeeds", async () => {
  const parts = await partsOf(Buffer.concat([frame(0, new Uint8Array()), ok]), 5);
  expect(Object.assign({}, ...parts)).toEqual({});
});

test.each([
  ["404 page not found", "the server could not find the requested resource"],
  ['pods "a" not found', 'pods "a" not found'],
])(
  "the message %j is reported as client-go does, over gRPC-Web and REST",
  async (message, reported) => {
    expect(statusErrorFrom({ metadata: {}, code: 404, message }).message).toBe(reported);
    const response = new Response(`${message}\n`, { status: 404 });
    expect((await statusErrorOf(response)).message).toBe(reported);
  },
);
