// Adds a joining machine to etcd as a learner, which has no vote and so cannot break the quorum.
import { UsageError } from "../../../api/options/usage-error.ts";
import { logger } from "../../../platform/log.ts";
import { type Clock, realClock, wait } from "../../../platform/time/clock.ts";
import { urlPort } from "../../../platform/url-port.ts";
import type { EtcdMember, EtcdMembers } from "./etcd-members.ts";

const log = logger("etcd");

/**
 * Milliseconds for which another machine's learner has to be unresponsive before its join counts as
 * abandoned.
 */
const ABANDONED_AFTER = 20_000;
/** Milliseconds to wait for another machine's join, as etcd allows one learner at a time. */
const MAX_WAIT = 300_000;
const RETRY_INTERVAL = 500;
const MAX_FAILURES = 4;

export interface JoiningMember {
  name: string;
  peerUrl: string;
}

type MembersApi = Pick<EtcdMembers, "list" | "addLearner" | "remove" | "probeError">;

export const nameOfMember = ({ name, peerURLs }: Pick<EtcdMember, "name" | "peerURLs">): string =>
  name || (peerURLs[0] ?? "");

/** Throws UsageError if etcd would never promote the joiner, or mistake it for another member. */
export async function checkVoters(
  api: MembersApi,
  members: readonly EtcdMember[],
  { name, peerUrl }: JoiningMember,
): Promise<void> {
  const voters = members.filter((member) => !member.isLearner);
  const duplicate = voters.find(
    (member) => member.name === name || member.peerURLs.includes(peerUrl),
  );
  if (duplicate) {
    throw new UsageError(
      `the control plane machine ${duplicate.name} (${duplicate.peerURLs.join()}) has this machine's name or address; if this machine replaces it, run 'kubun machines remove ${duplicate.name}' on a control plane machine first`,
    );
  }
  for (const voter of voters) {
    const problem = await api.probeError(voter);
    if (problem === undefined) continue;
    throw new UsageError(
      `the etcd member on ${voter.name} does not respond at ${voter.clientURLs.join()} (${problem}); open TCP ports ${[...voter.clientURLs, ...voter.peerURLs].map(urlPort).join(" and ")} between the control plane machines, start that machine, or remove it with 'kubun machines remove ${voter.name}'`,
    );
  }
}

/**
 * Adds a member that has no data yet as a learner. Resumes where an earlier call was interrupted.
 * @returns all members, with the new one
 */
export async function addLearner(
  api: MembersApi,
  joiner: JoiningMember,
  signal: AbortSignal,
  clock: Clock = realClock,
): Promise<EtcdMember[]> {
  const deadline = clock.elapsed() + MAX_WAIT;
  let unresponsive: { id: bigint; since: number } | undefined;
  const isAbandoned = async (learner: EtcdMember): Promise<boolean> => {
    if ((await api.probeError(learner)) === undefined) unresponsive = undefined;
    else if (unresponsive?.id !== learner.ID)
      unresponsive = { id: learner.ID, since: clock.elapsed() };
    return unresponsive !== undefined && clock.elapsed() - unresponsive.since >= ABANDONED_AFTER;
  };
  for (let failures = 0; ;) {
    signal.throwIfAborted();
    try {
      const members = await api.list();
      const learner = members.find((member) => member.isLearner);
      const isOwn = learner?.peerURLs.includes(joiner.peerUrl) ?? false;
      // Reuse this machine's learner only if it has never started, which an empty name shows. A
      // learner that has run before acknowledged Raft entries that this machine no longer has, so
      // it is removed and added again.
      if (isOwn && learner?.name === "") return members;
      await checkVoters(api, members, joiner);
      if (!learner) await api.addLearner(joiner.peerUrl);
      else if (isOwn || (await isAbandoned(learner))) {
        log.info("Removing the etcd learner of an abandoned join", {
          member: nameOfMember(learner),
        });
        await api.remove(learner.ID);
      } else if (clock.elapsed() < deadline) await wait(clock, RETRY_INTERVAL, signal);
      else
        throw new UsageError(
          `${nameOfMember(learner)} is still joining the control plane; wait for it, or stop it, and try again`,
        );
    } catch (error) {
      // Retry: another machine may have added its learner concurrently, or the leader may have
      // changed.
      if (error instanceof UsageError || ++failures === MAX_FAILURES) throw error;
      await wait(clock, RETRY_INTERVAL, signal);
    }
  }
}
