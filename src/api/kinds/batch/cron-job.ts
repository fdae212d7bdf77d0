import { defaultPodTemplate } from "../../defaults/pod.ts";
import { deepEqual } from "../../equal.ts";
import type * as batch from "../../gen/batch/v1.ts";
import {
  age,
  ageColumn,
  booleanColumn,
  containerCells,
  name,
  nameColumn,
  number,
  text,
  timeSince,
  wide,
} from "../../printers/column.ts";
import { formatLabelSelector } from "../../rules/selectors.ts";
import { parseSchedule } from "../../validation/cron.ts";
import type { Errors } from "../../validation/errors.ts";
import { jobSpecWarnings, validateJobSpec } from "../../validation/job.ts";
import { loadZone } from "../../validation/zone.ts";
import { nameWarnings } from "../../warnings/names.ts";
import type { Rules } from "../model/kind.ts";
import { defaultJobTemplate } from "./job.ts";

function validateSchedule(
  spec: batch.CronJobSpec,
  old: batch.CronJobSpec | undefined,
  errors: Errors,
): void {
  const text = spec.schedule;
  const reportInvalid = (why: string) => errors.invalid("spec.schedule", text, why);
  // A stored schedule may predate this check, and must not block other updates.
  if (text !== old?.schedule) {
    try {
      parseSchedule(text);
    } catch (error) {
      reportInvalid((error as Error).message);
    }
  }
  if (!text.includes("TZ")) return;
  if (!old?.schedule.includes("TZ"))
    reportInvalid("cannot use TZ or CRON_TZ in schedule, use timeZone field instead");
  else if (spec.timeZone !== undefined)
    reportInvalid("cannot use both timeZone field and TZ or CRON_TZ in schedule");
}

function validateTimeZone(name: string | undefined, errors: Errors): void {
  if (name === undefined) return;
  const reportInvalid = (why: string) => errors.invalid("spec.timeZone", name, why);
  if (name === "") {
    reportInvalid("timeZone must be nil or non-empty string");
    return;
  }
  if (name.toLowerCase() === "local")
    reportInvalid(
      "timeZone must be an explicit time zone as defined in https://www.iana.org/time-zones",
    );
  try {
    loadZone(name);
  } catch (error) {
    reportInvalid((error as Error).message);
  }
}

export const cronJob: Rules<batch.CronJob> = {
  generation: ["spec"],
  podTemplate: (c) => c.spec?.jobTemplate?.spec?.template,
  defaults(c, gates) {
    c.spec.concurrencyPolicy ||= "Allow";
    c.spec.suspend ??= false;
    c.spec.successfulJobsHistoryLimit ??= 3;
    c.spec.failedJobsHistoryLimit ??= 1;
    const { spec } = c.spec.jobTemplate ?? {};
    if (gates.has("CronJobConditionDefault")) defaultJobTemplate(spec, gates);
    else defaultPodTemplate(spec?.template, gates);
  },
  validate(c, errors, old) {
    const { spec } = c;
    if (!spec.schedule) errors.required("spec.schedule");
    else validateSchedule(spec, old?.spec, errors);
    if (!old || old.spec.timeZone !== spec.timeZone) validateTimeZone(spec.timeZone, errors);
    for (const key of [
      "startingDeadlineSeconds",
      "successfulJobsHistoryLimit",
      "failedJobsHistoryLimit",
    ] as const)
      errors.nonNegative(`spec.${key}`, spec[key]);
    // Existing CronJobs with longer names can still be updated.
    if (!old && (c.metadata.name?.length ?? 0) > 52)
      errors.invalid("metadata.name", c.metadata.name, "must be no more than 52 characters");
    const template = spec.jobTemplate?.spec;
    if (!template) {
      errors.required("spec.jobTemplate.spec");
      return;
    }
    if (deepEqual(template, old?.spec.jobTemplate?.spec)) return;
    const field = "spec.jobTemplate.spec";
    validateJobSpec(template, field, errors);
    if (template.selector)
      errors.invalid(`${field}.selector`, template.selector, "`selector` will be auto-generated");
    if (template.manualSelector)
      errors.notSupported(`${field}.manualSelector`, true, ["nil", "false"], true);
  },
  warnings: (c, old) => [
    ...(old ? [] : nameWarnings(c)),
    ...(c.spec.jobTemplate.spec && !deepEqual(c.spec, old?.spec)
      ? jobSpecWarnings(c.spec.jobTemplate.spec, "spec.jobTemplate.spec")
      : []),
    ...(c.spec.schedule.includes("TZ")
      ? [
          "cannot use TZ or CRON_TZ in spec.spec.schedule, use timeZone instead, see https://kubernetes.io/docs/concepts/workloads/controllers/cron-jobs/ for more details",
        ]
      : []),
  ],
  table: {
    columns: [
      nameColumn,
      text("Schedule"),
      text("Timezone"),
      booleanColumn("Suspend"),
      number("Active"),
      text("Last Schedule"),
      ageColumn,
      wide("Containers"),
      wide("Images"),
      wide("Selector"),
    ],
    cells: (c) => [
      name(c),
      c.spec.schedule,
      c.spec.timeZone ?? "<none>",
      c.spec.suspend ? "True" : "False",
      c.status?.active?.length ?? 0,
      c.status?.lastScheduleTime ? timeSince(c.status.lastScheduleTime) : "<none>",
      age(c),
      ...containerCells(c.spec.jobTemplate?.spec?.template?.spec),
      formatLabelSelector(c.spec.jobTemplate?.spec?.selector),
    ],
  },
};
