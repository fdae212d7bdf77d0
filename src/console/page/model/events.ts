// The order of Events.
import type * as core from "../../../api/gen/core/v1.ts";

export const lastSeen = ({ series, lastTimestamp, eventTime, metadata }: core.Event): string =>
  series?.lastObservedTime ?? lastTimestamp ?? eventTime ?? metadata.creationTimestamp ?? "";

export const newestFirst = (events: readonly core.Event[]): core.Event[] =>
  events.toSorted((a, b) => Date.parse(lastSeen(b)) - Date.parse(lastSeen(a)));
