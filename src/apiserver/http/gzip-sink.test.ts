import { expect, test } from "bun:test";
import { gunzipSync } from "node:zlib";
import { writeGzipped } from "./gzip-sink.ts";
import type { Sink } from "./reply.ts";

test("each chunk ends with a flush marker, without which client-go does not see it", async () => {
  const sent: Buffer[] = [];
  const sink = { write: async (chunk: Uint8Array) => void sent.push(Buffer.from(chunk)) } as Sink;
  const chunks = ["small", "large".repeat(10_000)];
  await writeGzipped(async (gzipped) => {
    for (const chunk of chunks) await gzipped.write(chunk);
  }, sink);
  expect(sent.slice(1, -1).map((chunk) => chunk.subarray(-4).toString("hex"))).toEqual([
    "0000ffff",
    "0000ffff",
  ]);
  expect(gunzipSync(Buffer.concat(sent)).toString()).toBe(chunks.join(""));
});
