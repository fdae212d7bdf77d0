import { expect, test } from "bun:test";
import type { Command } from "../model/command.ts";
import { mayUseReserve } from "./reserve.ts";

const mvcc = { get: (key: string) => (key === "old" ? ({} as never) : undefined) };
const op = (type: string, key: string) => ({ type, key: Buffer.from(key) });
const txn = (...success: object[]) => ({ type: "txn", compare: [], success, failure: [] });

test.each([
  ["a new key", txn(op("put", "new")), 1 / 2],
  ["a new key in a nested transaction", txn(op("put", "old"), txn(op("put", "new"))), 1 / 2],
  ["an update", txn(op("put", "old")), 1 / 8],
  ["a lease", { type: "leaseGrant" }, 1 / 8],
])("on a full disk, %s leaves a share of the reserve", (_, command, share) => {
  expect(mayUseReserve(command as Command, share, mvcc)).toBe(true);
  expect(mayUseReserve(command as Command, share - 0.001, mvcc)).toBe(false);
});

test("deletions and compactions may use all of the reserve", () => {
  for (const command of [txn(op("delete", "old")), { type: "compact" }])
    expect(mayUseReserve(command as Command, 0, mvcc)).toBe(true);
});
