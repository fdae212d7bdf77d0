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
}

export async function listChanges(query: ChangesQuery, limit: number, signal: AbortSignal): Promise<Changes> {
  const all: Changes = { changes: [], gaps: [], hasMore: true };
  for (let next = query.continue; all.hasMore && all.changes.length < limit; ) {
    const body = JSON.stringify({ ...query, limit: limit - all.changes.length, continue: next });
    const response = await request("/kubun.cluster.v1.ObjectHistory/ListChanges", {
      method: "POST",
      type: "application/json",
      body,
      signal,
    });
    const page = (await response.json()) as Partial<Changes> & { continue?: string };
    all.changes.push(...(page.changes ?? []));
    all.gaps.push(...(page.gaps ?? []));
    next = page.continue;
    all.hasMore = next !== undefined;
  }
  return all;
}
