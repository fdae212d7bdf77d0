// Validates standard conditions (metav1.Condition).

import { Buffer } from "../../platform/buffer.ts";
import type * as metaV1 from "../gen/meta/v1.ts";
import { qualifiedName } from "../names.ts";
import type { Errors } from "./errors.ts";

export const conditionStatuses = ["False", "True", "Unknown"];
const REASON = "[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?";
const reasonPattern = new RegExp(`^${REASON}$`);
const INVALID_REASON_MESSAGE = `a condition reason must start with alphabetic character, optionally followed by a string of alphanumeric characters or '_,:', and must end with an alphanumeric character or '_' (e.g. 'my_name',  or 'MY_NAME',  or 'MyName',  or 'ReasonA,ReasonB',  or 'ReasonA:ReasonB', regex used for validation is '${REASON}')`;
const MAX_REASON_LENGTH = 1024;
const MAX_MESSAGE_LENGTH = 32 * 1024;

export function validateConditionReason(
  reason: string,
  field: string,
  errors: Errors,
  max = MAX_REASON_LENGTH,
): void {
  if (!reason) return errors.required(field);
  if (!reasonPattern.test(reason)) errors.invalid(field, reason, INVALID_REASON_MESSAGE);
  if (reason.length > max) errors.tooLong(field, max);
}

export function validateConditions(
  list: readonly metaV1.Condition[] | undefined,
  field: string,
  errors: Errors,
): void {
  const types = new Set<string>();
  const isDeclarative = errors.gates.has("DeclarativeValidation");
  list?.forEach(
    ({ type, status, observedGeneration, lastTransitionTime, reason, message = "" }, i) => {
      const at = `${field}[${i}]`;
      if (types.has(type)) errors.duplicate(isDeclarative ? at : `${at}.type`, type);
      types.add(type);
      if (!type && isDeclarative) errors.required(`${at}.type`, "is required");
      else errors.invalidEach(`${at}.type`, type, qualifiedName(type));
      if (!status && isDeclarative) errors.required(`${at}.status`);
      else if (!conditionStatuses.includes(status))
        errors.notSupported(`${at}.status`, status, conditionStatuses);
      if (observedGeneration! < 0)
        errors.invalid(
          `${at}.observedGeneration`,
          observedGeneration,
          "must be greater than or equal to zero",
        );
      if (!lastTransitionTime) errors.required(`${at}.lastTransitionTime`);
      validateConditionReason(reason, `${at}.reason`, errors);
      if (Buffer.byteLength(message) > MAX_MESSAGE_LENGTH)
        errors.tooLong(`${at}.message`, MAX_MESSAGE_LENGTH);
    },
  );
}
