import type { FeatureGates } from "../../api/features/gates.ts";
import type { KubeObject } from "../../api/object.ts";
import { Entry } from "../storage/entry.ts";

/** A successful Status with the given HTTP code. */
export function successStatus(code: number, details?: object, metadata: object = {}): Entry {
  const status = {
    kind: "Status",
    apiVersion: "v1",
    metadata,
    status: "Success",
    ...(details ? { details } : {}),
    ...(code ? { code } : {}),
  };
  return new Entry("", 0, status as unknown as KubeObject);
}

/** The metadata of the Status that answers a deletion, an eviction or a binding. */
export const successMeta = (
  { object }: Entry,
  gates: FeatureGates,
): { resourceVersion?: string } =>
  gates.has("StatusResourceVersion") ? { resourceVersion: object.metadata.resourceVersion } : {};
