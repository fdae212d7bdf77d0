// Finds the values that an `up` has dropped although its version has a place for them. They live
// only in annotations, which nothing reads once the old version is retired.
import { deepEqual, isObject } from "../../api/equal.ts";
import { type Version, versionsOf } from "../custom-resource.ts";
import { type Collection, keyOf } from "../resources.ts";
import { editable } from "../results.ts";
import { convertedTo } from "./conversion.ts";
import { type Loss, savedLosses, setValueAt, valueAt } from "./losses.ts";
import { fits, type Resource, type Schema, schemaAt } from "./schema-fit.ts";

/** Bounds the calls of `down`, because a spec can embed a whole pod. */
const MAX_PLACES = 50;

/** Each field may have moved elsewhere. The items of a filtered list cannot be matched. */
function leavesOf({ path, value }: Loss, object: Resource): Loss[] {
  const isAligned = Array.isArray(value) && value.length === Object(valueAt(object, path)).length;
  if (!isObject(value) && !isAligned) return [{ path, value }];
  const members = Object.entries(value).map(([key, value]) => ({ path: [...path, key], value }));
  return members.flatMap((member) => leavesOf(member, object));
}

const fieldsIn = (schema: Schema, path: string[]): string[][] =>
  schema?.properties
    ? Object.entries(schema.properties).flatMap(([name, each]) => fieldsIn(each, [...path, name]))
    : [path];

/** The place is the field of the same name, or the one from which `down` takes the value. */
function isForgotten({ path, value }: Loss, object: Resource, from: Version, to: Version) {
  const canHold = (place: string[]): boolean => {
    const schema = schemaAt(to.schema, place);
    const now = valueAt(object, place) ?? schema?.default;
    return schema !== undefined && now === schema.default && now !== value && fits(value, schema);
  };
  const comesBackFrom = (place: string[]): boolean => {
    const candidate = editable(object);
    setValueAt(candidate, place, value);
    try {
      return deepEqual(valueAt(from.down!(candidate), path), value);
    } catch {
      // The value alone may make no valid object there.
      return false;
    }
  };
  // An author may well take an empty string or list for no value.
  if (value === undefined || value === null || Object(value).length === 0) return false;
  const places = fieldsIn(to.schema, []).values().filter(canHold).take(MAX_PLACES);
  return canHold(path) || (!comesBackFrom([]) && places.some(comesBackFrom));
}

/** What to tell the author, if an `up` has forgotten a field of this object of the newest version. */
export function forgottenFieldsOf(of: Collection, object: Resource): string | undefined {
  const versions = versionsOf(of);
  for (const [i, from] of versions.slice(1).entries()) {
    const to = versions[i]!;
    const losses = savedLosses(object.metadata.annotations, from);
    if (losses.length === 0) continue;
    const newest = { ...object, apiVersion: versions[0]!.apiVersion };
    const converted = convertedTo(of, newest, to.apiVersion);
    const leaves = losses.flatMap((loss) => leavesOf(loss, converted).slice(0, MAX_PLACES));
    const leaf = leaves.find((each) => isForgotten(each, converted, from, to));
    // The annotation of a version that is not served can be older than the object's last edit.
    if (leaf && valueAt(convertedTo(of, newest, from.apiVersion), leaf.path) !== undefined)
      return `up drops ${leaf.path.join(".")} of ${keyOf(object)}, although ${to.name} can hold it, so retiring ${from.name} would lose it: return it from up. If the object is already stored as ${to.name}, then also write it again as ${from.name}`;
  }
}
