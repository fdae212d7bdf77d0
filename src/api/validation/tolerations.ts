import type * as core from "../gen/core/v1.ts";
import { labelValue, qualifiedName } from "../names.ts";
import type { Errors } from "./errors.ts";

export function validateTolerations(
  list: readonly core.Toleration[] | undefined,
  field: string,
  errors: Errors,
): void {
  (list ?? []).forEach(
    ({ key = "", operator = "", value = "", effect = "", tolerationSeconds }, i) => {
      const at = `${field}[${i}]`;
      if (key) errors.invalidEach(`${at}.key`, key, qualifiedName(key));
      else if (operator !== "Exists")
        errors.invalid(
          `${at}.operator`,
          operator,
          'operator must be Exists when `key` is empty, which means "match all values and all keys"',
        );
      if (tolerationSeconds !== undefined && effect !== "NoExecute")
        errors.invalid(
          `${at}.effect`,
          effect,
          "effect must be 'NoExecute' when `tolerationSeconds` is set",
        );
      if (operator === "Exists") {
        if (value)
          errors.invalid(
            `${at}.operator`,
            value,
            "value must be empty when `operator` is 'Exists'",
          );
      } else if (operator === "" || operator === "Equal") {
        const messages = labelValue(value);
        if (messages.length > 0) errors.invalid(`${at}.operator`, value, messages.join(";"));
      } else if (
        (operator === "Gt" || operator === "Lt") &&
        errors.gates.enabled("TaintTolerationComparisonOperators")
      ) {
        if (!/^(0|-?[1-9]\d*)$/.test(value))
          errors.invalid(
            `${at}.value`,
            value,
            "must be a valid decimal integer in canonical form (e.g. '123', '-456', '0')",
          );
      } else {
        const isComparison = operator === "Gt" || operator === "Lt";
        const listsAll = errors.gates.has("ComparisonOperatorsListed") && isComparison;
        errors.notSupported(
          `${at}.operator`,
          operator,
          ["Equal", "Exists", ...(listsAll ? ["Lt", "Gt"] : [])],
          true,
        );
      }
    },
  );
}
