// Adds a voter to a single-member cluster.
import { expect, test } from "bun:test";
import { until } from "../../testing/until.ts";
import { bootstrap } from "../raft/configuration.ts";
import { confChange, core, write } from "../testing/cores.ts";

/** In milliseconds, for the timing in testing/cores.ts. */
const REQUEST_TIMEOUT = 5100;

test("a single member's pending proposals keep their full timeout when a voter is added", async () => {
  // Wait until a proposal with a start time of 0 would have expired.
  await until("the clock is far enough", () => performance.now() > REQUEST_TIMEOUT);
  let disk = Promise.resolve();
  let heartbeats = 0;
  const single = core(1n, bootstrap([1n]), {
    append: () => disk,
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
  await until("time has passed", () => heartbeats > 3);
  expect(single.consensus.pendingProposals).toBe(1);
  const { raft, consensus } = single;
  const answer = { from: 2n, to: 1n, term: raft.status.term, index: raft.lastIndex, rejected: false, hintIndex: 0, hintTerm: 0 };
  consensus.step([{ type: "appendResponse", ...answer }]);
  expect(await written).toBe(raft.lastIndex);
  await consensus.stop();
}, 30_000);
