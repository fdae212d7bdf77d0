import { timeout } from "../../api/status.ts";
import { logger } from "../../platform/log.ts";
import { Deadlines } from "../http/deadlines.ts";
import { type Filter, type FilterContext, replaceResponse } from "./context.ts";
import { errorResponse } from "./panic-recovery.ts";

const log = logger("kube-apiserver");

/** Upstream's response has no content type, so this is what Go's clients show in its place. */
const TIMED_OUT =
  "the server was unable to return a response in the time allotted, but may still be processing the request";

function answerTimeout(c: FilterContext): void {
  const incoming = c.env;
  const { state } = incoming;
  if (!state.requestedTimeout)
    log.error("Request timed out", undefined, { path: incoming.target, answered: false });
  state.isTimedOut = true;
  replaceResponse(c, errorResponse(timeout(TIMED_OUT), incoming));
  // The running handler sees this as a client disconnect. Any earlier, it would keep the response
  // from being sent.
  incoming.whenDone(() => incoming.bodyReader.failed());
}

/**
 * Answers 504 when the server's or the client's deadline passes. A write that has begun may still
 * be stored.
 * @param limit milliseconds
 */
export function withTimeoutForNonLongRunningRequests(limit: number): Filter {
  const deadlines = new Deadlines<() => void>(limit, (expire) => expire());
  return (c, next) => {
    const { state } = c.env;
    if (state.longRunning) return next();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    const finish = (): void => {
      deadlines.delete(expire);
      clearTimeout(timer);
      resolve();
    };
    const expire = (): void => {
      answerTimeout(c);
      finish();
    };
    const requested = state.requestedTimeout;
    state.deadline = performance.now() + Math.min(requested ?? limit, limit);
    const timer =
      requested !== undefined && requested < limit ? setTimeout(expire, requested) : undefined;
    deadlines.add(expire);
    next().then(finish, (error: unknown) => {
      reject(error);
      finish();
    });
    return promise;
  };
}
