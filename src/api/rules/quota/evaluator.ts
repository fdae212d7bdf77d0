// How objects of one resource count against a ResourceQuota.
import type * as core from "../../gen/core/v1.ts";
import type { KubeObject } from "../../object.ts";
import type { Quantity } from "../../quantity.ts";
import type { Quantities } from "../resources.ts";

/** One of a quota's conditions on objects; a name in `spec.scopes` is one that has to exist. */
export type Scope = core.ScopedResourceSelectorRequirement;

/** How objects of one resource count. */
export interface Evaluator<T = KubeObject> {
  /** Whether a quota's limit of that name is about them. */
  counts(name: string): boolean;
  /** What one uses, by the names of limits. @param now milliseconds since the epoch */
  usage(object: T, now: number): Quantities;
  /** An object's usage can change while the object does not. */
  readonly dependsOnOthers?: boolean;
  /** Whether one is in a scope; none is where this is not there. */
  isIn?(scope: Scope, object: T): boolean;
  /** Whether an update may use more. Creating always does. */
  mayGrow?(next: T, old: T, subresource: string): boolean;
  /** What an object has to say and does not, where limits of these names hold; undefined where nothing is amiss. */
  missing?(names: readonly string[], object: T): string | undefined;
}

export interface GroupResource {
  readonly group: string;
  readonly resource: string;
}

export const one: Quantity = { nano: 1_000_000_000n, format: "DecimalSI" };
