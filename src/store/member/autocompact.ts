// Implements etcd's --auto-compaction-mode.
import { logger } from "../../platform/log.ts";
import { every, type Timer, UNREF } from "../../platform/time/clock.ts";
import { Refused } from "../mvcc/errors.ts";
import type { Member } from "./member.ts";

export type AutoCompaction =
  /** Keep the history of this many milliseconds. */
  | { mode: "periodic"; retention: number }
  /** Keep this many revisions. */
  | { mode: "revision"; retention: number };

const REVISION_CHECK = 5 * 60_000;
/** Samples of the revision that are taken in a retention period. */
const SAMPLES = 10;
/** If the retention period is longer than an hour, etcd compacts hourly. */
const HOUR = 3_600_000;

/** Starts periodic compaction, and returns a function that stops it. */
export function startAutoCompaction(
  member: Member,
  { mode, retention }: AutoCompaction,
): () => void {
  const compact = (revision: number) => {
    if (revision <= member.state.mvcc.compactRevision) return;
    member.compact(revision).then(
      () => logger("etcd").info("Completed auto compaction", { mode, revision }, 1),
      (error: unknown) => {
        if (!(error instanceof Refused && error.reason === "compacted"))
          logger("etcd").error("Auto compaction failed", error, { mode, revision });
      },
    );
  };
  let timer: Timer;
  if (mode === "revision") {
    timer = every(
      member.clock,
      REVISION_CHECK,
      () => compact(member.state.mvcc.revision - retention),
      UNREF,
    );
  } else {
    const samples: number[] = [];
    const maxSamples = Math.ceil((retention / Math.min(retention, HOUR)) * SAMPLES);
    timer = every(
      member.clock,
      Math.max(100, Math.min(retention, HOUR) / SAMPLES),
      () => {
        samples.push(member.state.mvcc.revision);
        if (samples.length > maxSamples) compact(samples.shift()!);
      },
      UNREF,
    );
  }

  return () => timer.cancel();
}
