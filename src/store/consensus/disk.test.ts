import { expect, test } from "bun:test";
import { realClock } from "../../platform/time/clock.ts";
import type { HardState } from "../raft/types.ts";
import { type Wal, WalError } from "../wal/wal.ts";
import { WalWriteQueue } from "./disk.ts";

const hardState: HardState = { term: 2, vote: 1n, commit: 7 };

test.each([1, 2])(
  "a term and a vote outlast %d discarded writes, and are saved once",
  async (n) => {
    let failuresLeft = n;
    const saved: (HardState | undefined)[] = [];
    const wal = {
      async append(_entries: unknown, state?: HardState): Promise<void> {
        if (failuresLeft-- > 0) throw new WalError("no space left on device", false, undefined);
        saved.push(state);
      },
    };
    const queue: WalWriteQueue = new WalWriteQueue(wal as Wal, realClock, {
      onDurable() {},
      installSnapshot: async () => {},
      onError: () => queue.discard(),
    });
    for (let sequence = 0; sequence < n + 2; sequence++) {
      const own = sequence === 0 ? hardState : undefined;
      queue.add({ sequence, snapshot: undefined, hardState: own, entries: [{} as never] });
      await queue.idle();
    }
    expect(saved).toEqual([hardState, undefined]);
  },
);
