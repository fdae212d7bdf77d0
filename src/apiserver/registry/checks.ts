// Validates a write and computes its warnings. This code uses no server state, so it can also run
// in the worker thread.

import type { FeatureGates } from "../../api/features/gates.ts";
import type { Kind } from "../../api/kinds/model/kind.ts";
import { type FieldError, invalid } from "../../api/status.ts";
import { toDeclarativeErrors } from "../../api/validation/declarative.ts";
import { withEmptyFields } from "../../api/validation/empty-fields.ts";
import { Errors, TooManyErrors } from "../../api/validation/errors.ts";
import { validate } from "../../api/validation/mod.ts";
import { withVersionWording } from "../../api/validation/version-wording.ts";
import { rewordForVersion } from "../../api/warnings/addresses.ts";
import { warningsOf } from "../../api/warnings/mod.ts";
import type { MutableObject, Stored } from "../model/object.ts";
import type { RequestContext } from "../model/request.ts";
import type { Strategy } from "./registry.ts";

export interface ValidationScope {
  readonly info: Kind;
  readonly strategy: Strategy;
  readonly gates: FeatureGates;
  readonly context: RequestContext;
}

/** The objects to validate, in the storage version. */
export interface ValidationInput {
  readonly object: MutableObject;
  readonly old: Stored | undefined;
  readonly subresource: string;
  /** The request body as the client sent it, limited to the fields that this write can change. */
  readonly requestBody?: unknown;
  /** Errors from earlier checks. They are reported before the errors found here. */
  readonly priorErrors?: readonly FieldError[];
}

/** Throws 422 if the object is invalid; otherwise adds its warnings to the request. */
export function validateWrite(
  scope: ValidationScope,
  input: ValidationInput,
): Promise<void> | void {
  const { info, context, gates } = scope;
  const { object, old, subresource, priorErrors } = input;
  const reportResult = (newErrors: readonly FieldError[]) => {
    const errors = priorErrors ? [...priorErrors, ...newErrors] : newErrors;
    if (errors.length)
      throw invalid(
        { group: info.group, kind: info.kind },
        object.metadata.name ?? "",
        withVersionWording(
          info.kind,
          info.definition ? errors : toDeclarativeErrors(info.kind, errors, gates),
          gates,
        ),
      );
    if (subresource === "status" && context.warn)
      for (const text of info.statusWarnings?.(object) ?? [])
        context.warn(rewordForVersion(text, gates));
    if ((!subresource || subresource === "scale") && context.warn)
      for (const text of warningsOf(info.storedAs ?? info, object, old, gates))
        context.warn(rewordForVersion(text, gates));
  };
  let found: ReturnType<typeof validationErrors> | readonly FieldError[];
  try {
    found = validationErrors(scope, {
      ...input,
      object: withEmptyFields(info.schema, object, input.requestBody),
    });
  } catch (error) {
    found = errorsSoFar(error);
  }
  return found instanceof Promise
    ? found.catch(errorsSoFar).then(reportResult)
    : reportResult(found);
}

function errorsSoFar(error: unknown): readonly FieldError[] {
  if (error instanceof TooManyErrors) return error.errors;
  throw error;
}

/** Validates an object. The request's API version may add rules. */
function validationErrors(
  { info, strategy, gates, context }: ValidationScope,
  { object, old, subresource }: ValidationInput,
): FieldError[] | Promise<FieldError[]> {
  const kindErrors = validate(info.storedAs ?? info, object, old, subresource, gates);
  const strategyErrors = strategy.validate?.(object, old, subresource, context, gates);
  if (strategyErrors instanceof Promise)
    return strategyErrors.then((errors) => [...kindErrors, ...errors]);
  const found = strategyErrors ? [...kindErrors, ...strategyErrors] : kindErrors;
  if (!info.storedAs || !info.validate) return found;
  const toRequestVersion = (stored: MutableObject | Stored) =>
    strategy.conversion?.fromStored(stored) ?? stored;
  const errors = new Errors(gates);
  info.validate(toRequestVersion(object), errors, old && toRequestVersion(old), subresource);
  const fieldAsSent = (error: FieldError): FieldError => ({
    ...error,
    field: strategy.conversion?.errorFields?.[error.field] ?? error.field,
  });
  return [...found.map(fieldAsSent), ...errors.list];
}
