// The Impersonate-* headers (kubectl --as).

import { badRequest } from "../../api/status.ts";
import type { UserInfo } from "../model/request.ts";
import type { Incoming } from "./incoming.ts";
import { parseExtraHeaders, utf8HeaderValues } from "./user-headers.ts";

const PREFIX = "impersonate-";
const EXTRA_PREFIX = `${PREFIX}extra-`;

/** The user that a request wants to act as, if any. Throws 400 if the headers name no user. */
export function parseImpersonationHeaders(incoming: Incoming): UserInfo | undefined {
  if (!incoming.fields.some((name, i) => i % 2 === 0 && name.startsWith(PREFIX))) return undefined;
  const [name] = utf8HeaderValues(incoming, "impersonate-user");
  const groups = utf8HeaderValues(incoming, "impersonate-group");
  const [uid] = utf8HeaderValues(incoming, "impersonate-uid");
  const extra = parseExtraHeaders(incoming, [EXTRA_PREFIX]);
  if (name) return { name, groups, ...(uid ? { uid } : {}), ...(extra ? { extra } : {}) };
  if (groups.length || uid || extra) throw badRequest("requested without impersonating a user");
  return undefined;
}
