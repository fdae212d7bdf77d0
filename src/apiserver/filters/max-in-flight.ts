import { MASTERS_GROUP } from "../auth/rbac.ts";
import type { InFlight } from "../http/inflight.ts";
import { isRead } from "../http/request-info.ts";
import type { Filter } from "./context.ts";

/**
 * Answers 429 while too many requests are in flight. A request counts until its handler has ended
 * and its response is sent.
 */
export const withMaxInFlightLimit =
  (inflight: InFlight): Filter =>
  async (c, next) => {
    const incoming = c.env;
    const { state } = incoming;
    if (state.longRunning) return next();
    const isMutating = !isRead(incoming.method);
    // An administrator must be able to reach an overloaded server, and needs no slot for that.
    if (inflight.isFull(isMutating) && state.user.groups.includes(MASTERS_GROUP)) return next();
    const release = inflight.acquire(isMutating);
    try {
      await next();
    } finally {
      incoming.whenDone(release);
    }
  };
