import type { KubeObject } from "../../api/object.ts";

/** Whether `a` is an earlier revision than `b`, as when a cache does not show a write yet. */
export const isOlder = (a: KubeObject, b: KubeObject): boolean =>
  BigInt(a.metadata.resourceVersion ?? 0) < BigInt(b.metadata.resourceVersion ?? 0);
