// Generated sequences of changes, losses and restores in a running cluster: after a restore that
// exits with 0, what was asked for equals the backup, and nothing else has changed.
// KUBUN_CASES sequences run, from KUBUN_SEED on. KUBUN_PROGRAM chooses another executable.
//
// @long
// @needs time
// @reads src/backup/ src/cluster/spec/
import { expect, test } from "bun:test";
import { containers, lacks } from "../../../src/testing/needs.ts";
import { seed } from "../../../src/testing/seed.ts";
import { RunningSequence } from "../support/backups/running-sequence.ts";
import { TestNetwork } from "../support/hosts.ts";

const CASES = Number(process.env.KUBUN_CASES ?? 1);

test.skipIf(lacks(...containers)).each(Array.from({ length: CASES }, (_, i) => seed + i))(
  "sequence %d of restores brings back what was asked for, and nothing else",
  async (number) => {
    await using network = await TestNetwork.create();
    const sequence = new RunningSequence(
      number,
      await network.host("one"),
      await network.host("two"),
    );
    await sequence.run().finally(() => console.log(sequence.log.join("\n")));
    expect(sequence.log.filter((line) => line.startsWith("!"))).toEqual([]);
  },
  900_000,
);
