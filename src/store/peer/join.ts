// Queries the other members before joining or bootstrapping a cluster.
import { logger } from "../../platform/log.ts";
import { connect, createClient } from "../../rpc/client.ts";
import { type DescribeResponse, Peer } from "../../rpc/gen/kubun/store/member_pb.ts";
import { RpcError } from "../../rpc/model/types.ts";
import type { ChannelOptions } from "../../rpc/transport/channel.ts";
import { BootstrapError, findLocalMemberId, type InitialCluster } from "../membership/bootstrap.ts";
import type { ClusterMember } from "../membership/members.ts";
import type { Identity } from "../wal/format.ts";
import { addressOf } from "./url.ts";

/** Milliseconds that a member has to answer. */
const TIMEOUT = 2000;

type DialOptions = Pick<ChannelOptions, "tls" | "clock">;

async function describe(
  url: string,
  { tls, clock }: DialOptions,
): Promise<DescribeResponse | RpcError> {
  using channel = connect(addressOf(url), {
    tls: url.startsWith("https:") ? (tls ?? {}) : undefined,
    connectTimeout: TIMEOUT,
    clock,
  });
  try {
    return await createClient(Peer, channel).describe({}, { timeout: TIMEOUT });
  } catch (error) {
    if (error instanceof RpcError) return error;
    throw error;
  }
}

/** Returns the responses of the reachable peers, and calls `onError` for the others. */
async function describePeers(
  name: string,
  cluster: InitialCluster,
  options: DialOptions,
  onError: (url: string, error: RpcError) => void = () => {},
): Promise<DescribeResponse[]> {
  const urls = [...cluster].filter(([other]) => other !== name).flatMap(([, urls]) => urls);
  const responses = await Promise.all(urls.map((url) => describe(url, options)));
  return responses.filter((answer, i): answer is DescribeResponse => {
    if (!(answer instanceof RpcError)) return true;
    onError(urls[i]!, answer);
    return false;
  });
}

export interface JoinResult {
  readonly identity: Identity;
  /** The peers to use until the log provides the membership. */
  readonly members: readonly ClusterMember[];
}

/**
 * Asks the peers for the cluster ID, this member's ID and the member list. This member must already
 * have been added to the cluster.
 * @throws BootstrapError with etcd's message
 */
export async function joinCluster(
  name: string,
  cluster: InitialCluster,
  options: DialOptions,
): Promise<JoinResult> {
  const responses = await describePeers(name, cluster, options, (url, error) => {
    logger("etcd").warn("Failed to get cluster information from peer", {
      url,
      error: error.message,
    });
  });
  // The peer with the highest index has the newest membership.
  const best = responses
    .sort((a, b) => Number(b.index - a.index))
    .find((d) => d.members.length > 0);
  if (!best) {
    throw new BootstrapError(
      "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs",
    );
  }
  const { clusterId, members } = best;
  return { identity: { clusterId, memberId: findLocalMemberId(name, cluster, members) }, members };
}

/**
 * Fails if the cluster already knows this member as started.
 *
 * @throws BootstrapError with etcd's message
 */
export async function checkNotBootstrapped(
  name: string,
  memberId: bigint,
  cluster: InitialCluster,
  options: DialOptions,
): Promise<void> {
  for (const { members } of await describePeers(name, cluster, options)) {
    const known = members.find((m) => m.id === memberId);
    if (known && known.clientUrls.length > 0) {
      throw new BootstrapError(`member ${memberId.toString(16)} has already been bootstrapped`);
    }
  }
}
