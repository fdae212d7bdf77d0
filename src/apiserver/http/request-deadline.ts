// The deadline that a client sets with ?timeout= (k8s.io/apiserver/pkg/endpoints/filters/request_deadline.go).
import { parseDuration } from "../../api/codec/time.ts";
import { badRequest, timeout } from "../../api/status.ts";
import { withTimeout } from "../../platform/time/wait.ts";

/** The requested timeout in milliseconds, or undefined for the server's default. Throws a StatusError for an invalid duration. */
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

/** Rejects with a StatusError after the deadline. The operation itself may still complete. */
export async function withRequestDeadline<T>(limit: number | undefined, answer: Promise<T>): Promise<T> {
  return limit === undefined ? answer : withTimeout(answer, limit, () => timeout("request did not complete within the allotted timeout"));
}
