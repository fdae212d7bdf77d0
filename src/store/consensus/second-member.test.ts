// Adds a voter to a single-member cluster.
import { expect, test } from "bun:test";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { bootstrap } from "../raft/configuration.ts";
import { confChange, core, write } from "../testing/cores.ts";

test("a single member's pending proposals keep their full timeout when a voter is added", async () => {
  // The clock starts late enough that a proposal with a start time of 0 would have expired.
  const clock = new SimulatedClock();
  let disk = Promise.resolve();
  let heartbeats = 0;
  const single = core(1n, bootstrap([1n]), {
    append: () => disk,
    timing: { clock },
    send: ({ type }) => {
      if (type === "heartbeat") heartbeats++;
    },
  });
  await write(single);
  const held = Promise.withResolvers<void>();
  disk = held.promise;
  const change = single.consensus.proposeConfChange(() => confChange("addVoter", 2n));
  const written = write(single).catch((error: Error) => error.message);
  held.resolve();
  await change;
  clock.advance(40);
  expect(heartbeats).toBeGreaterThan(3);
  expect(single.consensus.pendingProposals).toBe(1);
  const { raft, consensus } = single;
  const answer = {
    from: 2n,
    to: 1n,
    term: raft.status.term,
    index: raft.lastIndex,
    rejected: false,
    hintIndex: 0,
    hintTerm: 0,
  };
  consensus.step([{ type: "appendResponse", ...answer }]);
  expect(await written).toBe(raft.lastIndex);
  await consensus.stop();
});
