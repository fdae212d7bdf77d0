import { expect, test } from "bun:test";
import { Entry } from "../storage/entry.ts";
import { ListItems } from "./list-items.ts";

const MIB = 2 ** 20;

test("long lists of one encoding share all but their first MiB, although no entry caches them", () => {
  const entries = Array.from({ length: 20 }, (_, i) => new Entry(`${i}`, i, { metadata: {} }));
  let encodedBytes = 0;
  const encode = (): Uint8Array => {
    encodedBytes += MIB;
    return new Uint8Array(MIB);
  };
  const lists = ["json", "json", "json", "protobuf"].map((encoding) => {
    const list = new ListItems(encoding, entries, encode);
    for (const entry of entries) list.add(entry);
    return list;
  });
  expect(encodedBytes).toBe((2 * 20 + 2) * MIB);
  expect(new Set(lists.flatMap(({ items }) => items)).size).toBe(2 * 20 + 2);
});
