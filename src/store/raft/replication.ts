// Sends appends and snapshots to followers.

import type { Entry } from "./entry.ts";
import { bytesOf } from "./log.ts";
import type { Node } from "./node.ts";
import type { Progress } from "./progress.ts";

const none: readonly Entry[] = [];

export class Replication {
  readonly #node: Node;

  constructor(node: Node) {
    this.#node = node;
  }

  /** Sends a follower's missing entries, within the flow control limits. */
  send(p: Progress): void {
    const { log, options, commit } = this.#node;
    while (!p.paused && this.#isInLog(p)) {
      const entries =
        log.last >= p.next ? log.slice(p.next, log.last, options.maxMessageBytes) : none;
      if (
        entries.length === 0 &&
        p.state === "replicate" &&
        p.sentCommit >= commit &&
        !p.needsResend
      )
        return;
      this.#append(p, entries);
      if (entries.length === 0) return;
    }
    if (p.state !== "snapshot" && !this.#isInLog(p) && (!p.paused || p.needsResend))
      this.#snapshot(p);
    // The in-flight window is full. Send an empty append to get a response, in case all in-flight
    // appends were lost.
    else if (p.state === "replicate" && p.needsResend) this.#append(p, none);
  }

  /** Sends a removed member the commit index of its removal. */
  notifyRemoved(p: Progress): void {
    if (p.state === "replicate" && this.#isInLog(p)) this.#append(p, none);
  }

  /**
   * Whether the log has the entry before `next`. An empty follower always needs a snapshot, for the
   * initial configuration.
   */
  #isInLog(p: Progress): boolean {
    return p.next > Math.max(this.#node.log.base.index, 1);
  }

  #append(p: Progress, entries: readonly Entry[]): void {
    const { id, term, commit, log } = this.#node;
    const prevIndex = p.next - 1;
    const prevTerm = log.termAt(prevIndex)!;
    this.#node.send({
      type: "append",
      from: id,
      to: p.id,
      term,
      prevIndex,
      prevTerm,
      commit,
      entries,
    });
    p.needsResend = false;
    p.sentCommit = commit;
    let bytes = 0;
    for (const e of entries) bytes += bytesOf(e);
    p.recordSent(prevIndex + entries.length, entries.length, bytes);
  }

  #snapshot(p: Progress): void {
    const { id, term, applied } = this.#node;
    // Don't send a snapshot to an inactive follower.
    if (!p.active) return;
    const meta = this.#node.snapshotMetaAt(applied);
    if (!meta) return;
    p.becomeSnapshot(meta.index);
    this.#node.send({ type: "snapshot", from: id, to: p.id, term, meta });
  }
}
