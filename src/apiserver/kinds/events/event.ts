// events.k8s.io serves the core group's Events with other field names.
import type * as core from "../../../api/gen/core/v1.ts";
import type * as events from "../../../api/gen/events/v1.ts";
import type { Strategy } from "../../registry/registry.ts";
import type { Conversion } from "../../registry/versions.ts";

const names: { readonly [K in keyof events.Event]?: keyof core.Event } = {
  regarding: "involvedObject",
  note: "message",
  reportingController: "reportingComponent",
  deprecatedSource: "source",
  deprecatedFirstTimestamp: "firstTimestamp",
  deprecatedLastTimestamp: "lastTimestamp",
  deprecatedCount: "count",
};
const inverse = Object.fromEntries(
  Object.entries(names).map(([served, stored]) => [stored, served]),
);

function renamed(
  event: object,
  apiVersion: string,
  table: Readonly<Record<string, string>>,
): { metadata: object } {
  const { kind, metadata, ...rest } = event as core.Event;
  const out: Record<string, unknown> = { kind, apiVersion };
  for (const [key, value] of Object.entries({ metadata, ...rest }))
    if (key !== "apiVersion") out[table[key] ?? key] = value;
  return out as { metadata: object };
}

const conversion: Conversion<events.Event, core.Event> = {
  errorFields: { reportingComponent: "reportingController" },
  // Only the core group shows these two fields when they are empty.
  toStored(e) {
    const stored = renamed(e, "v1", names) as core.Event;
    stored.reportingComponent ??= "";
    stored.reportingInstance ??= "";
    if (stored.series?.count === 0) {
      const { count: _, ...series } = stored.series;
      stored.series = series;
    }
    return stored;
  },
  fromStored(e) {
    const served = renamed(e, "events.k8s.io/v1", inverse) as events.Event;
    if (served.reportingController === "") delete served.reportingController;
    if (served.reportingInstance === "") delete served.reportingInstance;
    // The core group leaves out a count of zero, and this one requires it.
    if (served.series) served.series = { ...served.series, count: served.series.count ?? 0 };
    return served;
  },
};

export const event: Strategy<events.Event> = { conversion };
