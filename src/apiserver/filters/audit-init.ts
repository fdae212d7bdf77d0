import { randomUUID } from "../../platform/uuid.ts";
import { statusCodeOf } from "../http/reply.ts";
import type { Filter } from "./context.ts";

/**
 * Gives every request an Audit-Id, and audits the response. `withAudit` cannot do the latter,
 * because it does not see the response to a failed authentication or a timeout.
 */
export const withAuditInit: Filter = async (c, next) => {
  const incoming = c.env;
  const { state } = incoming;
  state.auditId = incoming.header("audit-id") || randomUUID();
  state.addResponseHeaders(["audit-id", state.auditId]);
  await next();
  const { audit, longRunning } = state;
  if (!audit) return;
  audit.logResponseCode(statusCodeOf(c.res));
  if (longRunning || audit.isUnauthenticated) audit.emitStage("ResponseStarted");
  if (longRunning) incoming.whenDone(() => audit.emitStage("ResponseComplete"));
  else audit.emitStage("ResponseComplete");
  if (audit.delivery) await audit.delivery;
};
