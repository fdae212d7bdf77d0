// Remembers what was computed from a pod's resources. The scheduler, admission and the kubelet ask
// at each change of a pod, and the pods of a template share their frozen containers.
import type * as coreV1 from "../gen/core/v1.ts";

/** Few templates start pods at the same time. A WeakMap would slow every garbage collection. */
const MAX_ENTRIES = 64;

type Inputs = Pick<coreV1.PodSpec, "containers" | "initContainers" | "resources" | "overhead">;

/** @param compute may read only these four fields. Its result is shared, and must not be modified. */
export function cachedByResources<T>(
  compute: (spec: coreV1.PodSpec) => T,
): (spec: coreV1.PodSpec) => T {
  const cache = new Map<unknown, Omit<Inputs, "containers"> & { result: T }>();
  return (spec) => {
    const { containers, initContainers, resources, overhead } = spec;
    const known = cache.get(containers);
    if (
      known &&
      known.initContainers === initContainers &&
      known.resources === resources &&
      known.overhead === overhead
    )
      return known.result;
    const result = compute(spec);
    if (![containers, initContainers, resources, overhead].every(Object.isFrozen)) return result;
    if (cache.size >= MAX_ENTRIES) cache.clear();
    cache.set(containers, { initContainers, resources, overhead, result });
    return result;
  };
}
