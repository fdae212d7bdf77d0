import { createHash } from "node:crypto";

/**
 * The eight hex digits in the names of a proxy's interfaces and chains: its cluster's ID, or else a
 * hash of its table's name.
 */
export const idOf = (tableName: string): string =>
  /-([0-9a-f]{8})$/.exec(tableName)?.[1] ??
  createHash("sha256").update(tableName).digest("hex").slice(0, 8);

/** The interface that leads to the sockets of Service addresses. */
export const serviceLink = (tableName: string): string => `ks-${idOf(tableName)}`;

/** Has the session files of standalone proxies with this table, one for each node. */
export const sessionDirOf = (tableName: string): string => `/run/kubun-proxy-${idOf(tableName)}`;
