// Builds the request headers for aggregated API servers. The client's credentials are replaced by
// headers that identify the user.
import { badRequest } from "../../api/status.ts";
import { Buffer } from "../../platform/buffer.ts";
import { ipOf } from "../../rpc/model/peer.ts";
import { readRequest } from "../../rpc/proxy/request.ts";
import type { Incoming } from "../http/incoming.ts";
import type { UserInfo } from "../model/request.ts";

/** Header names and values. A name may repeat. */
export type HeaderList = readonly (readonly [name: string, value: string])[];

/** The header names that kube-system/extension-apiserver-authentication publishes. */
export const identityHeaderNames = {
  user: "X-Remote-User",
  uid: "X-Remote-Uid",
  group: "X-Remote-Group",
  extra: "X-Remote-Extra-",
} as const;

/** Credentials and hop-by-hop headers, which are not forwarded. */
const notForwarded = new Set(["authorization", "connection", "te", "upgrade"]);

/** The client's headers, without any that could spoof an identity. */
export function forwardedHeaders({ fields, remoteAddress }: Incoming): HeaderList {
  const { headers } = readRequest(fields) ?? {};
  if (!headers)
    throw badRequest("the request cannot be passed on: its method, path or a header is malformed");
  const kept: [string, string][] = [];
  for (let i = 0; i < headers.length; i += 2) {
    const name = headers[i]!;
    if (
      !notForwarded.has(name) &&
      !name.startsWith("x-remote-") &&
      !name.startsWith("impersonate-")
    )
      kept.push([name, headers[i + 1]!]);
  }
  const from = ipOf(remoteAddress);
  return from ? [...kept, ["x-forwarded-for", from]] : kept;
}

/** Characters that are invalid in header names, and the percent sign. */
const NEEDS_ESCAPE = /[^!#$&'*+\-.^_`|~0-9A-Za-z]/gu;

const escapeName = (key: string): string =>
  key.replace(NEEDS_ESCAPE, (c) =>
    [...Buffer.from(c)]
      .map((byte) => `%${byte.toString(16).toUpperCase().padStart(2, "0")}`)
      .join(""),
  );

/**
 * Returns a user's X-Remote-* headers. Each group is a separate header, because a comma-separated
 * list is read as a single group.
 */
export function identityHeaders({ name, uid, groups, extra = {} }: UserInfo): HeaderList {
  const fields: [string, string][] = [[identityHeaderNames.user, name]];
  if (uid) fields.push([identityHeaderNames.uid, uid]);
  for (const group of groups) fields.push([identityHeaderNames.group, group]);
  for (const [key, values] of Object.entries(extra))
    for (const v of values) fields.push([identityHeaderNames.extra + escapeName(key), v]);
  // Header values are byte strings, so non-ASCII text is encoded as UTF-8.
  return fields.map(([field, value]) => [field, Buffer.from(value).toString("latin1")]);
}
