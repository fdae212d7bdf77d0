import type * as core from "../../gen/core/v1.ts";
import { qualifiedName } from "../../names.ts";
import { createdAtTable } from "../../printers/column.ts";
import { compareQuantity, toMilli } from "../../quantity.ts";
import type { Errors } from "../../validation/errors.ts";
import {
  mayOvercommit,
  validateContainerResourceName,
  validateResourceName,
} from "../../validation/resource-names.ts";
import type { Rules } from "../model/kind.ts";

type Amount = string | undefined;

function checkType(type: string, at: string, errors: Errors): void {
  const messages = qualifiedName(type);
  errors.invalidEach(at, type, messages);
  if (
    messages.length === 0 &&
    !type.includes("/") &&
    !["Pod", "Container", "PersistentVolumeClaim"].includes(type)
  )
    errors.invalid(at, type, "must be a standard limit type or fully qualified");
}

const bounds = ["max", "min", "default", "defaultRequest", "maxLimitRequestRatio"] as const;

function checkItem(item: core.LimitRangeItem, at: string, errors: Errors): void {
  const {
    type,
    min,
    max,
    default: limit,
    defaultRequest: request,
    maxLimitRequestRatio: ratio,
  } = item;
  const isPod = type === "Pod";
  const names = new Set<string>();
  for (const bound of bounds) {
    const list = Object.keys(item[bound] ?? {});
    if (isPod && bound.startsWith("default")) {
      if (list.length > 0)
        errors.forbidden(`${at}.${bound}`, "may not be specified when `type` is 'Pod'");
      continue;
    }
    const check =
      isPod || type === "Container" ? validateContainerResourceName : validateResourceName;
    for (const name of list) check(name, `${at}.${bound}[${name}]`, errors);
    for (const name of list) names.add(name);
  }
  if (type === "PersistentVolumeClaim" && min?.storage === undefined && max?.storage === undefined)
    errors.required(
      `${at}.limits`,
      "either minimum or maximum storage value is required, but neither was provided",
    );
  for (const name of names) {
    const checkNotGreater = (
      low: Amount,
      lowName: string,
      high: Amount,
      highName: string,
      field: string,
      value = low,
    ) => {
      if (low !== undefined && high !== undefined && compareQuantity(low, high) > 0)
        errors.invalid(
          `${at}.${field}[${name}]`,
          value,
          `${lowName} value ${low} is greater than ${highName} value ${high}`,
        );
    };
    const [minimum, maximum] = [min?.[name], max?.[name]];
    const [defaultRequest, defaultLimit] = isPod ? [] : [request?.[name], limit?.[name]];
    checkNotGreater(minimum, "min", maximum, "max", "min");
    checkNotGreater(
      minimum,
      "min",
      defaultRequest,
      "default request",
      "defaultRequest",
      defaultRequest,
    );
    checkNotGreater(defaultRequest, "default request", maximum, "max", "defaultRequest");
    checkNotGreater(
      defaultRequest,
      "default request",
      defaultLimit,
      "default limit",
      "defaultRequest",
    );
    checkNotGreater(minimum, "min", defaultLimit, "default", "default");
    checkNotGreater(defaultLimit, "default", maximum, "max", "default");
    checkRatio(ratio?.[name], minimum, maximum, `${at}.maxLimitRequestRatio[${name}]`, errors);
    if (
      !mayOvercommit(name) &&
      defaultLimit !== undefined &&
      defaultRequest !== undefined &&
      compareQuantity(defaultLimit, defaultRequest) !== 0
    )
      errors.invalid(
        `${at}.defaultRequest[${name}]`,
        defaultRequest,
        `default value ${defaultLimit} must equal to defaultRequest value ${defaultRequest} in ${name}`,
      );
  }
}

function checkRatio(ratio: Amount, min: Amount, max: Amount, at: string, errors: Errors): void {
  if (ratio === undefined) return;
  if (compareQuantity(ratio, "1") < 0) errors.invalid(at, ratio, `ratio ${ratio} is less than 1`);
  if (min === undefined || max === undefined) return;
  const maxRatio = toMilli(max) / toMilli(min);
  if (toMilli(ratio) / 1000 > maxRatio)
    errors.invalid(at, ratio, `ratio ${ratio} is greater than max/min = ${maxRatio.toFixed(6)}`);
}

export const limitRange: Rules<core.LimitRange> = {
  createOnUpdate: true,
  defaults(l) {
    for (const item of l.spec.limits ?? []) {
      if (item.type !== "Container") continue;
      // default falls back to max. defaultRequest falls back to default, then to min.
      if (item.max) item.default = { ...item.max, ...item.default };
      if (item.min || item.default)
        item.defaultRequest = { ...item.min, ...item.default, ...item.defaultRequest };
    }
  },
  validate({ spec }, errors) {
    const types = new Set<string>();
    (spec?.limits ?? []).forEach((limit, i) => {
      const at = `spec.limits[${i}]`;
      checkType(limit.type, `${at}.type`, errors);
      if (types.has(limit.type)) errors.duplicate(`${at}.type`, limit.type);
      types.add(limit.type);
      checkItem(limit, at, errors);
    });
  },
  table: createdAtTable,
};
