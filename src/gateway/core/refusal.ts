// Fails closed on an Ingress or route whose access restrictions kubun cannot enforce.
import type { KubeObject } from "../../api/object.ts";
import type { Collection } from "../../client/resources.ts";
import { foreignAnnotations, restrictingAnnotations } from "./annotations.ts";
import type { Plan, Snapshot } from "./model.ts";

export const RESTRICTION_REMEDY =
  "To serve it to everyone, remove these annotations or start the cluster with --ingress-ignore-restrictions";

/**
 * Adds the warnings about an object's annotations to the plan. Returns its
 * `Action.unavailableReason`.
 * @param annotations the object's annotations that kubun does not implement
 */
export function checkAnnotations(
  snapshot: Snapshot,
  plan: Plan,
  collection: Collection,
  object: KubeObject,
  annotations: Record<string, string> | undefined = object.metadata.annotations,
): string | undefined {
  const unimplemented = { metadata: { annotations } };
  const warn = (reason: string, message: string): void =>
    void plan.warnings.push({ collection, object, reason, message });
  const unenforced = new Set(
    snapshot.ignoreRestrictions ? [] : restrictingAnnotations(unimplemented),
  );
  const ignored = foreignAnnotations(unimplemented).filter((key) => !unenforced.has(key));
  if (ignored.length > 0)
    warn(
      "UnsupportedAnnotation",
      `Ignoring annotations that kubun does not implement: ${ignored.join(", ")}`,
    );
  if (unenforced.size === 0) return undefined;
  const unavailableReason = `the ${collection.kind} has access restrictions that kubun does not enforce: ${[...unenforced].join(", ")}`;
  warn(
    "UnenforcedRestriction",
    `Responding with 503, because ${unavailableReason}. ${RESTRICTION_REMEDY}`,
  );
  return unavailableReason;
}
