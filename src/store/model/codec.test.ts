import { expect, test } from "bun:test";
import { corruptBytes } from "../../testing/damaged.ts";
import { rounds, seed, seeded } from "../../testing/seed.ts";
import { PutInPlace } from "../mvcc/types.ts";
import { decodeCommand, encodeCommand } from "./codec.ts";
import type { Command } from "./command.ts";

const bytes = (text: string) => new Uint8Array(Buffer.from(text));
const put = new PutInPlace("key", bytes("value"), 0, 5, 7n, {
  prevKv: true,
  ignoreValue: false,
  ignoreLease: false,
});
const authInfo = { user: "root", revision: 3 };
const commands: Command[] = [
  {
    type: "txn",
    authInfo,
    compare: [{ key: bytes("key"), op: "=", target: "modRevision", value: 5 }],
    success: [
      put,
      { type: "delete", key: bytes("a"), end: bytes("b") },
      { type: "txn", compare: [], success: [put], failure: [] },
    ],
    failure: [{ type: "range", key: bytes("key"), limit: 10 }],
  },
  { type: "compact", revision: 1000 },
  { type: "leaseGrant", id: 5n, ttl: 60 },
  { type: "alarm", raise: true, alarm: { memberId: 9n, kind: "nospace" } },
  { type: "memberPublish", id: 9n, name: "m1", clientUrls: ["https://10.0.0.1:2379"] },
  { type: "memberUpdate", id: 9n, peerUrls: ["https://10.0.0.1:2380", "https://10.0.0.2:2380"] },
  { type: "clusterVersion", version: "3.6.0" },
];

function countElements(value: unknown): number {
  if (typeof value !== "object" || value === null || value instanceof Uint8Array) return 0;
  return Object.values(value).reduce(
    (sum: number, child) => sum + countElements(child),
    Array.isArray(value) ? value.length : 0,
  );
}

test("a damaged command is rejected, or decoded as another with no more list elements than it has bytes", () => {
  const random = seeded();
  let refused = 0;
  for (let round = rounds(3000); round > 0; round--) {
    const corrupted = corruptBytes(encodeCommand(commands[round % commands.length]!), random);
    let decoded: Command | undefined;
    try {
      decoded = decodeCommand(corrupted);
    } catch (error) {
      refused++;
      if (error instanceof TypeError)
        throw new Error(`KUBUN_SEED=${seed}: ${Buffer.from(corrupted).toString("hex")}`, {
          cause: error,
        });
    }
    expect(countElements(decoded)).toBeLessThanOrEqual(corrupted.length);
  }
  expect(refused).toBeGreaterThan(rounds(3000) / 10);
});

test("a list that claims a billion elements does not allocate them", () => {
  const command = encodeCommand({ type: "memberUpdate", id: 9n, peerUrls: [] });
  const before = process.memoryUsage.rss();
  expect(() =>
    decodeCommand(new Uint8Array([...command.subarray(0, -1), 0x80, 0x94, 0xeb, 0xdc, 0x03])),
  ).toThrow(RangeError);
  expect(process.memoryUsage.rss() - before).toBeLessThan(100 * 1024 * 1024);
});
