// Puts what a version could not express back into an object that may have been edited in it. Each
// value has three forms: `kept` is in the annotation, `base` is what a round trip makes of that, and
// `edited` is what the conversion has made of the edit.
import { copy, deepEqual, isComposite, isObject } from "../../api/equal.ts";
import { fieldSchemaOf, itemsOf } from "../../api/structural/fields.ts";
import type { Version } from "../custom-resource.ts";
import { type Loss, memberOf, setValueAt, valueAt } from "./losses.ts";
import { type Content, itemIdOf, type Schema } from "./schema-fit.ts";

type Forms<T> = [base: T, kept: T, edited: T];

/** An edit has left no clear place for a value that it could not see. */
export class HiddenPartError extends Error {}

export interface Judge {
  /** The version to which the values return. */
  readonly version: Version;
  /**
   * Whether the edit can still be refused. Otherwise, it is stored already, or is no edit at all:
   * server-side apply converts objects from which it has removed other managers' fields.
   */
  readonly isWrite: boolean;
  /** Whether the other version still shows the edit. */
  showsEdit(content: Content): boolean;
  roundTrip(content: Content): Content;
  problemsOf(content: Content): string[];
}

const refusal = ({ version }: Judge, effect: string): HiddenPartError =>
  new HiddenPartError(`this edit would ${effect}; make the change as ${version.name}`);

const unclear = (judge: Judge, path: string[]): HiddenPartError =>
  refusal(judge, `lose, move or expose a hidden part of ${path.join(".")}`);

/** Whether `whole` has every value of `part`, in the same place. */
const isPartOf = (part: unknown, whole: unknown): boolean =>
  isComposite(part) && isComposite(whole)
    ? Object.entries(part).every(([key, member]) => isPartOf(member, whole[key]))
    : part === undefined || part === whole;

/** The index in `kept` of each item of `base`. The other items of `kept` are hidden. */
function originsOf(base: unknown[], kept: unknown[], keys: string[] | undefined): number[] {
  if (keys) {
    const indexes = new Map(kept.map((item, i) => [itemIdOf(item, keys), i]));
    return base.map((item) => indexes.get(itemIdOf(item, keys)) ?? -1);
  }
  // A wrong origin shows in the other version, and so the edit is refused.
  let skipped = 0;
  return base.map((item, i) => {
    while (skipped < kept.length - base.length && !isPartOf(item, kept[i + skipped])) skipped++;
    return i + skipped;
  });
}

/** An item is recognized by its list's keys, or else by all of its values. */
function mergeItems(forms: Forms<unknown[]>, path: string[], schema: Schema, judge: Judge) {
  const [base, kept, edited] = forms;
  const keys = schema?.["x-kubernetes-list-map-keys"];
  const idOf = (item: unknown): string => itemIdOf(item, keys);
  const origins = originsOf(base, kept, keys);
  const waiting = Map.groupBy(base.keys(), (i) => idOf(base[i]));
  const partners = edited.map((item) => waiting.get(idOf(item))?.shift());
  const gone = [...waiting.values()].flat();
  // Earlier operators have stored the change of an item in place, without merging it.
  const isInPlace = gone.length === 1 && partners.indexOf(undefined) === gone[0];
  if (isInPlace && !judge.isWrite && path[0] === "spec") partners[gone[0]!] = gone.pop();
  // An item that is gone may be the new one, or the one that looks the same.
  const suspects = partners.includes(undefined) ? base : edited;
  const ambiguous = new Set(gone.map((i) => idOf(base[i]))).intersection(
    new Set(suspects.map(idOf)),
  );
  if (base.some((item, i) => ambiguous.has(idOf(item)) && !isPartOf(kept[origins[i]!], item)))
    throw unclear(judge, path);

  const entries = edited.map((item, place) => {
    const i = partners[place];
    if (i === undefined) return { item, rank: kept.length };
    const rank = origins[i]!;
    return { item: merge([base[i], kept[rank], item], path, itemsOf(schema), judge), rank };
  });
  const isOrderHidden = origins.some((rank, i) => rank < origins[i - 1]!);
  if (isOrderHidden) entries.sort((a, b) => a.rank - b.rank);
  const visible = new Set(origins);
  for (const [rank, item] of kept.entries())
    if (!visible.has(rank)) entries.splice(rank, 0, { item, rank });
  return entries.map(({ item }) => item).filter((item) => item !== undefined);
}

/** Each form, and the result, is undefined for an absent field. */
function merge(forms: Forms<unknown>, path: string[], schema: Schema, judge: Judge): unknown {
  const [base, kept, edited] = forms;
  if (deepEqual(base, edited) || deepEqual(kept, edited)) return kept;
  if (deepEqual(base, kept)) return edited;
  const lists = [base ?? [], kept, edited ?? []];
  if (lists.every(Array.isArray)) {
    const items = mergeItems(lists as Forms<unknown[]>, path, schema, judge);
    return items.length > 0 ? items : edited && [];
  }
  if (!isObject(kept) || !isObject(edited)) {
    if (judge.isWrite && !isPartOf(kept, base)) throw unclear(judge, path);
    return edited;
  }
  const members = Object.keys({ ...edited, ...kept }).map((name) => {
    const inner = forms.map((form) => memberOf(form, name)) as Forms<unknown>;
    return [name, merge(inner, [...path, name], fieldSchemaOf(schema, name), judge)];
  });
  return Object.fromEntries(members.filter(([, member]) => member !== undefined));
}

function withValues(edited: Content, losses: Loss[]): Content {
  const result = copy(edited);
  for (const { path, value } of losses) setValueAt(result, path, copy(value));
  return result;
}

const schemaAt = ({ version }: Judge, path: string[]): Schema =>
  path.reduce<Schema>(fieldSchemaOf, version.schema);

function merged(edited: Content, losses: Loss[], judge: Judge): Content {
  let result = withValues(edited, losses);
  if (!judge.showsEdit(result)) {
    const base = judge.roundTrip(result);
    const isTouched = ({ path }: Loss): boolean =>
      !deepEqual(valueAt(base, path), valueAt(edited, path));
    const resolved = losses.map((loss): Loss => {
      const { path, value } = loss;
      const forms: Forms<unknown> = [valueAt(base, path), value, valueAt(edited, path)];
      if (isComposite(value))
        return { path, value: merge(forms, path, schemaAt(judge, path), judge) };
      // A single value gives way if it is the one that the edit has changed.
      const givesWay = isTouched(loss) && !judge.showsEdit(withValues(edited, [loss]));
      return givesWay ? { path, value: forms[2] } : loss;
    });
    result = withValues(edited, resolved);
    if (!judge.showsEdit(result)) throw unclear(judge, (losses.find(isTouched) ?? losses[0]!).path);
  }
  const problem = judge.problemsOf(result).find((each) => !judge.problemsOf(edited).includes(each));
  if (problem) throw refusal(judge, `make a hidden value invalid: ${problem}`);
  return result;
}

/**
 * The edit wins over the values that it has changed or removed, and all others return.
 * @throws HiddenPartError
 */
export function restored(edited: Content, saved: Loss[], judge: Judge): Content {
  const isAbsent = (path: string[]): boolean => valueAt(edited, path) === undefined;
  const isOrphan = ({ path, parents = 0 }: Loss): boolean => isAbsent(path.slice(0, -1 - parents));
  const isInRemovedEntry = ({ path }: Loss): boolean =>
    path.slice(1).some((_, i) => {
      const isEntry = schemaAt(judge, path.slice(0, i))?.additionalProperties;
      return isEntry && isAbsent(path.slice(0, i + 1));
    });
  const losses = saved.filter((loss) => {
    // A copy of an object has its annotations, but no status.
    if (loss.path[0] === "status" && isAbsent(["status"])) return false;
    const isHidden = loss.isDropped || Array.isArray(loss.value);
    return !isOrphan(loss) || (isHidden && !isInRemovedEntry(loss));
  });
  try {
    return merged(edited, losses, judge);
  } catch (error) {
    // The writer of a status replaces it, and cannot choose another version. And what is absent
    // from an object that is not a write may only be left out, with its hidden parts.
    const givesWay = (loss: Loss): boolean => {
      const isList = Array.isArray(loss.value) && !loss.isDropped;
      if (loss.path[0] === "status") return isList || isOrphan(loss);
      return !judge.isWrite && (isOrphan(loss) || (isList && isAbsent(loss.path)));
    };
    if (losses.some(givesWay))
      return restored(
        edited,
        losses.filter((loss) => !givesWay(loss)),
        judge,
      );
    throw error instanceof HiddenPartError ? error : refusal(judge, `cause ${error}`);
  }
}
