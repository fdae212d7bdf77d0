import { expect, test } from "bun:test";
import { SimulatedClock } from "../../platform/time/clock.ts";
import { type AutoCompaction, startAutoCompaction } from "./autocompact.ts";
import type { Member } from "./member.ts";

const MINUTE = 60_000;

test.each<[AutoCompaction, number[]]>([
  [{ mode: "revision", retention: 5 }, [5]],
  [{ mode: "periodic", retention: 10 * MINUTE }, [1, 2]],
])(
  "with %j and a write in each of 12 minutes, the revisions %j are compacted",
  (settings, expected) => {
    const clock = new SimulatedClock();
    const mvcc = { revision: 1, compactRevision: 0 };
    const compacted: number[] = [];
    startAutoCompaction(
      {
        clock,
        state: { mvcc },
        compact: async (revision: number) => compacted.push(revision),
      } as unknown as Member,
      settings,
    );
    for (; mvcc.revision <= 12; mvcc.revision++) clock.advance(MINUTE);
    expect(compacted).toEqual(expected);
  },
);
