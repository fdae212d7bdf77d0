// The deadline that a client sets with ?timeout=
// (k8s.io/apiserver/pkg/endpoints/filters/request_deadline.go).
import { parseDuration } from "../../api/codec/time.ts";
import { badRequest } from "../../api/status.ts";
import type { Filter } from "./context.ts";

/**
 * The requested timeout in milliseconds, or undefined for the server's default. Throws a
 * StatusError for an invalid duration.
 */
export function requestedTimeout(query: URLSearchParams): number | undefined {
  const text = query.get("timeout");
  if (!text) return undefined;
  try {
    const ms = parseDuration(text) / 1e6;
    return ms > 0 ? ms : undefined;
  } catch (error) {
    throw badRequest(`invalid timeout specified in the request URL - ${(error as Error).message}`);
  }
}

/** Reads the deadline, which the timeout filter enforces. */
export const withRequestDeadline: Filter = (c, next) => {
  const { state } = c.env;
  if (!state.longRunning) state.requestedTimeout = requestedTimeout(state.requestInfo.query);
  return next();
};
