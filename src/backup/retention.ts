// Decides which backups a new one replaces. It never looks at their objects or their volumes' data.
import type { Contents } from "./contents.ts";

export type Stored = Contents & { name: string };

/** A volume that stays unreadable must not double the space that a large count takes. */
const MAX_INCOMPLETE = 3;

/** A header that says nothing of images has none. */
const flawsOf = ({ header, missing, missingImages }: Contents): string[] => [
  ...(header.hasVolumes ? [] : ["no volumes"]),
  ...(header.hasImages ? [] : ["no images"]),
  ...(missing.size + missingImages.size > 0 ? ["incomplete"] : []),
];

/** Whether `newer` leaves out no part that `older` has, and is complete if that is. */
export const mayReplace = (newer: Contents, older: Contents): boolean =>
  flawsOf(newer).every((flaw) => flawsOf(older).includes(flaw));

/**
 * The backups beyond the count, oldest first. Only those with the flaws of `newest` are counted.
 * @param others the same cluster's, newest first
 * @param keep how many stay, with `newest`
 */
export function surplusOf(newest: Contents, others: readonly Stored[], keep: number): Stored[] {
  const count = flawsOf(newest).includes("incomplete") ? Math.min(keep, MAX_INCOMPLETE) : keep;
  const alike = others.filter((old) => mayReplace(newest, old) && mayReplace(old, newest));
  return alike.slice(count - 1).reverse();
}
