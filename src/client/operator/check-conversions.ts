import type { KubeObject } from "../../api/object.ts";
import { checkArgument, checkCollection } from "../check-arguments.ts";
import { type CustomResource, versionsOf } from "../custom-resource.ts";

/**
 * Tests a `customResource`'s `up` and `down` on generated objects of each version, with values on both
 * sides of every version's bounds. They must not throw, give a result that a served version refuses,
 * drop a field that the newer version has, or depend on anything but the object. The objects are the
 * same in each run.
 * @param examples objects with an `apiVersion`, which are also varied. They are needed for the
 *   patterns and CEL rules that generated values do not keep.
 * @throws Error with an object for which the conversions fail
 */
export async function checkConversions<T extends KubeObject>(
  of: CustomResource<T>,
  examples: readonly object[] = [],
): Promise<void> {
  checkCollection("checkConversions", "the first argument", of);
  checkArgument("checkConversions", "examples", examples, "array");
  if (versionsOf(of).length === 0)
    throw new TypeError("checkConversions: pass the newest version's customResource");
  // It loads on demand, because most pages that import the client convert nothing.
  (await import("./conversion-laws.ts")).checkLaws(of, examples as KubeObject[]);
}
