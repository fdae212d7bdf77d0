// The leader's view of one follower, like etcd's tracker.Progress.
//
//   probe      the match index is unknown, so one append is sent at a time
//   replicate  appends are pipelined, up to a limit
//   snapshot   the entries that it needs are compacted, so appends are paused
import { Inflight } from "./inflight.ts";

export type ProgressState = "probe" | "replicate" | "snapshot";

export class Progress {
  readonly id: bigint;
  /**
   * The highest index up to which the follower's log is known to match the leader's, and to be
   * durable.
   */
  match = 0;
  /** The next index to send. */
  next: number;
  state: ProgressState = "probe";
  readonly inflight: Inflight;
  sentCommit = 0;
  /** The index of the snapshot being sent. */
  pendingSnapshot = 0;
  /**
   * Whether the follower has responded since the last quorum check. A new member starts as active.
   */
  active = true;
  /** The value of `active` before the last quorum check reset it. */
  wasActive = false;
  /** An answer to the last probe is outstanding. */
  probeSent = false;
  /** Send an append even if it is empty, because an earlier one may be lost. */
  needsResend = false;
  /** The latest ReadIndex round that the follower confirmed. */
  readRound = 0;
  /**
   * The follower grants no votes until this time on the leader's clock. Computed from the send time
   * of the last acknowledged heartbeat.
   */
  leaseExpiry = Number.NEGATIVE_INFINITY;

  constructor(id: bigint, next: number, maxInflight: number, maxInflightBytes: number) {
    this.id = id;
    this.next = next;
    this.inflight = new Inflight(maxInflight, maxInflightBytes);
  }

  /** Whether appends to the follower are paused. */
  get paused(): boolean {
    if (this.state === "replicate") return this.inflight.full;
    return this.state === "snapshot" || this.probeSent;
  }

  becomeProbe(next: number): void {
    this.#enter("probe");
    this.next = next;
  }

  becomeReplicate(): void {
    this.#enter("replicate");
    this.next = this.match + 1;
  }

  becomeSnapshot(index: number): void {
    this.#enter("snapshot");
    this.pendingSnapshot = index;
  }

  recordSent(lastIndex: number, entries: number, bytes: number): void {
    if (this.state === "probe") this.probeSent = true;
    else if (entries > 0) {
      this.next = lastIndex + 1;
      this.inflight.add(lastIndex, bytes);
    }
  }

  /** Records an acknowledgement, and returns whether the match index advanced. */
  recordAck(index: number): boolean {
    const advanced = index > this.match;
    if (advanced) this.match = index;
    this.next = Math.max(this.next, index + 1);
    if (this.state === "replicate") this.inflight.freeTo(index);
    return advanced;
  }

  /**
   * Handles a rejected append.
   *
   * @param prev the rejected index
   * @param matchHint the last index at which the logs may match
   * @returns false if the rejection is stale
   */
  recordRejection(prev: number, matchHint: number): boolean {
    if (this.state === "snapshot" || prev <= this.match) return false;
    // While probing, only a rejection of the latest probe counts.
    if (this.state === "probe" && prev !== this.next - 1) return false;
    this.becomeProbe(Math.max(Math.min(prev, matchHint + 1), this.match + 1));
    return true;
  }

  #enter(state: ProgressState): void {
    this.state = state;
    this.probeSent = false;
    this.needsResend = false;
    this.pendingSnapshot = 0;
    this.inflight.clear();
  }
}
