// Validates the bootstrap flags, and derives a new cluster's IDs and membership from them (etcd's
// server/config/config.go).
import { emptyConfiguration } from "../raft/configuration.ts";
import { clusterIdOf, memberIdOf } from "./id.ts";
import type { ClusterMember, MembershipState } from "./members.ts";

/** The cluster configuration is invalid. */
export class BootstrapError extends Error {
  override name = "BootstrapError";
}

/** Peer URLs by member name. */
export type InitialCluster = ReadonlyMap<string, readonly string[]>;

/** Parses NAME=URL,NAME=URL,…, in which a name may be repeated. Throws BootstrapError. */
export function parseInitialCluster(text: string): InitialCluster {
  const cluster = new Map<string, string[]>();
  for (const part of text.split(",")) {
    const at = part.indexOf("=");
    const url = part.slice(at + 1);
    if (at < 0 || !URL.canParse(url))
      throw new BootstrapError(`bad initial cluster ${JSON.stringify(part)}: must be NAME=URL`);
    const urls = cluster.get(part.slice(0, at));
    if (urls) urls.push(url);
    else cluster.set(part.slice(0, at), [url]);
  }
  return cluster;
}

const normalizeUrl = (url: string) => new URL(url).href.replace(/\/$/, "");

/** @throws BootstrapError with etcd's message */
export function checkInitialCluster(
  name: string,
  advertised: readonly string[],
  cluster: InitialCluster,
): void {
  const text = [...cluster].flatMap(([n, urls]) => urls.map((u) => `${n}=${u}`)).join(",");
  const localUrls = cluster.get(name);
  if (!localUrls)
    throw new BootstrapError(
      `couldn't find local name ${JSON.stringify(name)} in the initial cluster configuration`,
    );
  const all = [...cluster.values()].flat().map(normalizeUrl);
  if (new Set(all).size < all.length)
    throw new BootstrapError(`initial cluster ${text} has duplicate url`);
  const missing = localUrls.filter(
    (u) => !advertised.some((a) => normalizeUrl(a) === normalizeUrl(u)),
  );
  if (missing.length > 0) {
    const named = missing.map((u) => `${name}=${u}`).join(",");
    throw new BootstrapError(
      `--initial-cluster has ${named} but missing from --initial-advertise-peer-urls=${advertised.join(",")}`,
    );
  }
  const extra = advertised.filter(
    (a) => !localUrls.some((u) => normalizeUrl(u) === normalizeUrl(a)),
  );
  if (extra.length > 0)
    throw new BootstrapError(
      `--initial-advertise-peer-urls has ${extra.join(",")} but missing from --initial-cluster=${text}`,
    );
}

/** The longest election timeout, in milliseconds. */
const MAX_ELECTION_TIMEOUT = 50_000;

/** @throws BootstrapError with etcd's message */
export function checkTimeouts(heartbeat: number, election: number): void {
  if (heartbeat <= 0)
    throw new BootstrapError(`--heartbeat-interval must be >0 (set to ${heartbeat}ms)`);
  if (election <= 0)
    throw new BootstrapError(`--election-timeout must be >0 (set to ${election}ms)`);
  if (5 * heartbeat > election)
    throw new BootstrapError(
      `--election-timeout[${election}ms] should be at least as 5 times as --heartbeat-interval[${heartbeat}ms]`,
    );
  if (election > MAX_ELECTION_TIMEOUT)
    throw new BootstrapError(
      `--election-timeout[${election}ms] is too long, and should be set less than ${MAX_ELECTION_TIMEOUT}ms`,
    );
}

export interface NewCluster {
  clusterId: bigint;
  memberId: bigint;
  membership: MembershipState;
}

/** Returns the initial state, which every member of a new cluster computes identically. */
export function newCluster(name: string, cluster: InitialCluster, token: string): NewCluster {
  const members = [...cluster].map(
    ([name, peerUrls]): ClusterMember => ({
      id: memberIdOf(peerUrls, token),
      name,
      peerUrls,
      clientUrls: [],
    }),
  );
  members.sort((a, b) => (a.id < b.id ? -1 : 1));
  const voters = members.map((m) => m.id);
  return {
    clusterId: clusterIdOf(voters),
    memberId: memberIdOf(cluster.get(name)!, token),
    membership: {
      members,
      removed: [],
      configuration: { ...emptyConfiguration, voters },
      version: undefined,
    },
  };
}

/**
 * Finds this member's ID in an existing cluster by its peer URLs.
 *
 * @throws BootstrapError with etcd's message
 */
export function findLocalMemberId(
  name: string,
  cluster: InitialCluster,
  members: readonly ClusterMember[],
): bigint {
  const key = (urls: readonly string[]) => urls.map(normalizeUrl).sort().join();
  const fail = (reason: string) =>
    new BootstrapError(`error validating peerURLs ${describe(cluster)}: ${reason}`);
  if (members.length !== cluster.size) throw fail("member count is unequal");
  for (const [, urls] of cluster) {
    if (!members.some((m) => key(m.peerUrls) === key(urls))) {
      throw fail(
        `unmatched member while checking PeerURLs (no member of the cluster has ${urls.join(",")})`,
      );
    }
  }
  return members.find((m) => key(m.peerUrls) === key(cluster.get(name)!))!.id;
}

const describe = (cluster: InitialCluster) =>
  [...cluster].map(([name, urls]) => `${name}=${urls.join(`,${name}=`)}`).join(",");
