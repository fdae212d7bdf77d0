// Validates resource names for containers and quotas (k8s.io/kubernetes/pkg/apis/core/helper).
import { qualifiedName } from "../names.ts";
import { isNativeResource } from "../rules/resources.ts";
import type { Errors } from "./errors.ts";

const standardContainerResources = ["cpu", "memory", "ephemeral-storage"];
/** Quota resources whose values must be integers. */
const integerResources =
  "pods services services.nodeports services.loadbalancers replicationcontrollers resourcequotas secrets configmaps persistentvolumeclaims".split(
    " ",
  );
const standardQuotaResources = new Set([
  ...integerResources,
  ...standardContainerResources.flatMap((name) => [name, `requests.${name}`, `limits.${name}`]),
  "requests.storage",
]);

export const isHugePages = (name: string): boolean => name.startsWith("hugepages-");
/** Extended resources and huge pages cannot be overcommitted. */
export const mayOvercommit = (name: string): boolean =>
  isNativeResource(name) && !isHugePages(name);

export const isExtendedResource = (name: string) =>
  !isNativeResource(name) &&
  !name.startsWith("requests.") &&
  qualifiedName(`requests.${name}`).length === 0;

export const isStandardForQuota = (name: string): boolean =>
  standardQuotaResources.has(name) || /^(requests\.)?hugepages-/.test(name);
export const isIntegerResource = (name: string): boolean =>
  integerResources.includes(name) || isExtendedResource(name);

export function validateResourceName(name: string, field: string, errors: Errors): void {
  const messages = qualifiedName(name);
  errors.invalidEach(field, name, messages);
  if (
    messages.length === 0 &&
    !name.includes("/") &&
    !isStandardForQuota(name) &&
    name !== "storage"
  )
    errors.invalid(field, name, "must be a standard resource type or fully qualified");
}

export function validateContainerResourceName(name: string, field: string, errors: Errors): void {
  validateResourceName(name, field, errors);
  if (!name.includes("/")) {
    if (!standardContainerResources.includes(name) && !isHugePages(name))
      errors.invalid(field, name, "must be a standard resource for containers");
  } else if (!isNativeResource(name) && !isExtendedResource(name))
    errors.invalid(field, name, "doesn't follow extended resource name standard");
}

export function validateQuotaResourceName(name: string, field: string, errors: Errors): void {
  validateResourceName(name, field, errors);
  if (!name.includes("/") && !isStandardForQuota(name))
    errors.invalid(field, name, "must be a standard resource for quota");
}
