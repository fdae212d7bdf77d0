// Tests membership changes on a leader whose disk the test blocks.

import { expect, test } from "bun:test";
import { withDefaults } from "../../api/options/settings.ts";
import type { MemberChange } from "../membership/operations.ts";
import { MemberMetrics } from "../model/metrics.ts";
import { Refused } from "../mvcc/errors.ts";
import { bootstrap } from "../raft/configuration.ts";
import { StateMachine } from "../state/machine.ts";
import { core, write } from "../testing/cores.ts";
import { MembershipChanger } from "./changer.ts";
import { storeOptions } from "./settings.ts";

const own = { id: 1n, name: "a", peerUrls: ["http://127.0.0.1:1"], clientUrls: [] };
const learner = (...ports: number[]): MemberChange => ({
  kind: "addLearner",
  id: 0n,
  peerUrls: ports.map((port) => `http://127.0.0.1:${port}`),
});

function leader() {
  const initial = bootstrap([own.id]);
  const state = new StateMachine();
  state.membership.restore({
    members: [own],
    removed: [],
    configuration: initial.base.configuration,
    version: undefined,
  });
  let disk = Promise.resolve();
  const hold = () => {
    const { promise, resolve } = Promise.withResolvers<void>();
    disk = promise;
    return resolve;
  };
  const single = core(own.id, initial, {
    append: () => disk,
    host: { applyConfChange: (_, change) => state.membership.apply(change) },
  });
  const identity = { memberId: own.id, clusterId: 1n };
  const full = () => Promise.reject(new Refused("no-space"));
  const host = {
    transport: { connectedPeers: [], peer: () => undefined },
    changeMembers: full,
    metrics: new MemberMetrics(),
  };
  const changer = new MembershipChanger(
    { consensus: single.consensus, state, identity, ...host },
    withDefaults(storeOptions, {}),
  );
  const change = (c: MemberChange) =>
    changer.changeAsLeader(c).catch((error: Error) => error.message);
  return { lone: single, state, changer, change, hold };
}

test.each([
  [[2, 4], "etcdserver: Peer URLs already exists"],
  [[3], "etcdserver: too many learner members in cluster"],
])(
  "a change that waits for another is checked again when that one is applied: a learner at %p",
  async (ports, refusal) => {
    const { lone: single, state, change, hold } = leader();
    await write(single);
    const release = hold();
    const first = change(learner(2));
    const second = change(learner(...ports));
    release();
    expect(await first).toMatchObject({ id: expect.any(BigInt) });
    expect(await second).toBe(refusal);
    expect(state.membership.members).toHaveLength(2);
    await single.consensus.stop();
  },
);

test("a leader that cannot write rejects both local and forwarded changes", async () => {
  const { lone: single, changer } = leader();
  await expect(changer.change(learner(2))).rejects.toThrow(
    "etcdserver: mvcc: database space exceeded",
  );
  await single.consensus.stop();
});
