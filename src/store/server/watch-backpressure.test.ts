import { afterEach, beforeEach, expect, test } from "bun:test";
import { WatchRequestSchema, WatchResponseSchema } from "../../rpc/gen/etcd/rpc_pb.ts";
import { create, fromBinary, toBinary } from "../../rpc/model/protobuf.ts";
import type { PreparedMessage, RawCall, RawListener, RawMethod } from "../../rpc/model/raw.ts";
import { until } from "../../testing/until.ts";
import { bytes, TestServer } from "../testing/served.ts";
import type { ServerContext } from "./context.ts";
import { watchService } from "./watch.ts";

const key = bytes("a");
let server: TestServer;
let stream: RawListener;
/** The revision of each event that was sent. */
let sent: number[];
/** The transport reports backpressure on the last of these messages. */
let window: number;

/** Opens a watch whose first response fills the window. */
beforeEach(async () => {
  server = await TestServer.start({ unsafeNoFsync: true });
  sent = [];
  window = 1;
  const send = (message: PreparedMessage): boolean => {
    const { events } = fromBinary(WatchResponseSchema, message.bytes);
    sent.push(...events.map(({ kv }) => Number(kv!.modRevision)));
    return --window > 0;
  };
  const { member } = server.store;
  const context = { member, authenticator: { enabled: false }, fragmentBytes: 1 };
  const method = watchService(context as ServerContext).impl.watch;
  stream = (method as RawMethod).open({ send, end() {} } as unknown as RawCall);
  const request = create(WatchRequestSchema, {
    requestUnion: { case: "createRequest", value: { key } },
  });
  stream.message(toBinary(WatchRequestSchema, request));
});
afterEach(() => server[Symbol.asyncDispose]());

async function put(times: number, size = 0): Promise<void> {
  for (let i = 0; i < times; i++)
    await server.store.client().txn([], [{ type: "put", key, value: new Uint8Array(size) }]);
  await until("the events", () => server.store.member.watches.isFullyPublished);
}

function drain(messages: number): number[] {
  window = messages;
  stream.drained!();
  return sent.splice(0);
}

test("queued responses are sent in order, and only until the client's window is full again", async () => {
  await put(4);
  expect(sent).toEqual([]);
  expect(drain(2)).toEqual([2, 3]);
  await put(1);
  expect(sent).toEqual([]);
  expect(drain(1)).toEqual([4]);
  expect(drain(9)).toEqual([5, 6]);
  await put(1);
  expect(sent).toEqual([7]);
});

test("a watch with 4 MiB of unsent responses is paused until all of them are sent", async () => {
  await put(6, 1_100_000);
  expect(drain(1)).toEqual([2]);
  await put(1);
  expect(drain(9)).toEqual([3, 4, 5]);
  await until("the watch to catch up", () => sent.length >= 3);
  expect(sent).toEqual([6, 7, 8]);
});
