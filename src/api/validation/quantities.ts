// Validates resource names, requests and limits.
import type * as core from "../gen/core/v1.ts";
import { compareQuantity, isWholeQuantity, toValue } from "../quantity.ts";
import type { Errors } from "./errors.ts";
import {
  isHugePages,
  isIntegerResource,
  mayOvercommit,
  validateContainerResourceName,
} from "./resource-names.ts";

/** @param name of the resource, which decides whether fractions are allowed */
export function validateResourceQuantity(
  name: string,
  quantity: string,
  field: string,
  errors: Errors,
): void {
  if (compareQuantity(quantity, "0") < 0)
    errors.invalid(field, quantity, "must be greater than or equal to 0");
  if (isIntegerResource(name) && !isWholeQuantity(quantity))
    errors.invalid(field, quantity, "must be an integer");
}

export function validateResourceList(
  list: Record<string, string> | undefined,
  field: string,
  errors: Errors,
  checkName: (name: string, field: string, errors: Errors) => void = validateContainerResourceName,
): void {
  for (const name in list) {
    checkName(name, `${field}[${name}]`, errors);
    validateResourceQuantity(name, list[name]!, `${field}[${name}]`, errors);
  }
}

/** Huge pages must be a multiple of the page size, and require CPU or memory too. */
function validateHugePages(r: core.ResourceRequirements, field: string, errors: Errors): void {
  let hasHugePages = false;
  for (const key of ["limits", "requests"] as const)
    for (const name in r[key]) {
      if (!isHugePages(name)) continue;
      const quantity = r[key][name]!;
      hasHugePages = true;
      const size = sizeOfPage(name);
      if (size === undefined || toValue(quantity) % size !== 0)
        errors.invalid(
          `${field}.${key}[${name}]`,
          quantity,
          `${quantity} is not positive integer multiple of ${name}`,
        );
    }
  const has = (name: string) => r.limits?.[name] !== undefined || r.requests?.[name] !== undefined;
  if (hasHugePages && !has("cpu") && !has("memory"))
    errors.forbidden(field, "HugePages require cpu or memory");
}

/** The page size in bytes, from the resource name. */
function sizeOfPage(name: string): number | undefined {
  try {
    return toValue(name.slice("hugepages-".length)) || undefined;
  } catch (error) {
    if (error instanceof RangeError) return undefined;
    throw error;
  }
}

/** Pod overhead follows the rules for a container's limits. */
export const validateOverhead = (
  list: Record<string, string> | undefined,
  field: string,
  errors: Errors,
): void => validateResourceRequirements({ limits: list }, field, errors);

/**
 * @param checkName validates a resource name; containers and pod-level resources allow different
 *   names
 */
export function validateResourceRequirements(
  r: core.ResourceRequirements | undefined,
  field: string,
  errors: Errors,
  checkName: (name: string, field: string, errors: Errors) => void = validateContainerResourceName,
): void {
  if (!r) return;
  validateResourceList(r.limits, `${field}.limits`, errors, checkName);
  validateResourceList(r.requests, `${field}.requests`, errors, checkName);
  validateHugePages(r, field, errors);
  for (const name in r.requests) {
    const request = r.requests[name]!;
    const limit = r.limits?.[name];
    const at = `${field}.requests`;
    if (limit === undefined) {
      if (!mayOvercommit(name))
        errors.required(`${field}.limits`, `Limit must be set for non overcommitable resources`);
    } else if (!mayOvercommit(name) && compareQuantity(request, limit) !== 0) {
      errors.invalid(at, request, `must be equal to ${name} limit of ${limit}`);
    } else if (compareQuantity(request, limit) > 0) {
      errors.invalid(at, request, `must be less than or equal to ${name} limit of ${limit}`);
    }
  }
}
