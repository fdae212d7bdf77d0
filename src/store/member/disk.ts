// Gives a member's old revisions their scratch file, and gets them back from the snapshot and the
// WAL if that file fails.
import { FailureLog } from "../../platform/failure-log.ts";
import { logger } from "../../platform/log.ts";
import { runSync } from "../../platform/time/steps.ts";
import { Replay } from "../consensus/replay.ts";
import type { Disk } from "../mvcc/spilled.ts";
import type { Version } from "../mvcc/types.ts";
import { UnnamedFile } from "../scratch/file.ts";
import { ScratchSpace } from "../scratch/space.ts";
import type { Snapshots } from "../snapshot/snapshots.ts";
import { SnapshotTrigger } from "../snapshot/trigger.ts";
import { StateMachine } from "../state/machine.ts";
import { readLog } from "../wal/read.ts";
import { newZstdCompressor } from "./compression.ts";
import { type ResolvedMemberOptions, walDirOf } from "./options.ts";

const log = logger("etcd");

export class MemberDisk implements Disk {
  isServing = false;
  readonly #member: { readonly snapshots: Snapshots };
  readonly #options: ResolvedMemberOptions;
  readonly #writeFailures = new FailureLog({ log, recovery: "The scratch file is writable again" });

  constructor(member: { readonly snapshots: Snapshots }, options: ResolvedMemberOptions) {
    this.#member = member;
    this.#options = options;
  }

  openScratch(): ScratchSpace {
    return new ScratchSpace(new UnnamedFile(this.#options.dataDir));
  }

  onWriteFailed(error: unknown): void {
    this.#writeFailures.failed(
      "Failed to write to the scratch file; keeping old revisions in memory",
      error,
    );
  }

  onWriteSucceeded(): void {
    this.#writeFailures.succeeded();
  }

  reread(error: unknown): (version: Version) => Uint8Array | undefined {
    const { dataDir, snapshotCount } = this.#options;
    log.error(
      "Failed to read the scratch file; reloading old revisions from the WAL, and keeping them in memory until a restart",
      error,
      { dataDir },
    );
    const state = new StateMachine();
    state.mvcc.compressor = newZstdCompressor();
    try {
      this.#member.snapshots.loadCopy(state);
      const replay = new Replay(state, new SnapshotTrigger(snapshotCount), 0, 1);
      // A backup may still be reading revisions that were compacted after it began.
      replay.prunes = false;
      runSync(readLog(walDirOf(this.#options), state.index, replay));
    } catch (cause) {
      // What was read up to here is still right.
      log.error("Failed to reload old revisions; reads of them fail until a compaction", cause);
    }
    return (version) => state.mvcc.findValue(version);
  }
}
