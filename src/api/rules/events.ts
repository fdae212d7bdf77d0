// The order of Events.
import type * as core from "../gen/core/v1.ts";

export const lastSeen = ({ series, lastTimestamp, eventTime, metadata }: core.Event): string =>
  series?.lastObservedTime ?? lastTimestamp ?? eventTime ?? metadata.creationTimestamp ?? "";

/** Timestamps are rounded to seconds, so the order of the writes decides within one. */
export const newestFirst = (events: readonly core.Event[]): core.Event[] =>
  events.toSorted(
    (a, b) =>
      Date.parse(lastSeen(b)) - Date.parse(lastSeen(a)) ||
      Number(b.metadata.resourceVersion) - Number(a.metadata.resourceVersion),
  );

/** Whether an Event has occurred at or after a time. Without a time, it has. */
export const isSeenSince = (event: core.Event, time: string | undefined): boolean =>
  !time || Date.parse(lastSeen(event)) >= Date.parse(time);
