import type { Audit, AuditRecord } from "../audit/mod.ts";
import { ErrorReply } from "../http/failure.ts";
import { type Incoming, sourceIPsOf } from "../http/incoming.ts";
import { attributesOf } from "../http/request-info.ts";
import type { UserInfo } from "../model/request.ts";
import type { Filter } from "./context.ts";

const noUser: UserInfo = { name: "", groups: [] };

function beginRecord(audit: Audit, incoming: Incoming): AuditRecord | undefined {
  const { state } = incoming;
  const user = state.authenticatedUser;
  state.audit = audit.begin({
    id: state.auditId,
    attributes: attributesOf(state.requestInfo, incoming.method, user ?? noUser),
    uri: incoming.target,
    userAgent: incoming.header("user-agent") ?? "",
    sourceIPs: sourceIPsOf(incoming),
    isUnauthenticated: !user,
    annotations: state.tokenAnnotations,
  });
  return state.audit;
}

/**
 * Begins the audit record of an authenticated request. Later filters and the handler add their
 * decisions to it.
 */
export const withAudit =
  (audit: Audit): Filter =>
  async (c, next) => {
    const record = beginRecord(audit, c.env);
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
    if (c.env.state.authenticatedUser || !(c.res instanceof ErrorReply)) return;
    const record = beginRecord(audit, c.env);
    record?.logResponseStatus(c.res.apiStatus);
    record?.logResponseObject(JSON.stringify(c.res.apiStatus));
  };
