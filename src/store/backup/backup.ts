// Exports a running member's state as an etcd backend file.

import { runCooperatively } from "../../platform/time/steps.ts";
import { collectVersions } from "../backend/collect.ts";
import { type BoltFile, layOutBoltFile } from "../bolt/writer.ts";
import type { Member } from "../member/member.ts";
import { Refused } from "../mvcc/errors.ts";
import { type BackendState, bucketsOf, type MemberRecord } from "./content.ts";

/**
 * Returns the member's applied state. Its values are read later, so a caller that lets a compaction
 * run meanwhile needs the compressor's `hold`.
 *
 * @param self used if the state machine has no membership
 */
export async function collectBackendState(
  member: Member,
  self: MemberRecord,
): Promise<BackendState> {
  using _hold = await member.holdHistory();
  const { state } = member;
  const { log } = state.mvcc;
  const members = state.membership.members.map((m) => ({
    ...m,
    isLearner: state.membership.isLearner(m.id),
  }));
  const content = {
    members: members.length > 0 ? members : [self],
    index: state.index,
    term: state.term,
    compactRevision: state.mvcc.compactRevision,
    leases: [...state.lessor.all()].map(({ id, ttl }) => ({ id, ttl })),
    alarms: [...state.alarms],
    auth: state.auth.dump(),
    removedMembers: state.membership.state().removed,
    clusterVersion: state.clusterVersion,
    downgradeTarget: state.downgradeTarget,
  };
  const versions = await runCooperatively(collectVersions(state.mvcc));
  // The history was replaced if a leader's snapshot was installed meanwhile.
  if (state.mvcc.log !== log) throw new Refused("unavailable");
  return { ...content, versions };
}

/** The backend file of a member's state. See `collectBackendState`. */
export async function backupOf(member: Member, self: MemberRecord): Promise<BoltFile> {
  return await runCooperatively(layOutBoltFile(bucketsOf(await collectBackendState(member, self))));
}
