// A simulated member's scratch file, and the snapshot and entries that replace it if a read fails.
import type { Command } from "../../model/command.ts";
import { Refused } from "../../mvcc/errors.ts";
import type { Disk } from "../../mvcc/spilled.ts";
import type { Version } from "../../mvcc/types.ts";
import { ScratchSpace } from "../../scratch/space.ts";
import { FaultyFile } from "../../testing/scratch.ts";
import type { SavedState } from "./disk.ts";
import type { Random } from "./random.ts";
import { loadSnapshot } from "./snapshots.ts";

/** So small that most blocks of a simulated store share a page or span two. */
const PAGE_BYTES = 3;

export class SimScratch implements Disk {
  /** The commands that were applied after the snapshot. */
  readonly applied: Command[] = [];
  /** The simulation has no thread pool. */
  readonly isServing = false;
  readonly #snapshot: SavedState | undefined;
  readonly #random: Random;

  constructor(snapshot: SavedState | undefined, random: Random) {
    this.#snapshot = snapshot;
    this.#random = random;
  }

  openScratch(): ScratchSpace {
    const probability = this.#random.pick([0, 0.002, 0.05]);
    return new ScratchSpace(new FaultyFile().failRandomly(this.#random, probability), PAGE_BYTES);
  }

  onWriteFailed(): void {}

  onWriteSucceeded(): void {}

  reread(): (version: Version) => Uint8Array | undefined {
    const state = loadSnapshot(this.#snapshot, 0, undefined);
    for (const command of this.applied) {
      try {
        state.apply(0, 0, command, 0);
      } catch (error) {
        if (!(error instanceof Refused)) throw error;
      }
    }
    return (version) => state.mvcc.findValue(version);
  }
}
