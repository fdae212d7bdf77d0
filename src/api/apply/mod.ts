// Field management and server-side apply (sigs.k8s.io/structured-merge-diff and apimachinery's
// managedfields). Start at `updateManagedFields` and `apply`.
import { decodeJson } from "../codec/json.ts";
import { internFieldSet, parseInternedJson } from "../codec/raw-json.ts";
import { deepEqual, deepFreeze } from "../equal.ts";
import type { ManagedFieldsEntry } from "../gen/meta/v1.ts";
import { leaveSlice } from "../known-parts.ts";
import type { MergeType } from "../merge-type.ts";
import type { MessageSchema } from "../schema.ts";
import { isSecret } from "../secret-content.ts";
import { badRequest, ClientMistakeError, unknownError } from "../status.ts";
import { type Comparison, compare, unownedMetadata } from "./compare.ts";
import { applyConflict, type Conflict } from "./conflicts.ts";
import { createdFields } from "./created.ts";
import { fieldSetOf, reconcileWithSchema } from "./fieldset.ts";
import { lastAppliedPaths, syncLastApplied } from "./last-applied.ts";
import {
  capManagers,
  decodeManagers,
  encodeManager,
  encodeManagers,
  internFieldSets,
  type Manager,
  type Managers,
  managerId,
} from "./managers.ts";
import { merge } from "./merge.ts";
import { prune } from "./prune.ts";
import {
  difference,
  emptySet,
  equalSets,
  type FieldSet,
  insert,
  intersection,
  intersects,
  isEmpty,
  recursiveDifference,
  union,
} from "./sets.ts";
import { mergeTypeOf } from "./types.ts";
import { TypedError, validateTyped } from "./validate.ts";
import {
  ConversionError,
  type VersionConverter,
  VersionedObject,
  type VersionSchema,
  withErrorContext,
} from "./versions.ts";

type Json = Record<string, unknown>;

export interface ManagerOptions extends VersionSchema {
  /** The field manager, as in the request or guessed from its user agent. */
  manager: string;
  /** The time of the change, in RFC 3339. */
  time: string;
  /** As in the request's path; absent or "" for the object itself. */
  subresource?: string;
  versionConverter?: VersionConverter;
  /** What a new object is compared with. Defaults to the zero value of `schema`. */
  empty?: Json;
}

export interface ApplyOptions extends ManagerOptions {
  /** Takes ownership of conflicting fields from other managers instead of failing. */
  force?: boolean;
  /** Rejects an element of a keyed list that omits any key, as 1.33 does. */
  requiresAllKeys?: boolean;
}

export interface ApplyResult {
  /**
   * The object to admit, default and validate: live and configuration merged, managedFields set.
   * Not yet canonical.
   */
  object: Json;
  /** False when neither the object nor the managers' fields differ from live. */
  changed: boolean;
}

const unownedPaths: FieldSet = {};
for (const path of [
  ["f:apiVersion"],
  ["f:kind"],
  ["f:metadata"],
  ...[...unownedMetadata].map((name) => ["f:metadata", `f:${name}`]),
])
  insert(unownedPaths, path);

const resetSets = new WeakMap<readonly string[], FieldSet>();

function resetSet(paths: readonly string[] | undefined): FieldSet {
  if (!paths || paths.length === 0) return emptySet;
  let set = resetSets.get(paths);
  if (!set) {
    set = {};
    for (const p of paths)
      insert(
        set,
        p.split(".").map((name) => `f:${name}`),
      );
    resetSets.set(paths, set);
  }
  return set;
}

const emptyObjects = new WeakMap<MessageSchema, Json>();

/** The zero value of a message. */
export function emptyObject(schema: MessageSchema): Json {
  let object = emptyObjects.get(schema);
  if (!object) {
    object = deepFreeze(decodeJson(schema, {}).object);
    emptyObjects.set(schema, object);
  }
  return object;
}

const metadataOf = (object: Json | undefined) =>
  object?.metadata as { managedFields?: ManagedFieldsEntry[] | null } | undefined;

/**
 * Decodes the request's managedFields. Falls back to the live object's if they are absent or
 * invalid, and for subresources.
 */
function managersOf(
  live: Json | undefined,
  next: Json,
  options: ManagerOptions,
): { managers: Managers; entries?: ManagedFieldsEntry[] | null } {
  const liveEntries = metadataOf(live)?.managedFields;
  const fromLive = () => ({
    managers: decodeManagers(liveEntries) ?? new Map<string, Manager>(),
    entries: liveEntries,
  });
  if (options.subresource) return fromLive();
  const entries = metadataOf(next)?.managedFields;
  // An empty list or a single empty entry resets the managers.
  if (entries?.length === 0 || (entries?.length === 1 && isEmpty(entries[0] as FieldSet)))
    return { managers: new Map() };
  const managers = decodeManagers(entries);
  return managers === undefined || managers.size === 0 ? fromLive() : { managers, entries };
}

const exclude = (c: Comparison, ignored: FieldSet): Comparison =>
  isEmpty(ignored)
    ? c
    : {
        added: recursiveDifference(c.added, ignored),
        modified: recursiveDifference(c.modified, ignored),
        removed: recursiveDifference(c.removed, ignored),
      };

const versionOf = ({ apiVersion }: Manager, options: ManagerOptions): VersionSchema =>
  (apiVersion !== options.apiVersion && options.versionConverter?.find(apiVersion)) || options;

const versioned = (object: Json, options: ManagerOptions): VersionedObject =>
  new VersionedObject(object, options, options.versionConverter);

/**
 * Updates each manager's field set to the current schema of its version. As upstream, throws if the
 * live object violates the schema.
 */
function reconcile(
  managers: Managers,
  live: VersionedObject | undefined,
  options: ManagerOptions,
): void {
  if (!options.schema.customShape) return;
  for (const [id, manager] of managers) {
    const version = versionOf(manager, options);
    live?.convertTo(version);
    const set = reconcileWithSchema(mergeTypeOf(version.schema), manager.set);
    if (set !== manager.set) managers.set(id, { ...manager, set });
  }
}

interface Changes {
  /** Added or modified. */
  readonly written: FieldSet;
  /** Written or removed. */
  readonly all: FieldSet;
}

type ChangesFor = (manager: Manager) => Changes;

function changesIn({ resetFields }: VersionSchema, comparison: Comparison): Changes {
  const { added, modified, removed } = exclude(comparison, resetSet(resetFields));
  const written = difference(union(added, modified), unownedPaths);
  return { written, all: union(written, removed) };
}

/** What a write changes in each manager's version, given the changes in the request's version. */
function changesByVersion(
  live: VersionedObject | undefined,
  next: Json,
  requestChanges: Changes,
  options: ManagerOptions,
): ChangesFor {
  const byVersion = new Map([[options.apiVersion, requestChanges]]);
  return (manager) => {
    const version = versionOf(manager, options);
    if (!byVersion.has(version.apiVersion)) {
      const before = withErrorContext(
        "failed to convert old object",
        () => live?.convertTo(version).value ?? emptyObject(version.schema),
      );
      const after = withErrorContext(
        "failed to convert new object",
        () => versioned(next, options).convertTo(version).value,
      );
      byVersion.set(
        version.apiVersion,
        changesIn(version, compare(mergeTypeOf(version.schema), before, after)),
      );
    }
    return byVersion.get(version.apiVersion)!;
  };
}

/**
 * Removes the changed paths from all managers but `except`, and drops managers that have no paths
 * left.
 */
function removeChangedPaths(managers: Managers, changesFor: ChangesFor, except?: string): void {
  for (const [id, m] of managers) {
    if (id === except) continue;
    const set = difference(m.set, changesFor(m).all);
    if (set === m.set) continue;
    if (isEmpty(set)) managers.delete(id);
    else managers.set(id, { ...m, set });
  }
}

/**
 * Explains why a custom resource does not fit its merge type; undefined if it does. Such an object
 * can be stored: its CRD can change, and validation accepts a list in a string field that has a
 * format.
 */
function customTypeError(object: object, { schema }: ManagerOptions): string | undefined {
  if (!schema.customShape) return undefined;
  try {
    // Decoding has already checked the metadata.
    validateTyped(
      mergeTypeOf(schema),
      { ...object, metadata: undefined },
      { allowDuplicates: true },
    );
    return undefined;
  } catch (error) {
    if (!(error instanceof TypedError)) throw error;
    return error.message;
  }
}

/**
 * The managedFields of an object after a create, update or patch.
 * @param live the stored object; absent on create
 * @param next the object to be stored, canonical, with the managedFields of the request
 */
export function updateManagedFields(
  live: object | undefined,
  next: object,
  options: ManagerOptions,
): ManagedFieldsEntry[] | undefined {
  const { resetFields = [] } = options;
  // As upstream, a write of a custom resource that does not fit its merge type is not recorded.
  if (customTypeError(next, options) || (live && customTypeError(live, options)))
    return metadataOf(live as Json | undefined)?.managedFields ?? undefined;
  if (
    live === undefined &&
    !metadataOf(next as Json)?.managedFields?.length &&
    resetFields.every((path) => !path.includes("."))
  )
    return initialManagedFields(next as Json, options, resetFields);
  const { managers, entries } = managersOf(live as Json | undefined, next as Json, options);
  // An object without managers stays untracked until its first apply.
  if (live !== undefined && managers.size === 0) return undefined;
  try {
    update(managers, live && versioned(live as Json, options), next as Json, options);
  } catch (error) {
    if (!(error instanceof ConversionError)) throw error;
    // Unlike an apply, an update must not fail on a field management error, so keep the existing
    // managedFields.
    return metadataOf(live as Json | undefined)?.managedFields ?? undefined;
  }
  const result = encodeManagers(managers);
  if (sameEntries(entries, result)) return entries ?? undefined;
  return result.length > 0 ? internFieldSets(result) : undefined;
}

/**
 * Returns the managedFields of a newly created object, or undefined if the object sets no field
 * that a manager can own.
 */
function initialManagedFields(
  next: Json,
  { schema, manager, apiVersion, time, subresource, empty }: ManagerOptions,
  ignored: readonly string[],
): ManagedFieldsEntry[] | undefined {
  const text = createdFields(mergeTypeOf(schema), empty ?? emptyObject(schema), next, ignored);
  if (!text) return undefined;
  const set = internFieldSet(parseInternedJson(text) as FieldSet);
  return [
    encodeManager({
      manager,
      operation: "Update",
      apiVersion,
      time,
      subresource: subresource ?? "",
      set,
    }),
  ];
}

function sameEntries(
  a: readonly ManagedFieldsEntry[] | null | undefined,
  b: ManagedFieldsEntry[],
): boolean {
  return (
    a?.length === b.length &&
    b.every(
      (e, i) =>
        e.fieldsV1 === a[i]!.fieldsV1 &&
        e.time === a[i]!.time &&
        e.manager === a[i]!.manager &&
        e.apiVersion === a[i]!.apiVersion,
    )
  );
}

function update(
  managers: Managers,
  live: VersionedObject | undefined,
  next: Json,
  options: ManagerOptions,
): void {
  const { schema, resetFields } = options;
  reconcile(managers, live, options);
  const changes = changesIn(
    options,
    compare(
      mergeTypeOf(schema),
      live?.value ?? options.empty ?? emptyObject(schema),
      next,
      resetFields,
    ),
  );
  const written = changes.written;
  removeChangedPaths(managers, changesByVersion(live, next, changes, options));
  if (isEmpty(written)) return;
  const updater: Manager = {
    manager: options.manager,
    operation: "Update",
    apiVersion: options.apiVersion,
    subresource: options.subresource ?? "",
    time: options.time,
    set: written,
  };
  const id = managerId(updater);
  const before = managers.get(id);
  const added = before ? difference(written, before.set) : written;
  managers.set(id, before ? { ...updater, set: union(before.set, added) } : updater);
  capManagers(managers);
}

/**
 * Server-side apply of a configuration.
 * @param live the stored object; absent when the apply creates it
 * @param config the parsed configuration as the client sent it
 * @throws StatusError 409 if the apply would change a field that another manager owns and `force`
 *   is not set; 500 if the object cannot be converted to another manager's API version, or does not
 *   fit its CRD's types
 */
export function apply(
  live: object | undefined,
  config: object,
  options: ApplyOptions,
): ApplyResult {
  try {
    return applyConfiguration(live, config as Json, options);
  } catch (error) {
    throw error instanceof ConversionError ? unknownError(error.message) : error;
  }
}

function applyConfiguration(
  live: object | undefined,
  patch: Json,
  options: ApplyOptions,
): ApplyResult {
  checkConfiguration(patch, options);
  const type = mergeTypeOf(options.schema);
  const base = (live as Json | undefined) ?? options.empty ?? emptyObject(options.schema);
  const managers: Managers =
    (live && decodeManagers(metadataOf(base)?.managedFields)) || new Map<string, Manager>();
  const before = new Map(managers);
  const liveTypeError = live && customTypeError(live, options);
  if (live && managers.size === 0) {
    if (liveTypeError) {
      const cause = `failed to convert new object (${describeObject(base, options)}) to smd typed: ${liveTypeError}`;
      throw unknownError(`failed to create manager for existing fields: ${cause}`);
    }
    update(managers, undefined, base, { ...options, manager: "before-first-apply" });
  }
  const ignored = resetSet(options.resetFields);
  const configured = recursiveDifference(configuredPaths(type, patch, options), ignored);
  if (liveTypeError)
    throw unknownError(
      `failed to create typed live object (${describeObject(base, options)}): ${liveTypeError}`,
    );
  const set = difference(configured, unownedPaths);
  const current = versioned(base, options);
  reconcile(managers, current, options);
  const identity: Omit<Manager, "set"> = {
    manager: options.manager,
    operation: "Apply",
    apiVersion: options.apiVersion,
    subresource: options.subresource ?? "",
  };
  const id = managerId(identity);
  const last = managers.get(id);
  // The stored set is sorted and encoded already.
  const applier: Manager = { ...identity, set: last && equalSets(last.set, set) ? last.set : set };
  managers.set(id, { ...applier, time: last?.time });
  const merged = merge(type, base, patch) as Json;
  const mayDropFields =
    last && (last.set !== applier.set || last.apiVersion !== options.apiVersion);
  const object = mayDropFields
    ? pruneUnapplied(merged, managers, last, configured, options)
    : merged;

  const comparison = compare(type, base, object);
  const changesFor = changesByVersion(current, object, changesIn(options, comparison), options);
  if (!options.force) checkConflicts(type, base, managers, id, changesFor, options);
  removeChangedPaths(managers, changesFor, id);
  // The comparison does not see a list whose elements have only changed their order.
  const isSame =
    isEmpty(comparison.added) &&
    isEmpty(comparison.modified) &&
    isEmpty(comparison.removed) &&
    deepEqual(base, object);
  if (isEmpty(set)) managers.delete(id);
  else managers.set(id, { ...applier, time: isSame ? last?.time : options.time });
  capManagers(managers);

  const metadata: Json = { ...(object.metadata as Json) };
  // A write to /scale can leave two entries for one manager, of which decoding keeps the last.
  const hasRepeated = before.size < (metadataOf(base)?.managedFields?.length ?? 0);
  const changed = !isSame || hasRepeated || !sameManagers(before, managers);
  if (changed) metadata.managedFields = internFieldSets(encodeManagers(managers));
  if (options.manager === "kubectl") syncLastApplied(patch, metadata);
  return { object: { ...object, metadata }, changed };
}

function checkConfiguration(patch: Json, options: ApplyOptions): void {
  if ((metadataOf(patch)?.managedFields?.length ?? 0) > 0)
    throw badRequest("metadata.managedFields must be nil");
  if (patch.apiVersion !== options.apiVersion)
    throw badRequest(
      `Incorrect version specified in apply patch. Specified patch version: ${String(patch.apiVersion ?? "")}, expected: ${options.apiVersion}`,
    );
}

/** Names an object in an error: "default/web; apps/v1, Kind=Deployment". */
function describeObject({ metadata, kind }: Json, { apiVersion }: ManagerOptions): string {
  const { namespace, name } = (metadata ?? {}) as { namespace?: string; name?: string };
  return `${namespace ?? ""}/${name ?? ""}; ${apiVersion.includes("/") ? "" : "/"}${apiVersion}, Kind=${String(kind ?? "")}`;
}

function configuredPaths(type: MergeType, patch: Json, options: ApplyOptions): FieldSet {
  try {
    validateTyped(type, patch, {
      requiresAllKeys: options.requiresAllKeys,
      isSecret: isSecret(patch),
    });
    return fieldSetOf(type, patch);
  } catch (error) {
    if (!(error instanceof TypedError)) throw error;
    const message = `failed to create typed patch object (${describeObject(patch, options)}): ${error.message}`;
    const fields = Array.from(error.message.matchAll(/^ *\.(.+?): /gm), ([, path]) => path!);
    throw new ClientMistakeError(message, fields, { cause: error });
  }
}

function pruneUnapplied(
  merged: Json,
  managers: Managers,
  last: Manager,
  configured: FieldSet,
  options: ApplyOptions,
): Json {
  const version = versionOf(last, options);
  const set = recursiveDifference(last.set, resetSet(version.resetFields));
  if (version === options && isEmpty(difference(set, configured))) return merged;
  leaveSlice();
  const managed = [
    { version: options, set: configured },
    ...managers.values().map((m) => ({ version: versionOf(m, options), set: m.set })),
  ];
  return withErrorContext(
    "failed to prune fields",
    () => prune(versioned(merged, options), { version, set }, managed).convertTo(options).value,
  );
}

function checkConflicts(
  type: MergeType,
  live: Json,
  managers: Managers,
  self: string,
  changesFor: ChangesFor,
  options: ApplyOptions,
): void {
  const conflicts: Conflict[] = [];
  let allowed: FieldSet | undefined;
  for (const [id, manager] of managers) {
    const changes = changesFor(manager).written;
    if (id === self || !intersects(manager.set, changes)) continue;
    allowed ??=
      options.manager === "kubectl" ? lastAppliedPaths(type, live, options.apiVersion) : emptySet;
    const set = difference(intersection(manager.set, changes), allowed);
    if (!isEmpty(set)) conflicts.push({ manager, set });
  }
  if (conflicts.length > 0) throw applyConflict(conflicts);
}

function sameManagers(a: Managers, b: Managers): boolean {
  if (a.size !== b.size) return false;
  for (const [id, m] of b) {
    const other = a.get(id);
    if (!other || !equalSets(other.set, m.set) || other.apiVersion !== m.apiVersion) return false;
  }
  return true;
}

/**
 * Whether two versions of an object differ only in their managers' timestamps and order, which is
 * not worth a write.
 */
export function differsOnlyInManagerTimes(a: object, b: object): boolean {
  const [x, y] = [metadataOf(a as Json), metadataOf(b as Json)];
  const [ours, theirs] = [x?.managedFields ?? [], y?.managedFields ?? []];
  if (ours.length !== theirs.length) return false;
  if (!deepEqual({ ...a, metadata: undefined }, { ...b, metadata: undefined })) return false;
  if (!deepEqual({ ...x, managedFields: undefined }, { ...y, managedFields: undefined }))
    return false;
  const idOf = (e: ManagedFieldsEntry) =>
    JSON.stringify([e.manager, e.operation, e.apiVersion, e.subresource]);
  const isContainedIn = (entries: typeof ours) => {
    const byId = new Map(entries.map((entry) => [idOf(entry), entry]));
    return (one: ManagedFieldsEntry) =>
      deepEqual({ ...one, time: byId.get(idOf(one))?.time }, byId.get(idOf(one)));
  };
  return (
    ours === theirs || (ours.every(isContainedIn(theirs)) && theirs.every(isContainedIn(ours)))
  );
}
