// The candidate role, for both the pre-vote (section 9.6 of Ongaro's dissertation) and the real
// election.
import { membersOf } from "./configuration.ts";
import type { Message } from "./messages.ts";
import type { Node } from "./node.ts";
import { voteResult } from "./quorum.ts";
import { MemberRole } from "./role.ts";
import type { Role } from "./types.ts";

export class Candidate extends MemberRole {
  readonly name: Role;
  readonly #voteType: "preVote" | "vote";
  /** The election's term. */
  readonly #term: number;
  readonly #votes = new Map<bigint, boolean>();

  constructor(node: Node, voteType: "preVote" | "vote", transfer: boolean) {
    super(node);
    this.name = voteType === "vote" ? "candidate" : "preCandidate";
    this.#voteType = voteType;
    this.#votes.set(node.id, true);
    const { id, log, configuration } = node;
    const term = voteType === "vote" ? node.term : node.term + 1;
    this.#term = term;
    for (const to of membersOf(configuration)) {
      if (to === id || configuration.learners.includes(to)) continue;
      node.send({
        type: voteType,
        from: id,
        to,
        term,
        lastIndex: log.last,
        lastTerm: log.lastTerm,
        transfer,
      });
    }
  }

  step(m: Message): void {
    const { node } = this;
    if (m.type === "append" || m.type === "heartbeat" || m.type === "snapshot") {
      // Another member won the election.
      node.becomeFollower(node.term, m.from);
      node.role.step(m);
    } else if (
      (m.type === "voteResponse" && this.#voteType === "vote") ||
      (m.type === "preVoteResponse" && this.#voteType === "preVote")
    ) {
      // Ignore a pre-vote for an earlier election.
      if (m.granted && m.term !== this.#term) return;
      this.#votes.set(m.from, m.granted);
      this.#count();
    }
  }

  #count(): void {
    const { node } = this;
    const result = voteResult(node.configuration, (id) => this.#votes.get(id));
    if (result === "lost") node.becomeFollower(node.term, 0n);
    else if (result === "won" && this.#voteType === "preVote") node.becomeCandidate(false);
    else if (result === "won") node.becomeLeader();
  }
}
