// Calls kubun.cluster.v1.ObjectHistory with Connect's JSON encoding, which writes 64-bit numbers as strings and omits default values.
import type { Change, ListChangesRequest } from "../../../rpc/gen/kubun/cluster/v1/history_pb.ts";
import { request } from "./api.ts";
import type { ProtoJson } from "./rpc.ts";

export type ChangesQuery = ProtoJson<Pick<ListChangesRequest, "resource" | "namespace" | "name" | "withObjects" | "continue">>;

export type ChangeJson = ProtoJson<Omit<Change, "type" | "time" | "revision">> & {
  type: "CREATED" | "UPDATED" | "DELETED";
  time: string;
  revision: string;
  resource: string;
};

export interface Changes {
  changes: ChangeJson[];
  gaps: { from?: string; to: string }[];
  hasMore: boolean;
  /** The number of changes that the search read, and the users who made them. */
  searched: number;
  users: Set<string>;
}

/** The server cannot filter by user, so this many changes are read for each one that is wanted, at most. */
const SEARCH_FACTOR = 40;
const SEARCH_PAGE = 500;

/** Controllers, kubelets and service accounts have names that Kubernetes reserves. */
export const isByPerson = ({ user, impersonator }: ChangeJson): boolean => !(impersonator ?? user ?? "system:").startsWith("system:");

/** Returns up to `limit` changes, or a few more if one revision has several. */
export async function listChanges(
  query: ChangesQuery,
  limit: number,
  signal: AbortSignal,
  keep?: (change: ChangeJson) => boolean,
): Promise<Changes> {
  const all: Changes = { changes: [], gaps: [], hasMore: true, searched: 0, users: new Set() };
  for (let next = query.continue; all.hasMore && all.changes.length < limit && all.searched < limit * SEARCH_FACTOR; ) {
    const body = JSON.stringify({ ...query, limit: keep ? SEARCH_PAGE : limit - all.changes.length, continue: next });
    const response = await request("/kubun.cluster.v1.ObjectHistory/ListChanges", {
      method: "POST",
      type: "application/json",
      body,
      signal,
    });
    const { changes = [], gaps = [], continue: rest } = (await response.json()) as Partial<Changes> & { continue?: string };
    all.changes.push(...(keep ? changes.filter(keep) : changes));
    all.gaps.push(...gaps);
    all.searched += changes.length;
    for (const { user } of changes) if (user) all.users.add(user);
    next = rest;
    all.hasMore = next !== undefined;
  }
  return keep && all.changes.length > limit ? { ...all, changes: all.changes.slice(0, limit), gaps: [], hasMore: true } : all;
}
