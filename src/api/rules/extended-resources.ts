// Extended resources that a DeviceClass provides (KEP-5004).
import type * as core from "../gen/core/v1.ts";
import type * as resource from "../gen/resource/v1.ts";
import { isNativeResource } from "./resources.ts";

/**
 * Every DeviceClass implicitly provides an extended resource whose name is this prefix followed by
 * the class name.
 */
export const DEVICE_CLASS_PREFIX = "deviceclass.resource.kubernetes.io/";
/** Annotation of the ResourceClaim that the scheduler creates for a pod's extended resources. */
export const EXTENDED_RESOURCE_CLAIM_ANNOTATION = "resource.kubernetes.io/extended-resource-claim";

export const isDraExtendedResourceName = (name: string): boolean =>
  !isNativeResource(name) || name.startsWith(DEVICE_CLASS_PREFIX);

/**
 * The name of the DeviceClass that provides a resource. If several classes do, the newest is used,
 * with ties broken by name.
 */
export function deviceClassForResource(
  name: string,
  classes: readonly resource.DeviceClass[],
): string | undefined {
  const providing = classes.filter(
    ({ metadata, spec }) =>
      spec?.extendedResourceName === name || DEVICE_CLASS_PREFIX + metadata.name === name,
  );
  const createdAt = ({ metadata }: resource.DeviceClass): number =>
    Date.parse(metadata.creationTimestamp ?? "");
  return providing.sort(
    (a, b) => createdAt(b) - createdAt(a) || (a.metadata.name! < b.metadata.name! ? -1 : 1),
  )[0]?.metadata.name;
}

/** Whether the scheduler has met a pod's requests of this resource with the devices of a claim. */
export const isBackedByResourceClaim = ({ status }: core.Pod, name: string): boolean =>
  !!status?.extendedResourceClaimStatus?.requestMappings?.some(
    ({ resourceName }) => resourceName === name,
  );
