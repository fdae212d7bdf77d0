// The time that a request gives itself by ?timeout= (k8s.io/apiserver/pkg/endpoints/filters/request_deadline.go).
import { parseDuration } from "../../api/codec/time.ts";
import { badRequest, timeout } from "../../api/status.ts";
import { withTimeout } from "../../platform/wait.ts";

/** Milliseconds; undefined where it leaves that to the server. Throws a Status for what is no duration. */
export function askedTimeout(query: URLSearchParams): number | undefined {
  const text = query.get("timeout");
  if (!text) return undefined;
  try {
    const ms = parseDuration(text) / 1e6;
    return ms > 0 ? ms : undefined;
  } catch (error) {
    throw badRequest(`invalid timeout specified in the request URL - ${(error as Error).message}`);
  }
}

/** An answer, or a Status once its time is over. What was asked for may still be done then. */
export async function inTime<T>(limit: number | undefined, answer: Promise<T>): Promise<T> {
  return limit === undefined ? answer : withTimeout(answer, limit, () => timeout("request did not complete within the allotted timeout"));
}
