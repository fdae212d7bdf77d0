// The Impersonate-* headers (kubectl --as).

import { badRequest } from "../../api/status.ts";
import type { Impersonation } from "../auth/impersonation.ts";
import type { Incoming } from "../http/incoming.ts";
import { attributesOf } from "../http/request-info.ts";
import { parseExtraHeaders, utf8HeaderValues } from "../http/user-headers.ts";
import { impersonators, type UserInfo } from "../model/request.ts";
import type { ApiContext, Filter } from "./context.ts";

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

async function impersonate(
  c: ApiContext,
  impersonation: Impersonation,
  requestedUser: UserInfo,
): Promise<void> {
  const { incoming } = c.env;
  const authenticatedUser = c.get("authenticatedUser");
  const attributes = attributesOf(c.get("requestInfo"), incoming.method, authenticatedUser);
  const { user, constraint } = await impersonation.authorize(attributes, requestedUser);
  incoming.audit?.logImpersonatedUser(user, constraint);
  impersonators.set(user, authenticatedUser.name);
  c.set("user", user);
}

/** Decides which user the request acts as. */
export const withImpersonation =
  (impersonation: Impersonation): Filter =>
  (c, next) => {
    const requestedUser = parseImpersonationHeaders(c.env.incoming);
    if (requestedUser) return impersonate(c, impersonation, requestedUser).then(next);
    c.set("user", c.get("authenticatedUser"));
    return next();
  };
