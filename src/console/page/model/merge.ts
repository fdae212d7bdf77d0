// A three-way merge of objects, field by field.
import { deepEqual, isObject } from "../../../api/equal.ts";

/** The names of a list's items, if each has one, as containers and volumes do. */
const namesOf = (list: unknown): unknown[] | undefined =>
  Array.isArray(list) && list.every((item) => item?.name)
    ? list.map(({ name }) => name)
    : undefined;

/**
 * Returns `theirs` with the changes from `base` to `mine`, and the fields that both have changed,
 * in which `mine` wins. A list is one field, unless its items have the same names in all three.
 */
export function threeWayMerge<T>(base: T, mine: T, theirs: T): { merged: T; conflicts: string[] } {
  const conflicts: string[] = [];
  const merge = (was: unknown, ours: unknown, other: unknown, field: string): unknown => {
    if (deepEqual(was, ours) || deepEqual(ours, other)) return other;
    if (deepEqual(was, other)) return ours;
    if (isObject(ours) && isObject(other)) {
      const [a, b, c] = [isObject(was) ? was : {}, ours, other].map(
        (one) => new Map(Object.entries(one)),
      );
      return Object.fromEntries(
        Object.keys({ ...other, ...ours })
          .map((key) => [key, merge(a!.get(key), b!.get(key), c!.get(key), `${field}.${key}`)])
          .filter(([, value]) => value !== undefined),
      );
    }
    const names = namesOf(was);
    if (names && [ours, other].every((list) => deepEqual(namesOf(list), names)))
      return (was as unknown[]).map((item, i) =>
        merge(item, (ours as unknown[])[i], (other as unknown[])[i], `${field}[${i}]`),
      );
    conflicts.push(field.slice(1));
    return ours;
  };
  return { merged: merge(base, mine, theirs, "") as T, conflicts };
}
