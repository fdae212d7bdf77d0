import { expect, test } from "bun:test";
import { SimulatedClock } from "../../platform/time/clock.ts";
import type { Peer } from "../../rpc/gen/kubun/store/member_pb.ts";
import type { Client } from "../../rpc/model/types.ts";
import { LeaseExpirer } from "../lease/clock.ts";
import type { Consensus } from "../model/consensus.ts";
import { StateMachine } from "../state/machine.ts";
import { LeaseKeeper } from "./lease-keeper.ts";

const TTL = 10;

/**
 * Creates a paused leader on which lease 7 has expired and lease 8 has not. Its first read barrier
 * reveals whether it still leads.
 */
function paused(isLeader: boolean) {
  const state = new StateMachine();
  const time = new SimulatedClock();
  const now = time.elapsed();
  state.lessor.grant(7n, TTL, now - 2000 * TTL);
  state.lessor.grant(8n, TTL, now);
  const consensus = {
    isLeader: true,
    leader: 1n,
    waitForLeader: async () => {},
    readBarrier: async () => {
      Object.assign(consensus, isLeader ? {} : { isLeader: false, leader: 2n });
    },
  };
  const requested: bigint[] = [];
  const answer = async ({ id }: { id: bigint }) => {
    requested.push(id);
    return { ttl: BigInt(TTL - 1) };
  };
  const leader = { renewLease: answer, leaseTimeToLive: answer } as unknown as Client<typeof Peer>;
  const transport = { peer: (id: bigint) => (id === 2n ? leader : undefined) };
  const clock = new LeaseExpirer(state.lessor, async () => {}, time);
  const keeper = new LeaseKeeper(
    { state, transport, consensus: consensus as unknown as Consensus },
    clock,
  );
  return { keeper, requested };
}

test("a leader that was paused asks its successor for the lease that it finds expired", async () => {
  const { keeper, requested } = paused(false);
  expect(await keeper.renew(7n)).toBe(TTL - 1);
  expect(requested).toEqual([7n]);
});

test("a former leader rejects a forwarded renewal, so that the sender retries with the new one", async () => {
  await expect(paused(false).keeper.renewAsLeader(7n)).rejects.toThrow("etcdserver: not leader");
});

test("a current leader reports an expired lease as gone, and renews others", async () => {
  const { keeper, requested } = paused(true);
  expect(await keeper.renew(7n)).toBe(0);
  expect(await keeper.renew(8n)).toBe(TTL);
  expect(await keeper.renew(9n)).toBe(0);
  expect(requested).toEqual([]);
});

test("the remaining TTL comes from the new leader", async () => {
  const { keeper, requested } = paused(false);
  expect(await keeper.timeToLive(8n)).toEqual({ ttl: TTL - 1, grantedTtl: TTL, keys: [] });
  expect(requested).toEqual([8n]);
});
