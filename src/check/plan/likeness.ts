// Whether one name was meant to be another.
import { distance } from "../../api/options/nearest.ts";

/** The lengths rule out most pairs, which saves computing their distance. */
const isWithinEdits = (a: string, b: string, edits: number): boolean =>
  a !== b && Math.abs(a.length - b.length) <= edits && distance(a, b) <= edits;

/** Whether two names differ by one wrong, extra, missing or swapped character. */
export function isMisspelling(a: string, b: string): boolean {
  return Math.max(a.length, b.length) >= 3 && isWithinEdits(a, b, 1);
}

/** In a shorter word, two other letters make another word, as with "db" and "ca". */
const MIN_WORD_FOR_TWO_SLIPS = 5;

/** Whether two names differ by a slip of one or two letters. */
export function isSlip(a: string, b: string): boolean {
  if (isMisspelling(a, b)) return true;
  if (!isWithinEdits(a, b, 2)) return false;
  const onlyIn = (name: string, other: string): string =>
    name
      .split("-")
      .filter((word) => !other.split("-").includes(word))
      .join("");
  const longest = Math.max(onlyIn(a, b).length, onlyIn(b, a).length);
  const differInLetters = a.replace(/\d/g, "") !== b.replace(/\d/g, "");
  return longest >= MIN_WORD_FOR_TWO_SLIPS && differInLetters;
}

/** Whether one name is the other with a prefix, one more word, or a longer last word. */
export function isVariant(a: string, b: string): boolean {
  if (a.length > b.length) return isVariant(b, a);
  if (b.endsWith(`-${a}`)) return true;
  if (b.startsWith(a)) return /^-?[a-z0-9]+$/.test(b.slice(a.length));
  const words = a.length < b.length ? b.split("-") : [];
  return words.some((_, index) => words.toSpliced(index, 1).join("-") === a);
}
