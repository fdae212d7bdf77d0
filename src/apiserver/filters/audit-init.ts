import { waitAtMost } from "../../platform/time/wait.ts";
import { randomUUID } from "../../platform/uuid.ts";
import { statusCodeOf } from "../http/reply.ts";
import type { Filter } from "./context.ts";

/** Milliseconds. As upstream, where the request's default timeout ends the wait. */
const MAX_DELIVERY_WAIT = 60_000;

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
  // A timeout or a rejection may be the webhook's fault, and must not wait for it again.
  if (audit.delivery && !audit.isRejected && statusCodeOf(c.res) !== 504)
    await waitAtMost(audit.delivery, MAX_DELIVERY_WAIT);
};
