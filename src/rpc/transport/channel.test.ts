// A channel transparently replaces a connection that has run out of stream IDs.
import { afterAll, beforeAll, expect, test } from "bun:test";
import { DEADLINE } from "../../testing/until.ts";
import { type Channel, connect, createClient } from "../client.ts";
import { KV, Watch } from "../gen/etcd/rpc_pb.ts";
import { STREAM_ID_LIMIT } from "../http2/streams.ts";
import { createRpcServer, type RpcListener, service } from "../server.ts";

/** How many stream IDs each connection has left. */
const CALLS = 5;

const kv = service(KV, {
  put: (_, { peer }) => ({ prevKv: { key: Buffer.from(peer) } }),
});
const echo = service(Watch, {
  async *watch(requests) {
    for await (const { requestUnion } of requests) {
      if (requestUnion.case === "createRequest") yield { watchId: requestUnion.value.watchId };
    }
  },
});

let listener: RpcListener;
let channel: Channel;
beforeAll(async () => {
  // A low stream limit makes calls queue.
  const server = createRpcServer({ services: [kv, echo], http2: { maxConcurrentStreams: 3 } });
  listener = await server.listen({ host: "127.0.0.1", port: 0 });
  channel = connect(listener.address, { http2: { firstStreamId: STREAM_ID_LIMIT - 2 * CALLS } });
});
afterAll(async () => {
  channel?.close();
  await listener?.close();
});

/** Returns the peer address, which identifies the call's connection. */
async function put(over: Channel): Promise<string> {
  const { prevKv } = await createClient(KV, over).put({}, { timeout: DEADLINE });
  return Buffer.from(prevKv!.key).toString();
}

/** How many calls came over each connection. */
function perConnection(peers: string[]): number[] {
  const counts = new Map<string, number>();
  for (const peer of peers) counts.set(peer, (counts.get(peer) ?? 0) + 1);
  return [...counts.values()];
}

test("when stream IDs run out, queued calls move to a new connection and running calls continue", async () => {
  const proceed = Promise.withResolvers<void>();
  const watchRequest = (watchId: bigint) => ({
    requestUnion: { case: "createRequest" as const, value: { watchId } },
  });
  async function* watchRequests() {
    yield watchRequest(1n);
    await proceed.promise;
    yield watchRequest(2n);
  }
  const watch = createClient(Watch, channel)
    .watch(watchRequests(), { timeout: DEADLINE })
    [Symbol.asyncIterator]();
  expect((await watch.next()).value?.watchId).toBe(1n);

  const peers = await Promise.all(
    Array.from({ length: CALLS - 1 + 3 * CALLS + 1 }, () => put(channel)),
  );
  expect(perConnection(peers)).toEqual([CALLS - 1, CALLS, CALLS, CALLS, 1]);

  proceed.resolve();
  expect((await watch.next()).value?.watchId).toBe(2n);
  expect((await watch.next()).done).toBe(true);
});

test("a channel that has used its last stream ID reconnects on the next call", async () => {
  using own = connect(listener.address, channel.options);
  const peers: string[] = [];
  for (let i = 0; i < 2 * CALLS; i++) peers.push(await put(own));
  expect(own.state).toBe("idle");
  expect(perConnection(peers)).toEqual([CALLS, CALLS]);
});
