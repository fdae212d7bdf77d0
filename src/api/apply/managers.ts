// Encodes and decodes metadata.managedFields.

import { internFieldSet } from "../codec/raw-json.ts";
import type { ManagedFieldsEntry } from "../gen/meta/v1.ts";
import { emptySet, type FieldSet, isEmpty, readFieldSet, union } from "./sets.ts";
import { quoteJson } from "./types.ts";

export interface Manager {
  readonly manager: string;
  readonly operation: "Apply" | "Update";
  readonly apiVersion: string;
  readonly subresource: string;
  /** RFC 3339, whole seconds; absent in entries that never had one. */
  readonly time?: string;
  readonly set: FieldSet;
}

/** Managers by identity. An applier's identity does not depend on the API version. */
export type Managers = Map<string, Manager>;

/** The maximum number of Update entries of an object. Older ones are merged. */
const MAX_UPDATE_MANAGERS = 10;
const ANCIENT_CHANGES = "ancient-changes";

export const managerId = (
  m: Pick<Manager, "manager" | "operation" | "apiVersion" | "subresource">,
): string =>
  `${quoteJson(m.manager)},${m.operation},${quoteJson(m.operation === "Apply" ? "" : m.apiVersion)},${quoteJson(m.subresource)}`;

/** Reads managedFields; undefined when an entry is not understood. */
export function decodeManagers(
  entries: readonly ManagedFieldsEntry[] | null | undefined,
): Managers | undefined {
  const managers: Managers = new Map();
  for (const e of entries ?? []) {
    if (e.operation !== "Apply" && e.operation !== "Update") return undefined;
    if (e.fieldsType !== "FieldsV1" || !e.apiVersion) return undefined;
    const set = readFieldSet(e.fieldsV1 ?? emptySet);
    if (!set) return undefined;
    const m: Manager = {
      manager: e.manager ?? "",
      operation: e.operation as "Apply" | "Update",
      apiVersion: e.apiVersion,
      subresource: e.subresource ?? "",
      time: e.time ?? undefined,
      set,
    };
    managers.set(managerId(m), m);
  }
  return managers;
}

export function encodeManager(m: Manager): ManagedFieldsEntry {
  return {
    ...(m.manager ? { manager: m.manager } : {}),
    operation: m.operation,
    apiVersion: m.apiVersion,
    ...(m.time ? { time: m.time } : {}),
    fieldsType: "FieldsV1",
    fieldsV1: m.set,
    ...(m.subresource ? { subresource: m.subresource } : {}),
  };
}

const order = (a: string, b: string) => (a < b ? -1 : a > b ? 1 : 0);

/** The entries in upstream's order: Apply before Update, then oldest first. */
export function encodeManagers(managers: Managers): ManagedFieldsEntry[] {
  return [...managers.values()]
    .filter((m) => !isEmpty(m.set))
    .sort(
      (a, b) =>
        order(a.operation, b.operation) ||
        order(a.time ?? "", b.time ?? "") ||
        order(a.manager, b.manager) ||
        order(a.apiVersion, b.apiVersion) ||
        order(a.subresource, b.subresource),
    )
    .map(encodeManager);
}

/** Interns the entries' field sets, so that objects with equal sets share them. */
export const internFieldSets = (entries: readonly ManagedFieldsEntry[]): ManagedFieldsEntry[] =>
  entries.map((e) => (e.fieldsV1 ? { ...e, fieldsV1: internFieldSet(e.fieldsV1) } : e));

/** Merges the oldest Update entries of each version until at most ten are left. */
export function capManagers(managers: Managers): void {
  if (managers.size <= MAX_UPDATE_MANAGERS) return;
  const updaters = [...managers].filter(([, m]) => m.operation === "Update");
  let left = updaters.length;
  if (left <= MAX_UPDATE_MANAGERS) return;
  updaters.sort(([a, x], [b, y]) => order(x.time ?? "", y.time ?? "") || order(a, b));
  const first = new Map<string, string>();
  for (const [id, m] of updaters) {
    if (left <= MAX_UPDATE_MANAGERS) return;
    const earlier = first.get(m.apiVersion);
    if (earlier === undefined) {
      first.set(m.apiVersion, id);
      continue;
    }
    const bucket: Manager = {
      manager: ANCIENT_CHANGES,
      operation: "Update",
      apiVersion: m.apiVersion,
      subresource: "",
      time: m.time,
      set: m.set,
    };
    const bucketId = managerId(bucket);
    const kept = managers.get(bucketId) ?? managers.get(earlier)!;
    if (earlier !== bucketId) managers.delete(earlier);
    managers.delete(id);
    managers.set(bucketId, { ...bucket, set: union(kept.set, m.set) });
    first.set(m.apiVersion, bucketId);
    left--;
  }
}
