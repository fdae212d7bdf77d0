// The base class of the roles. By default, requests are forwarded to the leader.

import type { DropReason, ReadMode } from "./entry.ts";
import type { Message, Propose } from "./messages.ts";
import type { Node, ProposalKind, RoleState } from "./node.ts";
import type { ProposeResult, Role } from "./types.ts";

export abstract class MemberRole implements RoleState {
  abstract readonly name: Role;
  readonly node: Node;

  constructor(node: Node) {
    this.node = node;
  }

  abstract step(message: Message): void;

  /** A non-leader rejects forwarded proposals explicitly, so that the sender can retry safely. */
  stepForwarded(m: Message): void {
    if (m.type === "propose") this.refuse(m, "no-leader");
  }

  protected refuse({ from, context }: Propose, reason: DropReason): void {
    this.node.send({
      type: "proposeRefused",
      from: this.node.id,
      to: from,
      term: 0,
      context,
      refusal: reason,
    });
  }

  tick(): void {
    const { node } = this;
    // Campaigning includes a self-vote, and no vote may be granted while the leader's lease may
    // still be valid.
    if (++node.electionElapsed < node.randomizedElectionTimeout || node.inLease) return;
    node.electionElapsed = 0;
    node.campaign();
  }

  propose(kind: ProposalKind, datas: readonly Uint8Array[]): ProposeResult {
    const { id, leader } = this.node;
    if (leader === 0n) return { refused: "no-leader" };
    const context = this.node.nextContext();
    this.node.send({ type: "propose", from: id, to: leader, term: 0, kind, datas, context });
    return { forwarded: leader, context };
  }

  readIndex(context: number, mode: ReadMode): boolean {
    const { id, leader } = this.node;
    if (leader === 0n) return false;
    this.node.send({ type: "readIndex", from: id, to: leader, term: 0, context, mode });
    return true;
  }

  transferLeader(target: bigint): boolean {
    const { id, leader } = this.node;
    if (leader === 0n) return false;
    this.node.send({ type: "transferLeader", from: id, to: leader, term: 0, target });
    return true;
  }

  flush(): void {}

  onDurable(): void {}

  onConfigurationChange(): void {}
}
