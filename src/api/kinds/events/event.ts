import { deepEqual } from "../../equal.ts";
import type * as events from "../../gen/events/v1.ts";
import { dns1123Subdomain, pathSegment } from "../../names.ts";
import { IMMUTABLE } from "../../validation/errors.ts";
import { validateQualifiedFinalizers } from "../../validation/meta.ts";
import type { Rules } from "../model/kind.ts";

/** The deprecated fields, and their names in the core group. */
const deprecatedFields = {
  deprecatedFirstTimestamp: "firstTimestamp",
  deprecatedLastTimestamp: "lastTimestamp",
  deprecatedCount: "count",
  deprecatedSource: "source",
} as const;

const immutableFields = {
  regarding: "involvedObject",
  reason: "reason",
  note: "message",
  ...deprecatedFields,
  type: "type",
  eventTime: "eventTime",
  action: "action",
  related: "related",
  reportingController: "reportingController",
  reportingInstance: "reportingInstance",
} as const;

export const event: Rules<events.Event> = {
  nameErrors: pathSegment,
  allowUnqualifiedFinalizers: true,
  storedAs: "v1/Event",
  usesEventTtl: true,
  createOnUpdate: true,
  defaultPropagationPolicy: "None",
  /** In addition to the core group's rules, these events are immutable except for their series. */
  validate(e, errors, old) {
    validateQualifiedFinalizers(e.metadata.finalizers, errors);
    if (!old || !deepEqual(e.series, old.series)) {
      if (e.series && e.series.count < 2)
        errors.invalid("series.count", "", "should be at least 2");
      if (e.series && !e.series.lastObservedTime) errors.required("series.lastObservedTime");
    }
    if (old) {
      // Events of the core group may lack some of these fields.
      for (const [key, field] of Object.entries(immutableFields))
        if (
          !deepEqual(
            e[key as keyof typeof immutableFields] || undefined,
            old[key as keyof typeof immutableFields] || undefined,
          )
        )
          errors.invalid(field, e[key as keyof typeof immutableFields], IMMUTABLE);
      return;
    }
    if (e.metadata.name)
      errors.invalidEach("metadata.name", e.metadata.name, dns1123Subdomain(e.metadata.name));
    if (!e.eventTime) errors.required("eventTime");
    if (e.type !== "Normal" && e.type !== "Warning")
      errors.invalid("type", "", `has invalid value: ${e.type ?? ""}`);
    for (const [key, field] of Object.entries(deprecatedFields)) {
      const value = e[key as keyof typeof deprecatedFields];
      if (value && (typeof value !== "object" || Object.keys(value).length))
        errors.invalid(field, "", "needs to be unset");
    }
  },
};
