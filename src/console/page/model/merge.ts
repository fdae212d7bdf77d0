// A three-way merge of objects, field by field.
import { deepEqual, isObject } from "../../../api/equal.ts";

/** The names of a list's items, if each has one, as containers and volumes do. */
const namesOf = (list: unknown): unknown[] | undefined =>
  Array.isArray(list) && list.every((item) => item?.name)
    ? list.map(({ name }) => name)
    : undefined;

/** The fields that identify the items of lists, such as variables, mounts and ports. */
const itemKeys = ["name", "mountPath", "containerPort", "port"];

/** Indexes each list by the first field that tells the items apart in all of them. */
function byKey(lists: readonly unknown[]): Map<unknown, unknown>[] | undefined {
  if (!lists.every(Array.isArray)) return undefined;
  return itemKeys
    .map((key) => lists.map((list) => new Map(list.map((item) => [item?.[key], item]))))
    .find((maps) => maps.every((map, i) => map.size === lists[i]!.length && !map.has(undefined)));
}

/** The keys of `ours`, with those that only `other` has, each after its predecessor there. */
function mergedOrder(ours: readonly unknown[], other: readonly unknown[]): unknown[] {
  const known = new Set(ours);
  let anchor: unknown;
  const after = Map.groupBy(other, (key) => (anchor = known.has(key) ? key : anchor));
  return [...(after.get(undefined) ?? []), ...ours.flatMap((key) => after.get(key) ?? [key])];
}

const sharedKeys = (map: Map<unknown, unknown>, other: Map<unknown, unknown>): unknown[] =>
  [...map.keys()].filter((key) => other.has(key));

/**
 * Returns `theirs` with the changes from `base` to `mine`, and the fields that both have changed,
 * in which `mine` wins. A list is one field, unless its items have keys and `theirs` keeps their
 * order.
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
    const [a, b, c] = byKey([was ?? [], ours, other]) ?? [];
    if (a && b && c && deepEqual(sharedKeys(a, c), sharedKeys(c, a))) {
      const paths = new Map([...b.keys()].map((key, i) => [key, `${field}[${i}]`]));
      return mergedOrder([...b.keys()], [...c.keys()])
        .map((key) => merge(a.get(key), b.get(key), c.get(key), paths.get(key) ?? field))
        .filter((item) => item !== undefined);
    }
    conflicts.push(field.slice(1));
    return ours;
  };
  return { merged: merge(base, mine, theirs, "") as T, conflicts };
}

/** The JSON merge patch from one value to another. */
export function mergePatch(from: unknown, to: unknown): unknown {
  if (!isObject(from) || !isObject(to)) return to ?? null;
  return Object.fromEntries(
    Object.keys({ ...from, ...to })
      .filter((key) => !deepEqual(from[key], to[key]))
      .map((key) => [key, mergePatch(from[key], to[key])]),
  );
}

/** The old and the new value of each field that differs. A list is one field. */
export function differences(from: unknown, to: unknown, field = ""): [string, unknown[]][] {
  if (deepEqual(from, to)) return [];
  const [a = {}, b = {}] = [from, to];
  if (!isObject(a) || !isObject(b)) return [[field.slice(1), [from, to]]];
  return Object.keys({ ...a, ...b }).flatMap((key) =>
    differences(a[key], b[key], `${field}.${key}`),
  );
}
