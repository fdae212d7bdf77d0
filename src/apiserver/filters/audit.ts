import type { Audit, AuditRecord } from "../audit/mod.ts";
import { ErrorReply } from "../http/failure.ts";
import { sourceIPsOf } from "../http/incoming.ts";
import { attributesOf } from "../http/request-info.ts";
import type { UserInfo } from "../model/request.ts";
import type { ApiContext, Filter } from "./context.ts";

const noUser: UserInfo = { name: "", groups: [] };

function beginRecord(
  audit: Audit,
  c: ApiContext,
  user: UserInfo | undefined,
): AuditRecord | undefined {
  const { incoming } = c.env;
  incoming.audit = audit.begin({
    id: c.get("auditId"),
    attributes: attributesOf(c.get("requestInfo"), incoming.method, user ?? noUser),
    uri: incoming.target,
    userAgent: incoming.header("user-agent") ?? "",
    sourceIPs: sourceIPsOf(incoming),
    isUnauthenticated: !user,
  });
  return incoming.audit;
}

/**
 * Begins the audit record of an authenticated request. Later filters and the handler add their
 * decisions to it.
 */
export const withAudit =
  (audit: Audit): Filter =>
  async (c, next) => {
    const record = beginRecord(audit, c, c.get("authenticatedUser"));
    if (record) await audit.waitForDelivery(record);
    await next();
  };

/**
 * Begins the audit record of a request that ended before `withAudit`: its credentials or its
 * `?timeout=` were rejected.
 */
export const withFailedAuthenticationAudit =
  (audit: Audit): Filter =>
  async (c, next) => {
    await next();
    if (c.get("authenticatedUser") || !(c.res instanceof ErrorReply)) return;
    const record = beginRecord(audit, c, undefined);
    record?.logResponseStatus(c.res.apiStatus);
    record?.logResponseObject(JSON.stringify(c.res.apiStatus));
  };
