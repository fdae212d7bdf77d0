// What another API server is told in headers: all that the client said, but
// who asks as it was found out here.
import { badRequest } from "../../api/status.ts";
import { ipOf } from "../../rpc/model/peer.ts";
import { readRequest } from "../../rpc/proxy/request.ts";
import type { Incoming } from "../http/incoming.ts";
import type { UserInfo } from "../model/request.ts";

/** Names as they go into a message, and their values; a name may stand several times. */
export type Fields = readonly (readonly [name: string, value: string])[];

/** The names of the headers, as kube-system/extension-apiserver-authentication tells them. */
export const identityNames = { user: "X-Remote-User", uid: "X-Remote-Uid", group: "X-Remote-Group", extra: "X-Remote-Extra-" } as const;

/** For this server, or this connection, alone. */
const own = new Set(["authorization", "connection", "te", "upgrade"]);

/** The client's headers, without those by which it could be somebody else. */
export function passedOn({ fields, remote }: Incoming): Fields {
  const { headers } = readRequest(fields) ?? {};
  if (!headers) throw badRequest("the request cannot be passed on: its method, path or a header is malformed");
  const kept: [string, string][] = [];
  for (let i = 0; i < headers.length; i += 2) {
    const name = headers[i]!;
    if (!own.has(name) && !name.startsWith("x-remote-") && !name.startsWith("impersonate-")) kept.push([name, headers[i + 1]!]);
  }
  const from = ipOf(remote);
  return from ? [...kept, ["x-forwarded-for", from]] : kept;
}

/** What a header's name can't have, and the percent sign that stands for it. */
const UNFIT = /[^!#$&'*+\-.^_`|~0-9A-Za-z]/gu;

const escapeName = (key: string): string =>
  key.replace(UNFIT, (c) => [...Buffer.from(c)].map((byte) => `%${byte.toString(16).toUpperCase().padStart(2, "0")}`).join(""));

/** Each group has a header of its own: joined by commas they would be one group. */
export function identityHeaders({ name, uid, groups, extra = {} }: UserInfo): Fields {
  const fields: [string, string][] = [[identityNames.user, name]];
  if (uid) fields.push([identityNames.uid, uid]);
  for (const group of groups) fields.push([identityNames.group, group]);
  for (const [key, values] of Object.entries(extra)) for (const v of values) fields.push([identityNames.extra + escapeName(key), v]);
  // Fields are bytes; what is no ASCII goes as UTF-8.
  return fields.map(([field, value]) => [field, Buffer.from(value).toString("latin1")]);
}
