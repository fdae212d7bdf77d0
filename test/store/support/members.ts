import { createClient } from "../../../src/rpc/client.ts";
import { Cluster, Maintenance } from "../../../src/rpc/gen/etcd/rpc_pb.ts";
import { until } from "../../../src/testing/until.ts";
import { leaderOf, serving, statusOf, withChannel } from "./checks.ts";
import type { Member, StoreCluster } from "./cluster.ts";
import { RETRY_ERRORS } from "./commands.ts";

const wait = { timeout: 5000 };

/** The id of a member that runs. */
export const idOf = async (m: Member): Promise<bigint> => (await statusOf(m)).header!.memberId;

/**
 * Adds a member as an operator would: announces it at `at`, and starts it.
 *
 * @param member one that has never run, or whose data is wiped; default: a new one
 */
export async function addMember(
  cluster: StoreCluster,
  at: Member,
  { learner = false, member }: { learner?: boolean; member?: Member } = {},
): Promise<Member> {
  const known = cluster.members.filter((m) => m !== member);
  const added = member ?? (await cluster.extend());
  await until(
    `${added.name} to be taken`,
    async () => {
      await withChannel(at.endpoint, (c) =>
        createClient(Cluster, c).memberAdd({ peerURLs: [added.peerUrl], isLearner: learner }, wait),
      ).catch((error: Error) => {
        // An earlier attempt succeeded, but its response was lost.
        if (!/[Pp]eer URLs already exists/.test(error.message)) throw error;
      });
      return true;
    },
    RETRY_ERRORS,
  );
  added.start({ state: "existing", initial: [...known, added] });
  if (!learner) await serving(added);
  return added;
}

/** Makes a learner a voter, as soon as it has caught up. */
export async function promote(at: Member, learner: Member): Promise<void> {
  const id = await until(`${learner.name} to say its id`, () => idOf(learner), RETRY_ERRORS);
  await until(
    `${learner.name} to be promoted`,
    () =>
      withChannel(at.endpoint, (c) =>
        createClient(Cluster, c).memberPromote({ ID: id }, wait),
      ).then(
        () => true,
        (error: Error) => {
          if (/not a learner/.test(error.message)) return true;
          throw error;
        },
      ),
    { ...RETRY_ERRORS, details: () => learner.log.slice(-1000) },
  );
  await serving(learner);
}

export async function removeMember(at: Member, id: bigint): Promise<void> {
  await until(
    "the member to be removed",
    () =>
      withChannel(at.endpoint, (c) => createClient(Cluster, c).memberRemove({ ID: id }, wait)).then(
        () => true,
        (error: Error) => {
          if (/member not found/.test(error.message)) return true;
          throw error;
        },
      ),
    RETRY_ERRORS,
  );
}

/** Asks `leader` once to hand over to `to`. */
export async function transferLeadership(leader: Member, to: Member): Promise<void> {
  const targetID = await idOf(to);
  await withChannel(leader.endpoint, (c) => createClient(Maintenance, c).moveLeader({ targetID }));
}

export async function moveLeader(to: Member): Promise<void> {
  const transfer = async (): Promise<boolean> => {
    const leader = await leaderOf(to.cluster);
    if (leader !== to) await transferLeadership(leader, to);
    return true;
  };
  // Raft gives up a transfer after one election timeout, which a busy machine can exceed. A third
  // member may then be elected.
  await until(`${to.name} to lead`, transfer, {
    isRetriable: (error) => /leader transfer took too long|not leader/.test(String(error)),
  });
}

/** etcd rejects membership changes until the members have been connected for a while. */
export async function waitUntilReconfigurable(cluster: StoreCluster): Promise<void> {
  const at = await leaderOf(cluster);
  const probe = await until(
    "the cluster to take a member",
    () =>
      withChannel(at.endpoint, (c) =>
        createClient(Cluster, c).memberAdd(
          { peerURLs: ["http://127.0.0.1:9"], isLearner: true },
          wait,
        ),
      ),
    RETRY_ERRORS,
  );
  await removeMember(at, probe.member!.ID);
}
