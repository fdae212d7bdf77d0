// Compacts, defragments and disarms the NOSPACE alarm automatically when etcd fills up. Otherwise
// the alarm would persist, even across restarts.

import { isCompactionDue } from "../../client/etcd/compaction.ts";
import { FailureLog } from "../../platform/failure-log.ts";
import { logger } from "../../platform/log.ts";
import { type Timer, UNREF, wait } from "../../platform/time/clock.ts";
import type { Member } from "./member.ts";

/** Milliseconds between two rounds. */
const INTERVAL = 1000;
/**
 * The share of the quota below which the alarm is cleared. The margin keeps the next write from
 * raising it again.
 */
const DISARM_THRESHOLD = 0.9;

/** Milliseconds that a leader gets to compact and to clear the alarm, which takes a few rounds. */
const DISARM_TIMEOUT = 5 * INTERVAL;
/** Milliseconds between two checks of the alarm. */
const DISARM_POLL_INTERVAL = 50;

/**
 * Gives the leader time to clear a NOSPACE alarm from before a restart, as after the quota was
 * raised. Call it once the member has caught up. The alarm remains if the store is still full.
 */
export async function waitForDisarm(member: Member): Promise<void> {
  const { clock } = member;
  const deadline = clock.elapsed() + DISARM_TIMEOUT;
  while (member.running && member.state.hasNoSpaceAlarm && clock.elapsed() < deadline)
    await wait(clock, DISARM_POLL_INTERVAL);
}

export class AutoMaintenance {
  readonly #failureLog = new FailureLog({
    log: logger("etcd"),
    recovery: "Reclaiming database space works again",
  });
  readonly #member: Member;
  /**
   * What `sizeInUse` last was without history. Growth beyond this size may be old revisions that
   * compaction can free.
   */
  #baselineSize = 0;
  /** The previous round's revision, which watchers have had time to see. */
  #previousRevision: number;
  #timer: Timer | undefined;
  #stopped = false;

  constructor(member: Member) {
    this.#member = member;
    this.#previousRevision = member.state.mvcc.revision;
  }

  /** Resolves after the first round of maintenance. Further rounds run until stop(). */
  async start(): Promise<void> {
    await this.runOnce().then(
      () => this.#failureLog.succeeded(),
      (error: unknown) =>
        this.#stopped ||
        this.#failureLog.failed("Failed to reclaim database space; will retry", error),
    );
    if (!this.#stopped)
      this.#timer = this.#member.clock.after(INTERVAL, () => void this.start(), UNREF);
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
  }

  async runOnce(): Promise<void> {
    const { state, quota, consensus } = this.#member;
    await this.#compact();
    state.mvcc.defragment();
    // The leader clears every member's alarm, because the one that raised it may be down.
    if (!state.hasNoSpaceAlarm || !consensus.isLeader || this.#member.failure !== undefined) return;
    if (state.size > DISARM_THRESHOLD * quota) return;
    for (const alarm of state.alarms.filter(({ kind }) => kind === "nospace"))
      await this.#member.alarm(false, alarm);
    logger("etcd").info("Database is below its space quota; cleared the NOSPACE alarm", {
      size: state.size,
      quota,
    });
  }

  #hasTooMuchHistory(): boolean {
    const { state, quota } = this.#member;
    if (!isCompactionDue(state.sizeInUse, this.#baselineSize, quota)) return false;
    // The growth may be live keys, as it is after a restart, when the baseline is 0.
    this.#baselineSize = state.sizeInUse - state.mvcc.historySize();
    return isCompactionDue(state.sizeInUse, this.#baselineSize, quota);
  }

  async #compact(): Promise<void> {
    const { state, quota, consensus } = this.#member;
    const revision = this.#previousRevision;
    this.#previousRevision = state.mvcc.revision;
    this.#baselineSize = Math.min(this.#baselineSize, state.sizeInUse);
    if (!consensus.isLeader || revision <= state.mvcc.compactRevision) return;
    const isFull = state.sizeInUse > (state.hasNoSpaceAlarm ? DISARM_THRESHOLD * quota : quota);
    if (!isFull && !this.#hasTooMuchHistory()) return;
    await this.#member.compact(revision, true);
    this.#baselineSize = state.sizeInUse;
    logger("etcd").info("Compacted early to stay within the space quota", {
      revision,
      size: state.sizeInUse,
      quota,
    });
  }
}
