// Validates pod-level resources against the containers' (KEP-2837; pkg/apis/core/validation,
// validatePodResources).
import type * as core from "../gen/core/v1.ts";
import { compareQuantity, formatQuantity, type Quantity } from "../quantity.ts";
import {
  containerLimits,
  containerRequests,
  isPodLevelResource,
  type Quantities,
} from "../rules/resources.ts";
import type { Errors } from "./errors.ts";
import { validateResourceRequirements } from "./quantities.ts";
import { isHugePages, validateResourceName } from "./resource-names.ts";

function validatePodResourceName(name: string, field: string, errors: Errors): void {
  const before = errors.list.length;
  validateResourceName(name, field, errors);
  if (errors.list.length === before && !isPodLevelResource(name))
    errors.notSupported(field, name, ["cpu", "hugepages-", "memory"]);
}

/** Each pod-level amount must cover the containers' total. */
function validateCoversContainers(
  podLevel: Record<string, string> | undefined,
  containers: Quantities,
  what: string,
  field: string,
  errors: Errors,
): void {
  for (const [name, sum] of containers) {
    const podAmount = podLevel?.[name];
    if (podAmount !== undefined && compareQuantity(podAmount, formatQuantity(sum)) < 0)
      errors.invalid(
        `${field}[${name}]`,
        podAmount,
        `must be greater than or equal to aggregate container ${what} of ${formatQuantity(sum)}`,
      );
  }
}

const filterByName = (
  quantities: Quantities,
  matches: (name: string) => boolean,
): Map<string, Quantity> => new Map([...quantities].filter(([name]) => matches(name)));

export function validatePodResources(spec: core.PodSpec, specField: string, errors: Errors): void {
  const field = `${specField}.resources`;
  const { resources } = spec;
  if (!resources) return;
  if (spec.os?.name === "windows")
    return errors.forbidden(field, "may not be set for a windows pod");
  if (resources.claims)
    errors.forbidden(`${field}.claims`, "claims may not be set for Resources at pod-level");
  validateResourceRequirements(resources, field, errors, validatePodResourceName);
  validateCoversContainers(
    resources.requests,
    containerRequests(spec),
    "requests",
    `${field}.requests`,
    errors,
  );
  validateCoversContainers(
    resources.limits,
    filterByName(containerLimits(spec), isHugePages),
    "limits",
    `${field}.limits`,
    errors,
  );
  const validateContainerLimits = (
    containers: readonly core.Container[] | undefined,
    at: (i: number, name: string) => string,
  ): void =>
    containers?.forEach((c, i) => {
      for (const [name, limit] of Object.entries(c.resources?.limits ?? {})) {
        const podLevel = resources.limits?.[name];
        if (podLevel !== undefined && compareQuantity(limit, podLevel) > 0)
          errors.invalid(
            at(i, name),
            limit,
            `must be less than or equal to pod limits of ${podLevel}`,
          );
      }
    });
  validateContainerLimits(
    spec.containers,
    (i, name) => `${field}.containers[${i}][${name}].limits`,
  );
  if (errors.gates.enabled("PodLevelResourcesFixInitContainerLimits"))
    validateContainerLimits(
      spec.initContainers,
      (i, name) => `${specField}.initContainers[${i}].resources.limits[${name}]`,
    );
}
