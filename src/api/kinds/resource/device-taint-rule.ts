import type * as resource from "../../gen/resource/v1.ts";
import { dns1123Label } from "../../names.ts";
import { age, ageColumn, name, nameColumn, text } from "../../printers/column.ts";
import { timestamp } from "../../rules/time.ts";
import { validateConditions } from "../../validation/conditions.ts";
import {
  validateDriverName,
  validatePoolName,
  validateTaint,
} from "../../validation/device-slice.ts";
import type { Rules } from "../model/kind.ts";

const MAX_CONDITIONS = 8;

export const deviceTaintRule: Rules<resource.DeviceTaintRule> = {
  gate: "DRADeviceTaintRules",
  storageVersion: "v1beta2",
  unconditionalUpdate: false,
  statusUpdatePreserves: "metadata",
  generation: ["spec"],
  defaults({ spec }) {
    spec.taint ??= {} as resource.DeviceTaint;
    spec.taint.timeAdded ??= timestamp(Date.now());
  },
  validate({ spec, status }, errors, _old, subresource) {
    if (subresource === "status") {
      const count = status?.conditions?.length ?? 0;
      validateConditions(status?.conditions, "status.conditions", errors);
      if (count > MAX_CONDITIONS) errors.tooMany("status.conditions", count, MAX_CONDITIONS);
      return;
    }
    const { driver, pool, device, all } = spec.deviceSelector ?? {};
    if (driver !== undefined) validateDriverName(driver, "spec.deviceSelector.driver", errors);
    if (pool !== undefined) validatePoolName(pool, "spec.deviceSelector.pool", errors);
    if (device !== undefined)
      errors.invalidEach("spec.deviceSelector.device", device, dns1123Label(device));
    for (const [key, value] of Object.entries({ driver, pool, device }))
      if (all !== undefined && value !== undefined)
        errors.forbidden(`spec.deviceSelector.${key}`, "may not be set when all is set");
    if (all === false) errors.invalid("spec.deviceSelector.all", all, "must not be equal to false");
    validateTaint(spec.taint, "spec.taint", errors);
  },
  warnings: ({ spec: { deviceSelector: selector } }, _old, gates) =>
    gates.has("EmptyDeviceSelectorWarning") &&
    selector &&
    Object.values(selector).every((value) => value === undefined)
      ? [
          "spec.deviceSelector: an empty selector matches every device from every driver in the cluster; set `all: true` to make this explicit and silence this warning",
        ]
      : [],
  table: {
    columns: [nameColumn, text("Key"), text("Value"), text("Effect"), text("TimeAdded"), ageColumn],
    cells(rule) {
      const { key, value = "", effect, timeAdded } = rule.spec.taint;
      return [
        name(rule),
        key,
        value,
        effect,
        age({ metadata: { creationTimestamp: timeAdded } }),
        age(rule),
      ];
    },
  },
};
