// Converts between huge page resource names, such as "hugepages-2Mi", page sizes and hugetlb cgroup
// limits. Pure.
import type * as coreV1 from "../api/gen/core/v1.ts";
import { fromValue, toBytes } from "../api/quantity.ts";
import { isHugePages } from "../api/validation/resource-names.ts";

/** Maps a resource name, such as "hugepages-2Mi", to the total bytes of huge pages of that size. */
export type HugePages = Readonly<Record<string, number>>;

/** @param size the page size in bytes */
export const hugePagesResource = (size: number): string =>
  `hugepages-${fromValue(size, "BinarySI")}`;

/** Returns the page size in bytes for a resource name such as "hugepages-2Mi". */
export const pageSize = (resource: string): number => toBytes(resource.slice("hugepages-".length));

/** Formats a page size as in the file names of the hugetlb cgroup controller, such as "2MB". */
export function cgroupPageSize(resource: string): string {
  const size = pageSize(resource);
  const power = Math.min(3, Math.floor(Math.log2(size) / 10));
  return `${size / 1024 ** power}${["B", "KB", "MB", "GB"][power]}`;
}

/**
 * Returns the limit for each page size that the node has. Sizes that were not requested get zero.
 */
export const hugePageLimits = (
  node: HugePages,
  requestedBytes: (resource: string) => number,
): [size: string, bytes: number][] =>
  Object.keys(node)
    .filter((resource) => node[resource]! > 0)
    .map((resource) => [cgroupPageSize(resource), requestedBytes(resource)]);

/** The huge page resources that any part of a pod requests. */
export function hugePagesOf(spec: coreV1.PodSpec): string[] {
  const parts = [spec, ...spec.containers, ...(spec.initContainers ?? [])];
  return [
    ...new Set(
      parts.flatMap(({ resources }) =>
        Object.keys({ ...resources?.requests, ...resources?.limits }),
      ),
    ),
  ].filter(isHugePages);
}
