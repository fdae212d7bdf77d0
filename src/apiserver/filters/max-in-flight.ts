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
    const release = inflight.acquire(!isRead(incoming.method));
    try {
      await next();
    } finally {
      incoming.whenDone(release);
    }
  };
