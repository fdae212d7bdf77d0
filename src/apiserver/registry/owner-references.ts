// Removes duplicate ownerReferences.
import type { OwnerReference } from "../../api/gen/meta/v1.ts";
import type { Write } from "./steps.ts";

const ADVICE =
  "API server dedups owner references in 1.20+, and may reject such requests as early as 1.24; please fix your requests";

export function dedupeOwners(
  { object: { metadata }, context }: Pick<Write, "object" | "context">,
  when = "",
): void {
  const all = metadata.ownerReferences;
  if (!all || all.length < 2) return;
  const unique = new Map<string, OwnerReference>();
  const duplicateUids: string[] = [];
  for (const owner of all) {
    const key = JSON.stringify([
      owner.uid,
      owner.apiVersion,
      owner.kind,
      owner.name,
      owner.controller,
      owner.blockOwnerDeletion,
    ]);
    if (unique.has(key)) duplicateUids.push(owner.uid);
    else unique.set(key, owner);
  }
  if (duplicateUids.length === 0) return;
  metadata.ownerReferences = [...unique.values()];
  context.warn?.(
    `.metadata.ownerReferences contains duplicate entries${when}; ${ADVICE}; duplicate UID(s) observed: ${duplicateUids.join(", ")}`,
  );
}

/**
 * Deduplicates the object that the client sent. As upstream, a patch is deduplicated only after
 * admission.
 */
export function dedupeOwnersBeforeAdmission(write: Write): void {
  if (!write.options.isPatch) dedupeOwners(write);
}

export const dedupeOwnersAfterAdmission = (write: Write): void =>
  dedupeOwners(write, " after mutating admission happens");
