// How much work a request seems to be (k8s.io/apiserver/pkg/util/flowcontrol/request).
import { decodeParameters } from "../../api/codec/query.ts";

const OBJECTS_PER_SEAT = 100;
const WATCHES_PER_SEAT = 10;
/** Of a write. A list can take more, as far as its level has them. */
const MOST_SEATS = 10;
/** Milliseconds for which a seat tells its watches of a change. */
const TELLING = 5;

export interface Work {
  readonly seats: number;
  /** Milliseconds for which it goes on once the request is answered. */
  readonly after: number;
}

export const oneSeat: Work = { seats: 1, after: 0 };

const writes = new Set(["create", "update", "patch", "delete"]);

/**
 * @param objects that the resource has
 * @param watches that hear of a change
 */
export function workOf(verb: string, query: URLSearchParams, objects: number, watches: number): Work {
  if (verb === "list" || (verb === "watch" && decodeParameters(query, ["sendInitialEvents"]).sendInitialEvents)) {
    // An invalid limit is rejected later, after authorization.
    const limit = Number(query.get("limit") ?? 0);
    return { seats: Math.max(1, Math.ceil((limit > 0 ? Math.min(limit, objects) : objects) / OBJECTS_PER_SEAT)), after: 0 };
  }
  if (watches < WATCHES_PER_SEAT || !writes.has(verb)) return oneSeat;
  const wanted = Math.ceil(watches / WATCHES_PER_SEAT);
  const seats = Math.min(MOST_SEATS, wanted);
  // The same work by fewer takes longer.
  return { seats, after: (TELLING * wanted) / seats };
}
