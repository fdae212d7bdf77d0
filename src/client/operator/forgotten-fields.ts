// Finds the values that an `up` has dropped although its version has a place for them. They live
// only in annotations, which nothing reads once the old version is retired.
import { deepEqual, isObject } from "../../api/equal.ts";
import type { KubeObject } from "../../api/object.ts";
import { type Version, versionsOf } from "../custom-resource.ts";
import { type Collection, keyOf } from "../resources.ts";
import { editable } from "../results.ts";
import { convertedTo } from "./conversion.ts";
import { type Loss, savedLosses, setValueAt, valueAt } from "./losses.ts";
import { problemsOf, type Schema } from "./schema-fit.ts";

/** Bounds the values that are probed, and the calls of `down` for each: a spec can embed a whole pod. */
const MAX_PROBES = 50;

const memberOf = (schema: Schema, name: string): Schema =>
  (schema?.properties?.[name] ?? schema?.items ?? schema?.additionalProperties) as Schema;

/** Users can edit an annotation, and a conversion that throws is reported when it is asked for. */
function succeeds(check: () => boolean): boolean {
  try {
    return check();
  } catch {
    return false;
  }
}

/** A loss for each field of an object, because each may have moved elsewhere. */
const fieldsOf = ({ path, value }: Loss): Loss[] =>
  isObject(value) && Object.keys(value).length > 0
    ? Object.entries(value).flatMap(([name, member]) =>
        fieldsOf({ path: [...path, name], value: member }),
      )
    : [{ path, value }];

/** An author may well take an empty string for no value. */
const accepts = (schema: Schema, spec: unknown): boolean =>
  Boolean(schema && (schema.type || schema["x-kubernetes-int-or-string"])) &&
  spec !== "" &&
  spec !== null &&
  problemsOf({ spec }, { type: "object", properties: { spec: schema! } }, true).length === 0;

/** The leaves of `value` that are missing from the same place in `kept`, and would fit there. */
function missingLeaves(value: unknown, kept: unknown, schema: Schema, path: string[]): string[][] {
  if (typeof value !== "object" || value === null) {
    const isMissing = kept === undefined || (kept === schema?.default && kept !== value);
    return isMissing && accepts(schema, value) ? [path] : [];
  }
  if (schema?.type !== (Array.isArray(value) ? "array" : "object")) return [];
  // The items of a filtered list cannot be matched.
  if (Array.isArray(value) && Array.isArray(kept) && kept.length !== value.length) return [];
  return Object.entries(value).flatMap(([name, member]) =>
    missingLeaves(member, Object(kept)[name], memberOf(schema, name), [...path, name]),
  );
}

/** The unset fields that could hold the value, in the objects that are set. */
function vacancies(value: unknown, kept: unknown, schema: Schema, path: string[]): string[][] {
  if (kept === undefined) return missingLeaves(value, kept, schema, path).length > 0 ? [path] : [];
  if (!isObject(kept)) return [];
  return Object.entries(schema?.properties ?? {}).flatMap(([name, field]) =>
    vacancies(value, kept[name], field, [...path, name]),
  );
}

/** Whether the field has moved or been renamed, which shows in where `down` takes it from. */
function hasMoved({ path, value }: Loss, object: KubeObject, from: Version, to: Version): boolean {
  const comesBack = (candidate: unknown): boolean =>
    succeeds(() => deepEqual(valueAt(from.down!(editable(candidate as KubeObject)), path), value));
  const part = path[0]!;
  return (
    !comesBack(object) &&
    vacancies(value, valueAt(object, [part]), memberOf(to.schema, part), [part])
      .slice(0, MAX_PROBES)
      .some((place) => {
        const candidate = editable(object);
        setValueAt(candidate, place, value);
        return comesBack(candidate);
      })
  );
}

function forgottenPaths(
  loss: Loss,
  object: KubeObject,
  from: Version,
  to: Version,
  probes: boolean,
): string[][] {
  const { path, value } = loss;
  const same = missingLeaves(value, valueAt(object, path), path.reduce(memberOf, to.schema), path);
  return same.length === 0 && probes && hasMoved(loss, object, from, to) ? [path] : same;
}

/** What to tell the author, if an `up` has forgotten a field of this object of the newest version. */
export function forgottenFieldsOf(of: Collection, object: KubeObject): string | undefined {
  const versions = versionsOf(of);
  for (const [i, from] of versions.slice(1).entries()) {
    const to = versions[i]!;
    let paths: string[][] = [];
    succeeds(() => {
      const losses = savedLosses(object.metadata.annotations, from).flatMap(fieldsOf);
      if (losses.length === 0) return true;
      const newest = { ...object, apiVersion: `${of.group}/${of.version}` };
      const converted = convertedTo(of, newest, `${of.group}/${to.name}`);
      paths = losses.flatMap((loss, i) =>
        forgottenPaths(loss, converted, from, to, i < MAX_PROBES),
      );
      return true;
    });
    if (paths.length > 0)
      return `up drops ${paths.map((path) => path.join(".")).join(", ")} of ${keyOf(object)}, although ${to.name} can hold it, so retiring ${from.name} would lose it: return it from up. If the object is already stored as ${to.name}, then also write it again as ${from.name}`;
  }
}
