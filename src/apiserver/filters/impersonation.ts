// The Impersonate-* headers (kubectl --as).

import { badRequest } from "../../api/status.ts";
import type { Impersonation } from "../auth/impersonation.ts";
import type { Incoming } from "../http/incoming.ts";
import { attributesOf } from "../http/request-info.ts";
import { parseExtraHeaders, utf8HeaderValues } from "../http/user-headers.ts";
import { impersonators, type UserInfo } from "../model/request.ts";
import type { Filter } from "./context.ts";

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
  if (!groups.length && !uid && !extra) return undefined;
  const requested = inGoSyntax({ name: "", groups, uid, extra });
  throw badRequest(`requested ${requested} without impersonating a user name`);
}

/** A user as upstream's error prints it. */
function inGoSyntax({ name, uid = "", groups, extra = {} }: UserInfo): string {
  const quoted = (text: string): string => JSON.stringify(text);
  const literal = (type: string, items: readonly string[]): string =>
    items.length > 0 ? `${type}{${items.join(", ")}}` : `${type}(nil)`;
  const list = (texts: readonly string[]): string => literal("[]string", texts.map(quoted));
  const pairs = Object.entries(extra).map(([key, values]) => `${quoted(key)}:${list(values)}`);
  return literal("&user.DefaultInfo", [
    `Name:${quoted(name)}`,
    `UID:${quoted(uid)}`,
    `Groups:${list(groups)}`,
    `Extra:${literal("map[string][]string", pairs.sort())}`,
  ]);
}

async function impersonate(
  { method, state }: Incoming,
  impersonation: Impersonation,
  requestedUser: UserInfo,
): Promise<void> {
  const impersonator = state.user;
  const attributes = attributesOf(state.requestInfo, method, impersonator);
  const { user, constraint } = await impersonation.authorize(attributes, requestedUser);
  state.audit?.logImpersonatedUser(user, constraint);
  impersonators.set(user, impersonator.name);
  state.user = user;
}

/** Makes the request act as another user, if it asks for that and may. */
export const withImpersonation =
  (impersonation: Impersonation): Filter =>
  (c, next) => {
    const requestedUser = parseImpersonationHeaders(c.env);
    if (!requestedUser) return next();
    return impersonate(c.env, impersonation, requestedUser).then(next);
  };
