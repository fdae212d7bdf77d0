// Calls kubun.cluster.v1.ObjectHistory with Connect's JSON encoding, which writes 64-bit numbers as
// strings and omits default values.
import type { Change, ListChangesRequest } from "../../../rpc/gen/kubun/cluster/v1/history_pb.ts";
import { request } from "./api.ts";
import type { ProtoJson } from "./rpc.ts";

export type ChangesQuery = ProtoJson<
  Pick<ListChangesRequest, "resource" | "namespace" | "name" | "withObjects" | "continue">
>;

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
  searchedCount: number;
  users: Set<string>;
}

/** The server cannot filter by user, so a search reads up to this many times its limit. */
const SEARCH_FACTOR = 40;
const SEARCH_PAGE = 500;

/** The field managers of the tools that people use. */
const TOOL = /^(kubectl|kubun-console|helm|k9s|Mozilla)/i;

/**
 * Whether a person may have made the change. People also sign in with the tokens of ServiceAccounts,
 * so only those that act like a controller are left out.
 */
export function isByPerson({ user, impersonator, manager = "", fields }: ChangeJson): boolean {
  const name = impersonator ?? user ?? "system:";
  if (!name.startsWith("system:") || TOOL.test(manager)) return true;
  const onlyStatus = fields?.every((field) => field.startsWith("status"));
  return /^system:(admin|serviceaccount:(?!kube-system:))/.test(name) && !onlyStatus;
}

/** Returns up to `limit` changes, or a few more if one revision has several. */
export async function listChanges(
  query: ChangesQuery,
  limit: number,
  signal: AbortSignal,
  predicate?: (change: ChangeJson) => boolean,
): Promise<Changes> {
  const result: Changes = {
    changes: [],
    gaps: [],
    hasMore: true,
    searchedCount: 0,
    users: new Set(),
  };
  for (
    let next = query.continue;
    result.hasMore && result.changes.length < limit && result.searchedCount < limit * SEARCH_FACTOR;
  ) {
    const body = JSON.stringify({
      ...query,
      limit: predicate ? SEARCH_PAGE : limit - result.changes.length,
      continue: next,
    });
    const response = await request("/kubun.cluster.v1.ObjectHistory/ListChanges", {
      method: "POST",
      type: "application/json",
      body,
      signal,
    });
    const {
      changes = [],
      gaps = [],
      continue: continueToken,
    } = (await response.json()) as Partial<Changes> & { continue?: string };
    result.changes.push(...(predicate ? changes.filter(predicate) : changes));
    result.gaps.push(...gaps);
    result.searchedCount += changes.length;
    for (const { user } of changes) if (user) result.users.add(user);
    next = continueToken;
    result.hasMore = next !== undefined;
  }
  return predicate && result.changes.length > limit
    ? { ...result, changes: result.changes.slice(0, limit), gaps: [], hasMore: true }
    : result;
}
