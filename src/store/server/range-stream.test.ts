import { expect, test } from "bun:test";
import { RangeRequest_SortOrder, type RangeResponse } from "../../rpc/gen/etcd/rpc_pb.ts";
import { bytes, failure, TestServer } from "../testing/served.ts";

const all = { key: bytes("k"), rangeEnd: bytes("l") };

async function partsOf(
  stream: AsyncIterable<{ rangeResponse?: RangeResponse | undefined }>,
): Promise<RangeResponse[]> {
  return Array.fromAsync(stream, (part) => part.rangeResponse!);
}

async function filled(): Promise<TestServer> {
  const s = await TestServer.start();
  for (let i = 0; i < 9; i++)
    await s.kv.put({ key: bytes(`k${i}`), value: new Uint8Array(400_000).fill(i) });
  return s;
}

test("the parts of a RangeStream merge to the response of Range, and only the last has the header", async () => {
  await using s = await filled();
  for (const more of [
    {},
    { limit: 5n },
    { revision: 4n },
    { keysOnly: true },
    { countOnly: true },
    { key: bytes("kz") },
  ]) {
    const request = { ...all, ...more };
    const parts = await partsOf(s.kv.rangeStream(request));
    expect({ ...parts.at(-1)!, kvs: parts.flatMap((part) => part.kvs) }).toEqual(
      await s.kv.range(request),
    );
    for (const { header, count, more } of parts.slice(0, -1))
      expect([header, count, more]).toEqual([undefined, 0n, false]);
  }
  expect((await partsOf(s.kv.rangeStream(all))).map((part) => part.kvs.length)).toEqual([3, 3, 3]);
});

test("a RangeStream is not changed by writes and compactions while it is read", async () => {
  await using s = await filled();
  let count = 0;
  for await (const { rangeResponse } of s.kv.rangeStream(all)) {
    count += rangeResponse!.kvs.length;
    const { header, deleted } = await s.kv.deleteRange(all);
    if (deleted > 0n) await s.kv.compact({ revision: header!.revision });
  }
  expect(count).toBe(9);
});

test("RangeStream refuses what etcd refuses", async () => {
  await using s = await TestServer.start();
  const errorOf = (more: object) => failure(partsOf(s.kv.rangeStream({ ...all, ...more })));
  expect(await errorOf({ sortOrder: RangeRequest_SortOrder.DESCEND })).toContain(
    "RangeStream does not support custom sort orders",
  );
  expect(await errorOf({ minModRevision: 2n })).toContain(
    "RangeStream does not support revision filters",
  );
  expect(await errorOf({ revision: 99n })).toContain("required revision is a future revision");
  expect(await errorOf({ key: bytes("") })).toContain("key is not provided");
  expect(await errorOf({ sortOrder: RangeRequest_SortOrder.ASCEND })).toBeUndefined();
});
