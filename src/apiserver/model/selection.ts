// What the selectors of a list, watch or deletecollection add to its authorization attributes.

import { pathSegment } from "../../api/names.ts";
import { fieldRequirements, labelRequirements } from "../../api/rules/selectors.ts";
import type { ResourceAttributes } from "./request.ts";

interface Selectors {
  readonly fieldSelector?: string | undefined;
  readonly labelSelector?: string | undefined;
}

/**
 * Adds the selectors that can be parsed. A list or watch that selects a single name needs permission
 * only for that name.
 */
export function withSelectors(
  resource: ResourceAttributes,
  verb: string,
  selectors: Selectors,
): ResourceAttributes {
  if (!selectors.fieldSelector && !selectors.labelSelector) return resource;
  const fieldSelector = fieldRequirements(selectors.fieldSelector);
  const labelSelector = labelRequirements(selectors.labelSelector);
  const selected = { ...resource, fieldSelector, labelSelector };
  if (resource.name !== undefined || verb === "deletecollection") return selected;
  const name = fieldSelector.find((r) => r.field === "metadata.name" && r.operator === "=")?.value;
  return name && pathSegment(name).length === 0 ? { ...selected, name } : selected;
}
