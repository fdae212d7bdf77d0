// Validates a custom resource against its CRD.

import type { FeatureGates } from "../../../api/features/gates.ts";
import type {
  CustomResourceSubresourceScale,
  JSONSchemaProps,
} from "../../../api/gen/apiextensions/v1.ts";
import { leaveSlice } from "../../../api/known-parts.ts";
import type { KubeObject } from "../../../api/object.ts";
import type { FieldError } from "../../../api/status.ts";
import { checkSchema } from "../../../api/structural/check.ts";
import type { Json } from "../../../api/structural/fields.ts";
import { checkLists } from "../../../api/structural/lists.ts";
import { type CelRuleTree, checkRules } from "../../../api/structural/rules.ts";
import { Errors } from "../../../api/validation/errors.ts";
import { passesFastValidation } from "../schema/compiled.ts";
import { checkEmbedded } from "../schema/embedded.ts";
import { integerAt, parentError, textAt } from "./paths.ts";

export interface CustomResourceValidators {
  /** Undefined if the version has no structural schema to validate against. */
  readonly schema: JSONSchemaProps | undefined;
  readonly rules: CelRuleTree | undefined;
  readonly scale: CustomResourceSubresourceScale | undefined;
}

export interface ValidationResult {
  readonly errors: readonly FieldError[];
  readonly warnings: readonly string[];
}

/** CEL rules are skipped after schema errors of these types. */
const blocking: ReadonlySet<FieldError["reason"]> = new Set([
  "FieldValueNotSupported",
  "FieldValueRequired",
  "FieldValueTooLong",
  "FieldValueTooMany",
  "FieldValueTypeInvalid",
]);

/** Validates a create or update of the main resource ("") or of a subresource. */
export function validateCustomResource(
  checks: CustomResourceValidators,
  object: KubeObject,
  old: KubeObject | undefined,
  subresource: string,
  gates: FeatureGates,
): ValidationResult {
  const { schema, scale } = checks;
  const errors = new Errors(gates);
  const value = object as unknown as { [name: string]: Json };
  const before = old as unknown as { [name: string]: Json } | undefined;
  // Undefined if the compiled fast path accepts the object, which skips the slower checks that
  // report errors.
  const schemaToCheck =
    schema && passesFastValidation(value, schema, errors.gates) ? undefined : schema;
  if (schemaToCheck) leaveSlice();
  if (schemaToCheck && subresource === "status") {
    const { status } = schemaToCheck.properties ?? {};
    if (status && value.status !== undefined)
      checkSchema(value.status, status, errors, { value: before?.status ?? null }, "status");
  } else if (schemaToCheck) checkSchema(value, schemaToCheck, errors, before && { value: before });
  if (scale) checkScale(scale, object, old, errors, subresource);
  if (
    schemaToCheck &&
    subresource !== "status" &&
    !(before && fails(checkEmbedded, before, schemaToCheck, gates))
  )
    checkEmbedded(value, schemaToCheck, errors, "");
  if (schemaToCheck && !(before && fails(checkLists, before, schemaToCheck, gates)))
    checkLists(value, schemaToCheck, errors);
  const { rules } = checks;
  if (!rules) return { errors: errors.list, warnings: [] };
  if (errors.list.some(({ reason }) => blocking.has(reason))) {
    const why =
      "some validation rules were not checked because the object was invalid; correct the existing errors to complete validation";
    errors.invalid("<nil>", null, why);
    return { errors: errors.list, warnings: [] };
  }
  const outcome = checkRules(value, rules, before, gates);
  return { errors: [...errors.list, ...outcome.errors], warnings: outcome.warnings };
}

/** Whether a value fails a check. A stored object that already fails it must remain updatable. */
function fails(
  check: typeof checkEmbedded,
  value: Json,
  schema: JSONSchemaProps,
  gates: FeatureGates,
): boolean {
  const errors = new Errors(gates);
  check(value, schema, errors, "");
  return errors.list.length > 0;
}

const MAX_REPLICAS = 2 ** 31 - 1;

function checkScale(
  scale: CustomResourceSubresourceScale,
  object: KubeObject,
  old: KubeObject | undefined,
  errors: Errors,
  subresource: string,
): void {
  // An object that already has such a parent must remain updatable.
  const isStored = (path: string, error: string | undefined): boolean =>
    error !== undefined && old !== undefined && error === parentError(old, path);
  const replicas = (path: string) => {
    const { value, error } = integerAt(object, path);
    if (isStored(path, error)) return;
    if (error) errors.invalid(path, 0, error);
    else if (value < 0) errors.invalid(path, value, "should be a non-negative integer");
    else if (value > MAX_REPLICAS)
      errors.invalid(path, value, `should be less than or equal to ${MAX_REPLICAS}`);
  };
  if (subresource !== "status") replicas(scale.specReplicasPath);
  replicas(scale.statusReplicasPath);
  const { labelSelectorPath } = scale;
  const { error } = labelSelectorPath ? textAt(object, labelSelectorPath) : {};
  if (error && !isStored(labelSelectorPath!, error)) errors.invalid(labelSelectorPath!, "", error);
}
