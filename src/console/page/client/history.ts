// Calls kubun.cluster.v1.ObjectHistory with Connect's JSON encoding, which writes 64-bit numbers as
// strings and omits default values.
import type { Change, ListChangesRequest } from "../../../rpc/gen/kubun/cluster/v1/history_pb.ts";
import { TOOL } from "../model/overlay.ts";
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

/** The ServiceAccounts of the controller manager. */
const CONTROLLER =
  /^system:serviceaccount:kube-system:(.*-(controller|garbage-collector|binder|publisher|signer|autoscaler)|.*(token-|request)cleaner)$/;

/** Whether a person may have made the change. People also sign in with ServiceAccounts' tokens. */
export function isByPerson({ user, impersonator, manager = "", fields }: ChangeJson): boolean {
  const name = impersonator ?? user ?? "";
  if (!name.startsWith("system:") || TOOL.test(manager)) return true;
  if (CONTROLLER.test(name) || fields?.every((field) => field.startsWith("status"))) return false;
  return /^system:(admin|anonymous|serviceaccount:)/.test(name);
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

/** Like `listChanges`, but the changes in a namespace include those of the Namespace itself. */
export async function listChangesWithNamespace(
  query: ChangesQuery,
  ...rest: [limit: number, signal: AbortSignal, predicate?: (change: ChangeJson) => boolean]
): Promise<Changes> {
  const { namespace: name, resource } = query;
  if (!name || resource) return listChanges(query, ...rest);
  const [inside, own] = await Promise.all([
    listChanges(query, ...rest),
    // The user may read only what is in it.
    listChanges({ resource: "namespaces", name }, ...rest).catch(() => undefined),
  ]);
  if (!own) return inside;
  const oldest = inside.hasMore ? Number(inside.changes.at(-1)?.revision ?? 0) : 0;
  const changes = [...inside.changes, ...own.changes]
    .filter(({ revision }) => Number(revision) >= oldest)
    .sort((a, b) => Number(b.revision) - Number(a.revision));
  const searchedCount = inside.searchedCount + own.searchedCount;
  return { ...inside, changes, searchedCount, users: inside.users.union(own.users) };
}
