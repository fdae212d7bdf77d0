// Handles vote and pre-vote requests.
import { isVoter } from "./configuration.ts";
import type { Message, Vote } from "./messages.ts";
import type { Node } from "./node.ts";

export const isVoteRequest = (m: Message): m is Vote => m.type === "vote" || m.type === "preVote";

export function handleVoteRequest(node: Node, m: Vote): void {
  const pre = m.type === "preVote";
  if (m.term < node.term) {
    // The rejection carries the current term, which the outdated sender needs.
    refuse(node, m);
    return;
  }
  // Ignore the request while there is an active leader (section 4.2.3 of Ongaro's dissertation),
  // except for a leadership transfer.
  if (!m.transfer && node.inLease) return;
  if (!pre && m.term > node.term) node.becomeFollower(m.term, 0n);
  const canVote =
    pre && m.term > node.term
      ? true
      : node.vote === m.from || (node.vote === 0n && node.leader === 0n);
  const isUpToDate = node.log.isUpToDate(m.lastIndex, m.lastTerm);
  if (!canVote || !isUpToDate) {
    refuse(node, m);
    if (!isUpToDate) campaignIfRemoved(node);
    return;
  }
  if (!pre) node.setVote(m.from);
  node.send({
    type: pre ? "preVoteResponse" : "voteResponse",
    from: node.id,
    to: m.from,
    term: m.term,
    granted: true,
  });
}

function refuse(node: Node, m: Vote): void {
  const type = m.type === "preVote" ? "preVoteResponse" : "voteResponse";
  node.send({ type, from: node.id, to: m.from, term: node.term, granted: false });
}

/**
 * Prevents a deadlock: a candidate that has not learned of this member's removal still needs this
 * member's vote, but its log is too old to get it. So this member campaigns, without counting its
 * own vote, and leads until the voters know of its removal.
 */
function campaignIfRemoved(node: Node): void {
  if (!isVoter(node.configuration, node.id) && node.role.name === "follower")
    node.becomePreCandidate();
}
