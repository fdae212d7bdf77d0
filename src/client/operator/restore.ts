// Puts what a version could not express back into an object that may have been edited in it. Each
// value has three forms: `kept` is in the annotation, `base` is what a round trip makes of that, and
// `edited` is what the conversion has made of the edit.
import { copy, deepEqual, isComposite } from "../../api/equal.ts";
import { type Loss, memberOf, setValueAt, valueAt } from "./losses.ts";
import { type Content, itemIdOf, type Schema, schemaAt } from "./schema-fit.ts";

/** An edit has left no certain place for a hidden value, whose path is the message. */
export class HiddenPartError extends Error {}

export interface Edit {
  /** Of the version to which the values return. */
  readonly schema: Schema;
  /** Whether the content is valid, and the other version shows it as the edit has left it. */
  accepts(content: Content): boolean;
  roundTrip(content: Content): Content;
  /**
   * For what cannot be refused: an earlier operator has stored it, or server-side apply has left
   * out other managers' fields. Hidden values then go with what is absent, and one item can change.
   */
  readonly isLenient?: boolean;
}

function refuse(path: string[]): never {
  throw new HiddenPartError(path.join("."));
}

const leavesOf = (value: unknown): unknown[] =>
  isComposite(value) ? Object.values(value).flatMap(leavesOf) : [value];

/** A rewritten value, as "5m" to "300s", goes with its view, unless clients omit that as empty. */
function hidesPart(kept: unknown, base: unknown, shown: Set<unknown>): boolean {
  if (isComposite(kept) && isComposite(base))
    return Object.keys(kept).some((key) => hidesPart(kept[key], memberOf(base, key), shown));
  if (kept === undefined || kept === base) return false;
  return !base || isComposite(kept) || isComposite(base) || shown.has(base);
}

/** A list's items are recognized by their keys, or else by their position. */
function merge([base, kept, edited]: unknown[], path: string[], edit: Edit): unknown {
  if (deepEqual(base, edited)) return kept;
  if (edit.isLenient && edited === undefined) return edited;
  if (!hidesPart(kept, base, new Set(leavesOf(edited)))) return edited;
  const isList = Array.isArray(kept);
  if (!isList && !(isComposite(kept) && isComposite(edited))) refuse(path);
  const keys = schemaAt(edit.schema, path)?.["x-kubernetes-list-map-keys"];
  const idOf = (index: string, item: unknown): string => (keys ? itemIdOf(item, keys) : index);
  const byId = (form: unknown): Map<string, unknown> =>
    new Map(Object.entries(form ?? {}).map(([index, item]) => [idOf(index, item), item]));
  const [seen, all, now] = [byId(base), byId(kept), byId(edited)];
  const isOrderSeen = deepEqual([...seen.keys()], [...all.keys()]);
  const ids = [...new Set([...(isOrderSeen ? now.keys() : []), ...all.keys(), ...now.keys()])];
  const changed = ids.filter((id) => !deepEqual(seen.get(id), now.get(id)));
  const isPinned = isList && !keys && !(edit.isLenient && changed.length === 1);
  // An item may have moved to any place that has changed, or to any at all if the length has.
  const places = now.size === seen.size ? changed : ids;
  const shown = new Set(places.flatMap((id) => leavesOf(now.get(id))));
  if (isPinned && changed.some((id) => hidesPart(all.get(id), seen.get(id), shown))) refuse(path);
  // A key that is gone takes its item along, unless a new key may be the same item's.
  const isRemoval = keys && changed.every((id) => seen.has(id));
  const members = ids
    .filter((id) => !(isRemoval && seen.has(id) && !now.has(id)))
    .map((id) => [id, merge([seen.get(id), all.get(id), now.get(id)], [...path, id], edit)])
    .filter(([, member]) => member !== undefined);
  return isList ? members.map(([, item]) => item) : Object.fromEntries(members);
}

/**
 * The edit wins over the values that it has changed or removed, and all others return.
 * @throws HiddenPartError
 */
export function restored(edited: Content, saved: Loss[], edit: Edit): Content {
  const withValues = (losses: Loss[]): Content => {
    const result = copy(edited);
    for (const { path, value } of losses) setValueAt(result, path, copy(value));
    return result;
  };
  const isAbsent = (path: string[]): boolean => valueAt(edited, path) === undefined;
  const isOrphan = ({ path, parents = 0 }: Loss): boolean => isAbsent(path.slice(0, -1 - parents));
  const isRemovedEntry = (path: string[]): boolean =>
    isAbsent(path) && Boolean(schemaAt(edit.schema, path.slice(0, -1))?.additionalProperties);
  // A status, a map's entry and a visible value go with their parent.
  const canOutlastParent = ({ path, value, isDropped }: Loss): boolean | undefined =>
    path[0] === "spec" &&
    !path.some((_, i) => isRemovedEntry(path.slice(0, i))) &&
    (isDropped || Array.isArray(value));
  const losses = saved.filter((loss) => !isOrphan(loss) || canOutlastParent(loss));
  if (edit.accepts(withValues(losses))) return withValues(losses);

  const attached = losses.filter((loss) => !isOrphan(loss));
  const base = edit.roundTrip(withValues(attached));
  // A value that the round trip only moves to another field is not hidden from the edit.
  const mayMove = losses.some(({ value }) => value === undefined);
  const isSeen = (loss: Loss): boolean =>
    !deepEqual(base, edit.roundTrip(withValues(attached.filter((each) => each !== loss))));
  const resolved = losses.flatMap((loss): Loss[] => {
    const { path, value } = loss;
    if (mayMove && !isComposite(value) && isSeen(loss)) return [];
    const forms = [valueAt(base, path), value, valueAt(edited, path)];
    const isUntouched = !isOrphan(loss) && deepEqual(forms[0], forms[2]);
    if (isUntouched || edit.accepts(withValues([loss]))) return [loss];
    if (isOrphan(loss)) return edit.isLenient ? [] : refuse(path);
    // The edit has changed this very value. And the writer of a status cannot choose its version.
    if (!isComposite(value) || path[0] === "status") return [];
    return [{ path, value: merge(forms, path, edit) }];
  });
  if (edit.accepts(withValues(resolved))) return withValues(resolved);
  return refuse((resolved.find((loss) => !losses.includes(loss)) ?? losses[0]!).path);
}
