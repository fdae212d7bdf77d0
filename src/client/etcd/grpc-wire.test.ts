import { expect, test } from "bun:test";
import * as fc from "fast-check";
import { Event_EventType } from "../../rpc/gen/etcd/kv_pb.ts";
import {
  RangeRequestSchema,
  RangeResponseSchema,
  TxnRequestSchema,
  TxnResponseSchema,
  WatchResponseSchema,
} from "../../rpc/gen/etcd/rpc_pb.ts";
import { create, fromBinary, toBinary } from "../../rpc/model/protobuf.ts";
import {
  compareMessage,
  opResult,
  rangeRequest,
  rangeResult,
  requestOp,
  watchEvent,
} from "./grpc-messages.ts";
import { decodeEvents, decodeRange, decodeTxn, encodeRange, encodeTxn } from "./grpc-wire.ts";
import type { Compare, Op } from "./store-client.ts";

const seed = Number(process.env.KUBUN_SEED ?? 1);
const check = <T>(values: fc.Arbitrary<T>, holds: (value: T) => void) =>
  fc.assert(
    fc.property(values, (value) => holds(value)),
    { seed, numRuns: 300 },
  );

const bytes = fc.uint8Array({ maxLength: 300 });
const revision = fc.oneof(
  fc.nat(300),
  fc.nat(2 ** 31 - 1),
  fc.maxSafeNat().map((n) => n % 2 ** 48),
);
const compare = fc.record({
  key: bytes,
  target: fc.constantFrom("version", "createRevision", "modRevision"),
  op: fc.constantFrom("=", "!=", ">", "<"),
  value: revision,
}) as fc.Arbitrary<Compare>;
const op = fc.oneof(
  fc.record({ type: fc.constant("put"), key: bytes, value: bytes, prevKv: fc.boolean() }),
  fc.record({ type: fc.constant("delete"), key: bytes, prevKv: fc.boolean() }),
  fc.record({ type: fc.constant("range"), key: bytes, countOnly: fc.boolean() }),
) as fc.Arbitrary<Op>;

test("a transaction encodes to the same message as with protobuf-es", async () => {
  await check(
    fc.tuple(fc.array(compare), fc.array(op), fc.array(op)),
    ([conditions, success, failure]) => {
      const message = create(TxnRequestSchema, {
        compare: conditions.map(compareMessage),
        success: success.map(requestOp),
        failure: failure.map(requestOp),
      });
      const reencoded = toBinary(
        TxnRequestSchema,
        fromBinary(TxnRequestSchema, encodeTxn(conditions, success, failure)!),
      );
      expect(
        Buffer.compare(
          reencoded,
          toBinary(
            TxnRequestSchema,
            fromBinary(TxnRequestSchema, toBinary(TxnRequestSchema, message)),
          ),
        ),
      ).toBe(0);
    },
  );
});

const kv = fc.record({
  key: bytes,
  value: bytes,
  createRevision: revision.map(BigInt),
  modRevision: revision.map(BigInt),
  version: revision.map(BigInt),
  lease: fc.bigInt({ min: 0n, max: 2n ** 63n - 1n }),
});
const header = fc.record({
  clusterId: fc.bigInt({ min: 0n, max: 2n ** 64n - 1n }),
  revision: revision.map(BigInt),
  raftTerm: fc.constant(7n),
});

test("a range encodes to the same message as with protobuf-es, and negative numbers fall back to it", async () => {
  const flags = { keysOnly: fc.boolean(), countOnly: fc.boolean(), serializable: fc.boolean() };
  const options = fc.record(
    { end: bytes, limit: revision, revision, minModRevision: revision, ...flags },
    { requiredKeys: [] },
  );
  await check(fc.tuple(bytes, options), ([key, given]) => {
    const reencoded = toBinary(
      RangeRequestSchema,
      fromBinary(RangeRequestSchema, encodeRange(key, given)!),
    );
    expect(reencoded).toEqual(
      toBinary(RangeRequestSchema, create(RangeRequestSchema, rangeRequest(key, given))),
    );
  });
  expect(encodeRange(Buffer.from("a"), { revision: -1 })).toBeUndefined();
});

test("a response to a range decodes as with protobuf-es", async () => {
  await check(
    fc.record({ header, kvs: fc.array(kv), more: fc.boolean(), count: revision.map(BigInt) }),
    (given) => {
      const message = create(RangeResponseSchema, given);
      expect(decodeRange(toBinary(RangeResponseSchema, message))).toEqual(
        rangeResult(message, Number(given.header.revision)),
      );
    },
  );
});

test("a response to puts decodes as with protobuf-es, and other responses fall back to it", async () => {
  const put = fc.record({
    header: fc.option(header, { nil: undefined }),
    prevKv: fc.option(kv, { nil: undefined }),
  });
  await check(
    fc.record({ header, succeeded: fc.boolean(), puts: fc.array(put) }),
    ({ header, succeeded, puts }) => {
      const responses = puts.map((value) => ({
        response: { case: "responsePut" as const, value },
      }));
      const message = create(TxnResponseSchema, { header, succeeded, responses });
      const wanted = {
        revision: Number(header.revision),
        succeeded,
        results: message.responses.map((r) => opResult(r, 0)),
      };
      expect(decodeTxn(toBinary(TxnResponseSchema, message))).toEqual(wanted);
    },
  );
  const deleted = create(TxnResponseSchema, {
    responses: [{ response: { case: "responseDeleteRange", value: { deleted: 1n } } }],
  });
  expect(decodeTxn(toBinary(TxnResponseSchema, deleted))).toBeUndefined();
});

test("events decode as with protobuf-es, and other watch responses fall back to it", async () => {
  const type = fc.constantFrom(Event_EventType.PUT, Event_EventType.DELETE);
  const events = fc.array(fc.record({ type, kv, prevKv: fc.option(kv, { nil: undefined }) }), {
    minLength: 1,
  });
  await check(
    fc.record({ header, watchId: fc.nat().map(BigInt), fragment: fc.boolean(), events }),
    (given) => {
      const message = create(WatchResponseSchema, given);
      expect(decodeEvents(toBinary(WatchResponseSchema, message))).toEqual({
        watchId: Number(given.watchId),
        revision: Number(given.header.revision),
        fragment: given.fragment,
        events: message.events.map(watchEvent),
      });
    },
  );
  for (const other of [
    { created: true },
    { canceled: true, compactRevision: 5n },
    { watchId: -1n },
    {},
  ])
    expect(
      decodeEvents(toBinary(WatchResponseSchema, create(WatchResponseSchema, other))),
    ).toBeUndefined();
});
