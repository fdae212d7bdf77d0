import { expect, test } from "bun:test";
import { checkTxn } from "./check.ts";
import type { Op } from "./types.ts";

const put = (key: string, more: object = {}): Op => ({
  type: "put",
  key: Buffer.from(key),
  value: new Uint8Array(),
  ...more,
});
const remove = (key: string): Op => ({ type: "delete", key: Buffer.from(key) });
const txn = (success: Op[], failure: Op[] = []) => ({
  type: "txn" as const,
  compare: [],
  success,
  failure,
});

test.each<[string, Op[]]>([
  ["key is not provided", [put("")]],
  ["value is provided", [put("a", { ignoreValue: true, value: Buffer.from("v") })]],
  ["lease is provided", [put("a", { ignoreLease: true, lease: 1n })]],
  ["too many operations", [..."abcde"].map((key) => put(key))],
  ["duplicate key", [remove("a"), put("a")]],
  ["duplicate key", [remove("a"), txn([put("a")])]],
  ["duplicate key", [txn([put("a")]), txn([], [put("a")])]],
])("transaction %# is refused: %s", (message, ops) => {
  expect(() => checkTxn(txn(ops), 4)).toThrow(message);
});

test("both branches may write one key, and a put may keep its value and lease", () => {
  expect(() =>
    checkTxn(
      txn([
        txn([put("a")], [put("a")]),
        remove("b"),
        put("c", { ignoreValue: true, ignoreLease: true }),
      ]),
      4,
    ),
  ).not.toThrow();
});
