// Estimates the work of a request (k8s.io/apiserver/pkg/util/flowcontrol/request).
import { decodeParameters } from "../../api/codec/query.ts";

const OBJECTS_PER_SEAT = 100;
const WATCHES_PER_SEAT = 10;
/**
 * The maximum number of seats for a write. Lists are capped only by their priority level's limit.
 */
const MAX_WRITE_SEATS = 10;
/** The estimated time to send one event to WATCHES_PER_SEAT watchers, in milliseconds. */
const EVENT_DURATION = 5;

export interface WorkEstimate {
  readonly seats: number;
  /** Milliseconds of additional work after the response. */
  readonly additionalLatency: number;
}

export const oneSeat: WorkEstimate = { seats: 1, additionalLatency: 0 };

const writes = new Set(["create", "update", "patch", "delete"]);

/** A watch without a resourceVersion begins with every object too (kubernetes#134601). */
const sendsInitialEvents = (query: URLSearchParams): boolean =>
  decodeParameters(query, ["sendInitialEvents"]).sendInitialEvents === true ||
  ["", "0"].includes(query.get("resourceVersion") ?? "");

/**
 * @param objects the resource's object count
 * @param watches the number of watchers that a change notifies
 */
export function estimateWork(
  verb: string,
  query: URLSearchParams,
  objects: number,
  watches: number,
): WorkEstimate {
  if (verb === "list" || (verb === "watch" && sendsInitialEvents(query))) {
    // An invalid limit is rejected later, after authorization.
    const limit = Number(query.get("limit") ?? 0);
    return {
      seats: Math.max(
        1,
        Math.ceil((limit > 0 ? Math.min(limit, objects) : objects) / OBJECTS_PER_SEAT),
      ),
      additionalLatency: 0,
    };
  }
  if (watches < WATCHES_PER_SEAT || !writes.has(verb)) return oneSeat;
  const wanted = Math.ceil(watches / WATCHES_PER_SEAT);
  const seats = Math.min(MAX_WRITE_SEATS, wanted);
  // With fewer seats, the same work takes longer.
  return { seats, additionalLatency: (EVENT_DURATION * wanted) / seats };
}
