// Who made a change, and when. Each write also puts that into one key of etcd, in the same transaction. So it
// is as durable as the change, also for a delete, and every API server finds it in its watch.
import type { Op } from "../../client/etcd.ts";
import { impersonators, loopback, type RequestContext } from "../model/request.ts";

/** Below the storage prefix. Without a slash, it is in no collection. */
export const AUTHOR_KEY = "kubun-author";
/** Begins the keys of history/tombstones.ts. */
export const TOMBSTONE_PREFIX = "kubun-forget-";

export interface Author {
  /** Milliseconds since the epoch. */
  time: number;
  user: string;
  impersonator?: string | undefined;
  manager?: string | undefined;
}

export type Writer = Pick<RequestContext, "user" | "fieldManager">;

/**
 * Heartbeats and Events have no history: they would crowd out everything else.
 * @param path a collection, or a key below the storage prefix
 */
export const hasHistory = (path: string): boolean => !/^(leases|leasecandidates|masterleases|peerserverleases|events)(\/|$)/.test(path);

export function authorOp(key: Uint8Array, { user, fieldManager }: Writer = { user: loopback }): Op {
  const author: Author = { time: Date.now(), user: user.name, impersonator: impersonators.get(user), manager: fieldManager };
  return { type: "put", key, value: Buffer.from(JSON.stringify(author)) };
}

/** Undefined for a value that another program has put there. */
export function parseAuthor(value: Uint8Array): Author | undefined {
  try {
    const author = JSON.parse(Buffer.from(value).toString()) as Author;
    return Number.isSafeInteger(author.time) && typeof author.user === "string" ? author : undefined;
  } catch {
    return undefined;
  }
}
