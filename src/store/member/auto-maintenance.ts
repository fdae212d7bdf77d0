// Does what an administrator would when etcd fills up: compact, defragment and disarm. Otherwise NOSPACE would persist,
// even across restarts.
import { logger } from "../../platform/log.ts";
import type { Member } from "./member.ts";

/** Milliseconds between two rounds. */
const INTERVAL = 1000;
/** The share of the quota below which the alarm is cleared. The margin keeps the next write from raising it again. */
const DISARM_THRESHOLD = 0.9;

export class AutoMaintenance {
  readonly #member: Member;
  /** The lowest size since the last compaction. Anything above it may be history. */
  #floor = 0;
  /** The previous round's revision, which watchers have had time to see. */
  #previousRevision: number;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #stopped = false;

  constructor(member: Member) {
    this.#member = member;
    this.#previousRevision = member.state.mvcc.revision;
  }

  /** Resolves after the first round of maintenance. Further rounds run until stop(). */
  async start(): Promise<void> {
    await this.round().catch((error: unknown) =>
      logger("etcd").info("Failed to reclaim database space; will retry", { error: String(error) }, 1),
    );
    if (!this.#stopped) this.#timer = setTimeout(() => void this.start(), INTERVAL).unref();
  }

  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
  }

  async round(): Promise<void> {
    const { state, quota, identity, failure } = this.#member;
    await this.#compact();
    state.mvcc.defragment();
    // Each member clears its own alarm, because only it knows whether its disk has space.
    const alarm = state.alarms.find((a) => a.kind === "nospace" && a.memberId === identity.memberId);
    if (!alarm || failure !== undefined || state.size > DISARM_THRESHOLD * quota) return;
    await this.#member.alarm(false, alarm);
    logger("etcd").info("Database is below its space quota; cleared the NOSPACE alarm", { size: state.size, quota });
  }

  /** Compacts once history may have used half of the remaining space. */
  async #compact(): Promise<void> {
    const { state, quota, consensus } = this.#member;
    const revision = this.#previousRevision;
    this.#previousRevision = state.mvcc.revision;
    this.#floor = Math.min(this.#floor, state.sizeInUse);
    const isDue = state.sizeInUse > Math.min((this.#floor + quota) / 2, state.full ? DISARM_THRESHOLD * quota : quota);
    if (!isDue || !consensus.isLeader || revision <= state.mvcc.compactRevision) return;
    await this.#member.compact(revision, true);
    this.#floor = state.sizeInUse;
    logger("etcd").info("Compacted early to stay within the space quota", { revision, size: state.sizeInUse, quota });
  }
}
