// Converts objects between the versions of a `customResource`. What the other version cannot
// express is kept in an annotation, so that a client of that version does not erase it.
import { deepEqual, isObject } from "../../api/equal.ts";
import { MAX_ANNOTATIONS_BYTES } from "../../api/validation/meta.ts";
import { checkNotStandIn } from "../../migrations/client/stand-ins.ts";
import { Buffer } from "../../platform/buffer.ts";
import { errorMessage } from "../../platform/errors.ts";
import { type Version, versionsOf } from "../custom-resource.ts";
import { type Collection, keyOf } from "../resources.ts";
import { editable } from "../results.ts";
import { KEY_PREFIX } from "./layout.ts";
import { lossesOf, savedLosses, withLosses } from "./losses.ts";
import { convertedPart, isPartial, withEmptied } from "./partial-objects.ts";
import { type Edit, HiddenPartError, restored } from "./restore.ts";
import { type Content, meaningOf, problemsOf, pruned, type Resource } from "./schema-fit.ts";

export class TooLargeError extends Error {}

/** The versions that every object must fit: those that are served, and the storage version. */
export const versionsInUse = (of: Collection): string[] =>
  versionsOf(of).flatMap((each) => (each.served || each.storage ? each.apiVersion : []));

/** Calls `up` or `down`, between neighboring versions. */
function called(object: Resource, from: Version, to: Version): Content {
  const convert = from.next === to.name ? from.up! : to.down!;
  const { spec, status } = convert(editable(object)) ?? {};
  if (!isObject(spec)) throw new TypeError("up and down must return { spec }, and cannot be async");
  const { conditions } = Object(object.status);
  if (status) return { spec, status: { conditions, ...status } };
  // Two versions can use one name for different things.
  const fits = (status: object): boolean => problemsOf({ status }, to.schema, true).length === 0;
  const fields = Object.entries(object.status ?? {}).filter(([key, it]) => fits({ [key]: it }));
  return { spec, status: object.status && Object.fromEntries(fields) };
}

/** Converts an object to a neighboring version. */
function step(object: Resource, from: Version, to: Version, isWrite: boolean): Resource {
  const { spec: _spec, status: _status, ...envelope } = object;
  const { annotations: before, ...metadata } = object.metadata;
  const given = pruned(withEmptied(object, from.schema), from.schema);
  const isPart = isPartial(given, from.schema);
  const converter = (source: Version, target: Version) => (content: Content) => {
    const call = (whole: Content): Content =>
      called({ ...envelope, apiVersion: source.apiVersion, ...whole }, source, target);
    // In a partial object, a default would hide from server-side apply that a field is gone.
    return pruned(convertedPart(content, source.schema, call, metadata), target.schema, !isPart);
  };
  const there = converter(from, to);
  const back = converter(to, from);

  const edited = there(given);
  const normalized = (content: Content): Content => pruned(content, to.schema, !isPart);
  const accepts = (candidate: Content): boolean => {
    const content = normalized(candidate);
    const view = meaningOf(back(content), from.schema);
    const isNew = (problem: string) => !problemsOf(edited, to.schema, isPart).includes(problem);
    if (problemsOf(content, to.schema, isPart).some(isNew)) return false;
    return [given, back(edited)].some((each) => deepEqual(meaningOf(each, from.schema), view));
  };
  const edit: Edit = { ...to, accepts, roundTrip: (content) => there(back(normalized(content))) };
  const saved = savedLosses(before ?? {}, to);
  let content = edited;
  try {
    if (saved.length > 0) content = restored(edited, saved, edit);
  } catch (error) {
    if (isWrite) throw error;
    content = restored(edited, saved, { ...edit, isLenient: true });
  }
  content = normalized(content);

  const annotations = withLosses(before ?? {}, lossesOf(given, back(content)), from, to);
  const converted = { ...envelope, ...content, apiVersion: to.apiVersion };
  return { ...converted, metadata: annotations ? { ...metadata, annotations } : metadata };
}

/** The API server does not validate a conversion's result. */
function checkResult(object: Resource, result: Resource, from: Version, to: Version): void {
  const [problem] = problemsOf(result, to.schema, isPartial(object, from.schema));
  // An object that is older than its own version's rules stays usable.
  if (problem && problemsOf(object, from.schema).length === 0)
    throw new Error(`${to.name} does not allow the result: ${problem}`);
  const texts = Object.entries(result.metadata.annotations ?? {}).flat();
  if (Buffer.byteLength(texts.join("")) > MAX_ANNOTATIONS_BYTES)
    throw new TooLargeError(`the fields that ${to.name} lacks exceed the 256 KiB of annotations`);
}

/**
 * @param isWrite whether an edit that the object has can still be refused
 * @throws Error that names the object, the cause and the remedy
 */
export function convertedTo(of: Collection, object: Resource, apiVersion: string, isWrite = false) {
  checkNotStandIn(object);
  const versions = versionsOf(of);
  const [start, end] = [object.apiVersion, apiVersion].map((wanted) => {
    const index = versions.findIndex((each) => each.apiVersion === wanted);
    if (index >= 0) return index;
    throw new Error(`this operator does not know ${wanted}: deploy an image that has it`);
  }) as [number, number];
  const direction = Math.sign(end - start);
  const [from, to] = [versions[start]!, versions[end]!];
  let [result, at] = [object, start];
  try {
    for (; at !== end; at += direction)
      result = step(result, versions[at]!, versions[at + direction]!, isWrite);
    // Only server-side apply asks for another version, until its managers have left it.
    if (from !== to && (to.served || to.storage)) checkResult(object, result, from, to);
    return result;
  } catch (cause) {
    const retire = to.next ? `, or stop serving and storing ${to.name}` : "";
    const remedy = `; change the object, or make ${direction > 0 ? "down" : "up"} map it to ${to.name}${retire}`;
    const owner = (versions[at + direction] ?? to).name;
    const repair = `. If it is stored, undo it as ${from.name}, or remove the annotation ${KEY_PREFIX}${owner} and its fields there`;
    const refusal = `this edit would lose, expose or invalidate a hidden part of ${errorMessage(cause)}; make the change as ${direction < 0 ? versions[0]!.name : owner}${isWrite ? "" : repair}`;
    const reason = cause instanceof HiddenPartError ? refusal : errorMessage(cause) + remedy;
    throw new Error(`cannot convert ${keyOf(object)} to ${apiVersion}: ${reason}`, { cause });
  }
}
