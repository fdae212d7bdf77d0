// Takes a machine out of the control plane, for `kubun leave` and `kubun machines remove`.
import { UsageError } from "../../../api/options/usage-error.ts";
import { endpoints } from "../../../client/resources.ts";
import type { ApiTransport } from "../../../client/transport.ts";
import { waitFor } from "../../../client/wait-for.ts";
import { remedy } from "../../model/remedy.ts";
import type { EtcdMembers } from "./etcd-members.ts";
import { nameOfMember } from "./learner.ts";

type MembersApi = Pick<EtcdMembers, "list" | "remove" | "probeError">;

/**
 * Removes a machine's etcd member, unless the rest would have no quorum.
 * @returns whether the machine had an etcd member
 */
export async function removeMember(api: MembersApi, name: string): Promise<boolean> {
  const members = await api.list();
  // A member that has never started has no name, and `status` shows its ID.
  const member = members.find((m) => m.name === name || m.ID.toString(16) === name);
  if (!member) return false;
  if (!member.isLearner) {
    const remainingVoters = members.filter((m) => m !== member && !m.isLearner);
    if (remainingVoters.length === 0)
      throw new UsageError(
        `${name} is the only control plane machine; ${remedy("down --purge")} deletes the cluster`,
      );
    const problems = await Promise.all(remainingVoters.map((m) => api.probeError(m)));
    const down = remainingVoters.filter((_, i) => problems[i] !== undefined).map(nameOfMember);
    if (down.length * 2 >= remainingVoters.length) {
      throw new UsageError(
        `without ${name}, etcd would have no quorum, because there is no response from ${down.join(", ")}; start that first, or run ${remedy(`machines remove ${down[0]}`)}`,
      );
    }
  }
  await api.remove(member.ID);
  return true;
}

/**
 * Milliseconds to wait for an API server's etcd lease to expire. Its TTL is 15 s, but each etcd
 * leader election resets the TTL.
 */
const LEASE_TIMEOUT = 45_000;

/**
 * Waits for the lease of a dead API server to expire. Until then the `kubernetes` Service routes
 * traffic to its address, and no worker can join with that address. Throws after a timeout.
 */
export async function waitForEndpointRemoval(api: ApiTransport, address: string): Promise<void> {
  await waitFor(
    api,
    endpoints,
    "kubernetes",
    ({ subsets = [] }) =>
      !subsets.some(({ addresses }) => addresses?.some(({ ip }) => ip === address)),
    { timeout: LEASE_TIMEOUT },
  );
}
