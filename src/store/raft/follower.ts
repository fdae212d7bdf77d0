// The follower role: it accepts entries, commit indexes and snapshots from the leader.

import type { Append, Heartbeat, InstallSnapshot, Message } from "./messages.ts";
import { MemberRole } from "./role.ts";
import type { Role } from "./types.ts";

export class Follower extends MemberRole {
  readonly name: Role = "follower";

  step(m: Message): void {
    const { node } = this;
    switch (m.type) {
      case "append":
        node.recordLeaderContact(m.from);
        node.notePeerCommit(m.commit);
        this.#append(m);
        break;
      case "snapshot":
        node.recordLeaderContact(m.from);
        node.notePeerCommit(m.meta.index);
        this.#restore(m);
        break;
      case "heartbeat":
        node.recordLeaderContact(m.from);
        // The leader caps the commit index at this follower's match index.
        node.commitTo(Math.min(m.commit, node.log.last));
        this.#respondToHeartbeat(m);
        break;
      case "timeoutNow":
        if (m.from === node.leader) node.campaign(true);
    }
  }

  #respondToHeartbeat({ from: to, round, sentAt }: Heartbeat): void {
    const { id: from, term, leaseMillis } = this.node;
    this.node.send({
      type: "heartbeatResponse",
      from,
      to,
      term,
      round,
      sentAt,
      promise: leaseMillis,
    });
  }

  #append(m: Append): void {
    const { log, commit } = this.node;
    // The message is outdated. Acknowledging the commit index lets the leader continue from there.
    if (m.prevIndex < commit) return this.#acknowledge(m.from, commit);
    if (!log.has({ index: m.prevIndex, term: m.prevTerm })) return this.#reject(m);
    const first = log.merge(m.entries, commit);
    if (first !== undefined) this.node.disk.truncateFrom(first);
    const last = m.prevIndex + m.entries.length;
    this.node.commitTo(Math.min(m.commit, last));
    this.#acknowledge(m.from, last);
  }

  #reject(m: Append): void {
    const { id, term, log } = this.node;
    const hint = log.findConflictByTerm(m.prevIndex, m.prevTerm);
    this.node.send({
      type: "appendResponse",
      from: id,
      to: m.from,
      term,
      index: m.prevIndex,
      rejected: true,
      hintIndex: hint.index,
      hintTerm: hint.term,
    });
  }

  #restore({ from, meta }: InstallSnapshot): void {
    const { node } = this;
    if (meta.index > node.commit) {
      // No install is needed if the log already has the snapshot's last entry.
      if (node.log.has(meta)) node.commitTo(meta.index);
      else node.restore(meta);
    }
    this.#acknowledge(from, node.commit);
  }

  #acknowledge(to: bigint, index: number): void {
    const { id, term } = this.node;
    this.node.send({
      type: "appendResponse",
      from: id,
      to,
      term,
      index,
      rejected: false,
      hintIndex: 0,
      hintTerm: 0,
    });
  }
}
