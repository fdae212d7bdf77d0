// How objects of one resource count against a ResourceQuota.
import type * as core from "../../gen/core/v1.ts";
import type { KubeObject } from "../../object.ts";
import type { Quantity } from "../../quantity.ts";
import type { Quantities } from "../resources.ts";

/** A scope requirement. A name in `spec.scopes` has the operator Exists. */
export type Scope = core.ScopedResourceSelectorRequirement;

/** Computes the quota usage of one resource's objects. */
export interface Evaluator<T = KubeObject> {
  /** Whether this evaluator handles a quota resource name. */
  matchesResourceName(name: string): boolean;
  /**
   * An object's usage by quota resource name.
   * @param now milliseconds since the epoch
   */
  usage(object: T, now: number): Quantities;
  /**
   * Whether an object's usage depends on other objects, and so can change without an update of the
   * object itself.
   */
  readonly dependsOnOtherObjects?: boolean;
  /**
   * Whether an object matches a scope. If an evaluator omits this method, its objects match no
   * scope.
   */
  matchesScope?(scope: Scope, object: T): boolean;
  /** Whether an update can increase usage. A create always can. */
  mayIncreaseUsage?(next: T, old: T, subresource: string): boolean;
  /** The error if an object omits values that these limits require (upstream's Constraints). */
  checkConstraints?(names: readonly string[], object: T): string | undefined;
}

export interface GroupResource {
  readonly group: string;
  readonly resource: string;
}

export const quantityOne: Quantity = { nano: 1_000_000_000n, format: "DecimalSI" };
