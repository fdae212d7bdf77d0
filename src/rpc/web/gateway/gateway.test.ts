// Tests the gateway's JSON codec with random values.
import { expect, test } from "bun:test";
import { create, toBinary } from "@bufbuild/protobuf";
import {
  type Json,
  JsonIncomplete,
  JsonNumber,
  JsonReader,
  JsonSyntaxError,
  readJson,
} from "../../../api/codec/json-syntax.ts";
import { seeded } from "../../../testing/seed.ts";
import { TxnRequestSchema } from "../../gen/etcd/rpc_pb.ts";
import { messageFromJson, messageToJson } from "./message.ts";

/** Returns a generator of random integers below a bound. */
function picker(): (below: number) => number {
  const random = seeded();
  return (below) => Math.floor(random() * below);
}

const pieces = ["a", '"', "\\", "\n", "\u0007", "é", "😀", "\u2028", " ", "/", "}"];

function randomValue(pick: (below: number) => number, depth = 0): unknown {
  const kind = pick(depth > 3 ? 5 : 7);
  if (kind === 0) return null;
  if (kind === 1) return pick(2) === 1;
  if (kind === 2) return (pick(2) ? -1 : 1) * pick(1000) * 10 ** (pick(40) - 20);
  if (kind < 5) return Array.from({ length: pick(6) }, () => pieces[pick(pieces.length)]).join("");
  if (kind === 5) return Array.from({ length: pick(4) }, () => randomValue(pick, depth + 1));
  return Object.fromEntries(
    Array.from({ length: pick(4) }, (_, i) => [
      `${i}${pieces[pick(pieces.length)]}`,
      randomValue(pick, depth + 1),
    ]),
  );
}

/** Converts to the value that JSON.parse would return. */
function plain(json: Json): unknown {
  if (json instanceof JsonNumber) return Number(json.text);
  if (json instanceof Map)
    return Object.fromEntries([...json].map(([name, value]) => [name, plain(value)]));
  return Array.isArray(json) ? json.map(plain) : json;
}

const thrown = (run: () => unknown) => {
  try {
    run();
  } catch (error) {
    return error;
  }
  return undefined;
};

test(`any JSON is read as JSON.parse reads it, and a prefix as incomplete`, () => {
  const pick = picker();
  for (let i = 0; i < 300; i++) {
    const text = JSON.stringify(randomValue(pick), undefined, pick(3));
    const reader = new JsonReader(`${text} next`);
    expect(plain(reader.value(false))).toEqual(JSON.parse(text));
    expect(reader.offset).toBe(text.length);
    if (/^[-0-9]/.test(text)) continue;
    const part = text.slice(0, pick(text.length));
    expect(thrown(() => new JsonReader(part).value(true))).toBeInstanceOf(JsonIncomplete);
  }
});

test(`the reader rejects exactly what JSON.parse rejects`, () => {
  const pick = picker();
  let refused = 0;
  for (let i = 0; i < 2000; i++) {
    const text = JSON.stringify(randomValue(pick));
    const at = pick(text.length);
    const other = '{}[]",:0e.-\\tn u'[pick(16)]!;
    const corrupted = text.slice(0, at) + other + text.slice(at + pick(2));
    const expected = thrown(() => JSON.parse(corrupted));
    const got = thrown(() => readJson(corrupted));
    if (got !== undefined) expect(got).toBeInstanceOf(JsonSyntaxError);
    expect([corrupted, got !== undefined]).toEqual([corrupted, expected !== undefined]);
    if (expected) refused++;
  }
  expect(refused).toBeGreaterThan(100);
});

test("deeply nested values are rejected", () => {
  expect(() => readJson("[".repeat(100_000))).toThrow("exceeded max depth");
});

function txn(pick: (below: number) => number, depth = 0): object {
  const bytes = () => Uint8Array.from({ length: pick(9) }, () => pick(256));
  const int64 = () =>
    BigInt.asIntN(64, (BigInt(pick(2 ** 31)) << BigInt(pick(33))) * (pick(2) ? 1n : -1n));
  const some = <T>(one: () => T) => Array.from({ length: pick(3) }, one);
  const op = () => {
    const kind = pick(depth < 2 ? 4 : 3);
    if (kind === 0) {
      const range = {
        key: bytes(),
        rangeEnd: bytes(),
        limit: int64(),
        sortOrder: pick(3),
        sortTarget: pick(5),
        keysOnly: pick(2) === 1,
      };
      return { request: { case: "requestRange" as const, value: range } };
    }
    if (kind === 1)
      return {
        request: {
          case: "requestPut" as const,
          value: { key: bytes(), value: bytes(), lease: int64() },
        },
      };
    if (kind === 2)
      return {
        request: {
          case: "requestDeleteRange" as const,
          value: { key: bytes(), prevKv: pick(2) === 1 },
        },
      };
    return { request: { case: "requestTxn" as const, value: txn(pick, depth + 1) } };
  };
  const compare = () => ({
    result: pick(4),
    target: pick(5),
    key: bytes(),
    targetUnion: { case: "version" as const, value: int64() },
  });
  return { compare: some(compare), success: some(op), failure: some(op) };
}

test(`a message round-trips through JSON`, () => {
  const pick = picker();
  for (let i = 0; i < 200; i++) {
    const message = create(TxnRequestSchema, txn(pick));
    const decoded = messageFromJson(
      TxnRequestSchema,
      readJson(messageToJson(TxnRequestSchema, message)),
    );
    expect(Buffer.from(toBinary(TxnRequestSchema, decoded as typeof message))).toEqual(
      Buffer.from(toBinary(TxnRequestSchema, message)),
    );
  }
});
